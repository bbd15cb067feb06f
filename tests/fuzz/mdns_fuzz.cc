// Fuzzes the mDNS decoder. A datagram must be rejected or decode within the limits. An answer
// encoded from a decoded record must decode again.
#include "agent/base/dns/message.h"
#include "tests/fuzz/fuzz.h"

namespace starling {
namespace {

void check_mdns(Bytes input) {
  const auto message = agent::decode_mdns(input);
  if (!message) return;
  CHECK(message->questions.size() + message->records.size() <= agent::mdns_entries_max);
  for (const agent::DnsRecord& record : message->records) {
    CHECK(record.name.size() <= 255 && record.target.size() <= 255);
    const std::vector<std::byte> answer =
        agent::encode_mdns_answer({.service = "_serf_x._tcp.local",
                                   .instance = record.target,
                                   .host = "host",
                                   .address = IpAddress::v4(1, 2, 3, 4),
                                   .port = record.port,
                                   .text = record.name});
    if (answer.empty()) continue;
    const auto again = agent::decode_mdns(answer);
    CHECK(again && again->records.size() == 4 && again->records[1].port == record.port);
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(mdns, starling::check_mdns)
