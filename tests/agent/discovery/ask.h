// Test helpers that build DNS questions and parse the answers.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/dns/message.h"
#include "agent/discovery/dns_message.h"
#include "wire/base/bytes.h"

namespace starling::agent {

struct Asked {
  std::string name;
  DnsType type = DnsType::a;
  std::uint16_t edns_bytes = 0;  // 0: without EDNS
  unsigned flags = 0x0100;       // recursion desired
};
inline std::vector<std::byte> question_of(const Asked& asked) {
  DnsWriter out;
  out.add(DnsSection::question, {asked.name, asked.type});
  if (asked.edns_bytes != 0)
    out.add(DnsSection::additional, {"", DnsType::opt, 0, asked.edns_bytes});
  return out.finish(0x1234, asked.flags);
}

struct Answered {
  explicit Answered(Bytes packet) : bytes(packet.size()) {
    Reader in(packet);
    id = in.u16();
    flags = in.u16();
    in.skip(4);
    authorities = in.u16();
    if (const auto read = decode_mdns(packet)) {
      readable = true;
      records = read->records;
      std::erase_if(records, [](const DnsRecord& record) { return record.type == DnsType::opt; });
    }
  }
  DnsOutcome outcome() const { return static_cast<DnsOutcome>(flags & 15); }
  bool truncated() const { return (flags & 0x0200) != 0; }
  // Returns the sorted addresses of all records of this type.
  std::vector<IpAddress> addresses(DnsType type = DnsType::a) const {
    std::vector<IpAddress> found;
    for (const DnsRecord& record : records) {
      if (record.type == type) found.push_back(record.address);
    }
    std::ranges::sort(found);
    return found;
  }

  std::size_t bytes;
  std::uint16_t id = 0, flags = 0, authorities = 0;
  bool readable = false;
  std::vector<DnsRecord> records;
};

}  // namespace starling::agent
