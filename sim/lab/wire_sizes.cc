#include "sim/lab/wire_sizes.h"

#include <algorithm>
#include <array>
#include <vector>

#include "core/rounds/rumours.h"
#include "wire/rumours.h"
#include "wire/serf_messages.h"

namespace starling::sim::lab {
namespace {

template <class Message>
std::uint32_t rumour_size(const Message& message) {
  std::array<std::byte, 64> room;
  Writer out(room);
  encode(SyncCookie{}, message, out);
  return static_cast<std::uint32_t>(out.size());
}

std::uint32_t event_size(StopRule rule, std::uint32_t name_and_payload) {
  GossipPartRoom part;
  const std::vector<std::byte> payload(std::max(name_and_payload, 1u) - 1);
  std::vector<std::byte> room(payload.size() + 128);
  Writer out(room);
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
          .id = rumour_size(RumourKnown{}) + static_cast<std::uint32_t>(short_id_bytes),
          .checksum = rumour_size(RumourSum{}),
          .answer = rumour_size(RumourAnswer{}),
          .list = rumour_size(RumourList{}) +
                  listed_events * static_cast<std::uint32_t>(event_mark_bytes)};
}

}  // namespace starling::sim::lab
