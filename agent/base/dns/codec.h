// Decodes DNS messages with libresolv and encodes them with ldns. RFC 1035.
//
// Shared by mDNS (message.h) and service discovery (agent/discovery). Performs no I/O. Names are
// dotted, with no trailing dot and no escapes. A name has at most 255 bytes, and a label 63.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "wire/base/types.h"

namespace starling::agent {

enum class DnsType : std::uint16_t {
  a = 1,
  soa = 6,
  ptr = 12,
  txt = 16,
  aaaa = 28,
  srv = 33,
  opt = 41,  // the EDNS pseudo-record
  any = 255,
};
enum class DnsSection : std::uint8_t { question = 0, answer = 1, authority = 2, additional = 3 };
inline constexpr std::uint16_t dns_class_in = 1;

struct DnsRecord {
  std::string name;
  DnsType type{};
  std::uint16_t of_class = 0;
  std::uint32_t ttl = 0;
  std::string target = {};  // PTR, SRV: a name
  std::uint16_t port = 0;   // SRV
  IpAddress address = {};   // A, AAAA
};
struct DnsMessage {
  bool response = false;
  std::vector<DnsRecord> questions;
  std::vector<DnsRecord> records;  // the answer and additional sections
};
// Decodes an untrusted packet; names keep their case. Returns nullopt if the packet is malformed or
// has more than `entries_max` questions and records, which bounds the expansion of compressed
// names.
std::optional<DnsMessage> decode_dns(Bytes packet, std::size_t entries_max);

// Returns the uncompressed wire form of `name`, or an empty string if `name` is invalid.
std::string dns_wire_name(std::string_view name);

// Builds one message with compressed names. The caller adds the sections in order and keeps the
// message within 65,535 bytes.
class DnsWriter {
 public:
  // A field of a record's data. A string is a name.
  using Field = std::variant<std::uint16_t, std::uint32_t, Bytes, std::string_view>;
  struct Head {
    std::string_view name;
    DnsType type{};
    std::uint32_t ttl = 0;  // in seconds
    std::uint16_t of_class = dns_class_in;
  };

  DnsWriter();
  ~DnsWriter();

  // These append a question or record. They return false and append nothing if a name is invalid.
  bool add(DnsSection section, const Head& head, std::initializer_list<Field> data = {});
  bool add_address(DnsSection section, std::string_view name, std::uint32_t ttl,
                   const IpAddress& address);

  std::size_t size() const;  // in bytes
  std::uint16_t count(DnsSection section) const;
  std::vector<std::byte> finish(std::uint16_t id, unsigned flags);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace starling::agent
