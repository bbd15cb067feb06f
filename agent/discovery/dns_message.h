// A question to a name server, and the answer to it. RFC 1035, 2782 (SRV), 2308, 6891 (EDNS).
//
// Values without a socket. What is read is a stranger's. An answer never grows beyond the bytes
// that it was given.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/dns/codec.h"

namespace starling::agent {

// What DNS calls a response code.
enum class DnsOutcome : std::uint8_t {
  fine = 0,
  malformed = 1,
  no_such_name = 3,
  not_implemented = 4,
  refused = 5,
  unknown_edns = 16,
};

struct DnsQuestion {
  std::uint16_t id = 0;
  std::uint16_t flags = 0;
  // Other than fine: it cannot be answered, and why not.
  DnsOutcome outcome = DnsOutcome::fine;
  std::string name;  // without the last dot, in the case in which it was asked
  DnsType type{};
  std::uint16_t of_class = 0;
  Bytes section;  // as it stands in the packet, which must be there as long; empty if it makes no
                  // sense
  // With EDNS: how many bytes an answer by UDP may have.
  std::optional<std::uint16_t> answer_bytes_max;
};
// nullopt: this gets no answer at all, since it is too short for a question or is an answer itself.
std::optional<DnsQuestion> read_dns_question(Bytes packet);

class DnsAnswer {
 public:
  // `question` must outlive it.
  DnsAnswer(const DnsQuestion& question, std::size_t bytes_max, std::uint32_t ttl_seconds);

  void set(DnsOutcome outcome) { outcome_ = outcome; }
  // There is more than what it tells.
  void truncate() { truncated_ = true; }

  // What there is still room for, and what records take of it: an address, or a port at a host
  // whose name has so many bytes. `v4`: of the address.
  std::size_t space() const { return bytes_max_ - std::min(bytes_max_, out_.bytes.size() + owed_); }
  static std::size_t address_bytes(bool v4);
  std::size_t place_bytes(bool v4, std::size_t host_bytes) const;
  bool empty() const { return answers_ == 0; }
  // Each wants that room. An address of the name that was asked for, in 4 or 16 bytes:
  void add_address(const IpAddress& address);
  // A port at a host, and behind all answers the host's address.
  void add_place(std::uint16_t port, const std::string& host, const IpAddress& address);
  // Whose the domain is, at the end of the name that was asked for: as the answer, or to say for
  // how long there will be none. Left out if there is no room.
  void add_authority(std::string_view domain, bool as_answer);

  std::vector<std::byte> finish() &&;

 private:
  struct Host {
    std::size_t at = 0;  // of its name
    std::string name;
    IpAddress address;
  };
  void write_address(const IpAddress& address);

  const DnsQuestion& question_;
  const std::size_t bytes_max_;
  const std::uint32_t ttl_seconds_;
  DnsWriter out_;
  DnsOutcome outcome_;
  bool truncated_ = false;
  unsigned answers_ = 0, authorities_ = 0;
  std::vector<Host> hosts_;
  std::size_t owed_ = 0;  // bytes of what is written at the end
};

}  // namespace starling::agent
