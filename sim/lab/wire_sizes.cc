#include "sim/lab/wire_sizes.h"

#include <algorithm>
#include <array>
#include <vector>

#include "core/rounds/event_gossip.h"
#include "wire/extension.h"
#include "wire/serf_messages.h"

namespace starling::sim::lab {
namespace {

template <class Message>
std::uint32_t extension_size(const Message& message) {
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode(SyncCookie{}, message, out);
  return static_cast<std::uint32_t>(out.size());
}

std::uint32_t event_size(StopRule rule, std::uint32_t name_and_payload) {
  GossipPartBuffer part;
  const std::vector<std::byte> payload(std::max(name_and_payload, 1u) - 1);
  std::vector<std::byte> buffer(payload.size() + 128);
  Writer out(buffer);
  encode(UserEvent{.time = LamportTime{1},
                   .name = "e",
                   .payload = payload,
                   .parts = gossip_part(rule, part)},
         out);
  return 1 + static_cast<std::uint32_t>(out.size());
}

}  // namespace

WireSizes wire_sizes(StopRule rule, std::uint32_t name_and_payload) {
  return {.event = event_size(rule, name_and_payload),
          .id = extension_size(EventIHave{}) + static_cast<std::uint32_t>(short_id_bytes),
          .checksum = extension_size(EventChecksum{}),
          .answer = extension_size(EventChecksumReply{}),
          .list = extension_size(EventIdList{}) +
                  listed_events * static_cast<std::uint32_t>(event_ref_bytes)};
}

}  // namespace starling::sim::lab
