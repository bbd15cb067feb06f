#include "sim/lab/wire_sizes.h"

#include <algorithm>
#include <array>
#include <vector>

#include "core/event_gossip/event_gossip.h"
#include "wire/extension.h"
#include "wire/log_event.h"
#include "wire/log_messages.h"
#include "wire/serf_messages.h"

namespace starling::sim::lab {
namespace {

template <class Message>
std::uint32_t extension_size(const Message& message) {
  std::array<std::byte, 256> buffer;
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

std::uint32_t log_message_size(const LogMessage& message) {
  std::array<std::byte, 512> buffer;
  Writer out(buffer);
  encode_log_message(message, out);
  CHECK(out.ok());
  return static_cast<std::uint32_t>(out.size());
}

std::uint32_t log_data_size(std::uint32_t name_and_payload) {
  const std::vector<std::byte> payload(std::max(name_and_payload, 1u) - 1);
  LogEventPrefix buffer;
  const Bytes prefix = encode_log_event_prefix({.name = "e", .payload = payload}, buffer);
  return static_cast<std::uint32_t>(log_data_header_bytes + prefix.size() + 1 + payload.size());
}

}  // namespace

WireSizes wire_sizes(StopRule rule, std::uint32_t name_and_payload) {
  constexpr std::array one_packet{std::byte{1}};
  return {
      .event = event_size(rule, name_and_payload),
      .id = extension_size(EventIHave{EventIds({}, true)}) +
            static_cast<std::uint32_t>(short_id_bytes),
      .checksum = extension_size(ComparisonMessage{.body = SetProbe{}}),
      .answer = extension_size(ComparisonMessage{.body = SetDiffers{}}),
      .root = extension_size(ComparisonMessage{.body = SetRoot{}}),
      .page_request =
          crc_bytes + extension_size(ComparisonMessage{.body = PullStep{.body = PageRequest{}}}),
      .page =
          crc_bytes + extension_size(ComparisonMessage{.body = PullStep{.body = PageResponse{}}}),
      .log_data = log_data_size(name_and_payload),
      .log_ack = log_ack_bytes,
      .log_request = log_message_size(LogRequest{.wanted = one_packet}),
      .log_status = log_message_size(LogStatus{})};
}

}  // namespace starling::sim::lab
