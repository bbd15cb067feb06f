// Parses DNS questions and builds answers. RFC 1035, 2782 (SRV), 2308, 6891 (EDNS).
//
// Performs no I/O. Input is untrusted. An answer never exceeds its size limit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/dns/codec.h"

namespace starling::agent {

// The DNS response code (RCODE).
enum class DnsOutcome : std::uint8_t {
  fine = 0,
  malformed = 1,
  server_failure = 2,
  no_such_name = 3,
  not_implemented = 4,
  refused = 5,
  unknown_edns = 16,
};

// Extended DNS Errors (RFC 8914).
enum class DnsExtendedError : std::uint16_t { stale_answer = 3, not_ready = 14 };

struct DnsQuestion {
  std::uint16_t id = 0;
  std::uint16_t flags = 0;
  // Any value but `fine` is the reason why the question cannot be answered.
  DnsOutcome outcome = DnsOutcome::fine;
  std::string name;  // without the trailing dot, in its original case
  DnsType type{};
  std::uint16_t of_class = 0;
  // The raw question section, a view into the packet. Empty if it is malformed.
  Bytes section;
  // The maximum UDP answer size, if the question uses EDNS.
  std::optional<std::uint16_t> answer_bytes_max;
};
// Returns nullopt if the packet must not be answered: it is too short or is itself an answer.
std::optional<DnsQuestion> read_dns_question(Bytes packet);

class DnsAnswer {
 public:
  // `question` must outlive it.
  DnsAnswer(const DnsQuestion& question, std::size_t bytes_max, std::uint32_t ttl_seconds);

  void set(DnsOutcome outcome) { outcome_ = outcome; }
  // Has no effect unless the question uses EDNS. Call it before adding records.
  void set_extended_error(DnsExtendedError error);
  // Sets the truncation (TC) bit.
  void truncate() { truncated_ = true; }

  // space() returns the bytes left in the answer. address_bytes() returns the size of an A (`v4`)
  // or AAAA record. srv_record_bytes() returns the size of an SRV record whose target name has
  // `host_bytes` bytes, including the target's address record.
  std::size_t space() const { return bytes_max_ - std::min(bytes_max_, out_.size() + reserved_); }
  static std::size_t address_bytes(bool v4);
  std::size_t srv_record_bytes(bool v4, std::size_t host_bytes) const;
  DnsOutcome outcome() const { return outcome_; }
  bool empty() const { return out_.count(DnsSection::answer) == 0; }
  // Adds an A or AAAA record for the question's name. For this and add_srv(), the caller must first
  // check space().
  void add_address(const IpAddress& address);
  // Adds an SRV record, and the target's address to the additional section.
  void add_srv(std::uint16_t port, const std::string& host, const IpAddress& address);
  // Adds a PTR record. Skips an invalid `host`, and truncates the answer if the record does not
  // fit.
  void add_pointer(const std::string& host);
  // Adds the SOA record of `domain`, a suffix of the question's name: as the answer, or as the
  // authority record that sets the negative-caching TTL. Omitted if it does not fit.
  void add_authority(std::string_view domain, bool as_answer);

  std::vector<std::byte> finish() &&;

 private:
  struct Host {
    std::string name;
    IpAddress address;
  };
  void add_edns();

  const DnsQuestion& question_;
  const std::size_t bytes_max_;
  const std::uint32_t ttl_seconds_;
  DnsWriter out_;
  DnsOutcome outcome_;
  std::optional<DnsExtendedError> extended_error_;
  bool truncated_ = false;
  std::vector<Host> hosts_;
  std::size_t reserved_ = 0;  // bytes reserved for records that finish() writes
};

// Adds DnsExtendedError::stale_answer to a result of DnsAnswer::finish() that has EDNS but no
// extended error, unless it would then exceed `bytes_max`.
void mark_stale(std::vector<std::byte>& answer, std::size_t bytes_max);

}  // namespace starling::agent
