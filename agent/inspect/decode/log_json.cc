#include "agent/inspect/decode/log_json.h"

#include "agent/inspect/decode/fields_json.h"
#include "wire/log_event.h"
#include "wire/stamp.h"

namespace starling::agent::decode {
namespace {

Json wanted_packets(const LogRequest& request) {
  Json packets = Json::array();
  for (std::size_t bit = 0; bit < 8 * request.wanted.size(); ++bit) {
    if ((std::to_integer<unsigned>(request.wanted[bit / 8]) >> bit % 8 & 1) != 0)
      packets.push_back(request.first + bit);
  }
  return packets;
}

Json stamp_json(Bytes stamp) {
  Json shown{{"kind", std::to_underlying(stamp_kind(stamp))}, {"hex", to_hex(stamp)}};
  add_any_of<Stamp, BatchStamp>(stamp, shown);
  return shown;
}

// Appends the records of `stream` to `events`. Returns the first error.
std::optional<WireError> add_log_events(Json& events, Bytes stream) {
  while (!stream.empty()) {
    const Decoded<std::size_t> length = log_event_length(stream);
    if (!length && length.error().fault != WireFault::truncated) return length.error();
    if (!length || *length > stream.size()) {
      Json partial{{"continues", true}, {"bytes_here", stream.size()}};
      if (length) partial["record_bytes"] = *length;
      events.push_back(std::move(partial));
      break;
    }
    const Decoded<LogEvent> event = decode_log_event(stream.first(*length));
    if (!event) return event.error();
    events.push_back({{"time", to_number(event->time)},
                      {"name", text_value(event->name)},
                      {"payload", payload_value(event->payload)},
                      {"coalesce", event->coalesce},
                      {"benchmark", event->benchmark},
                      {"serf_copy", event->serf_copy}});
    if (!event->stamp.empty()) events.back()["stamp"] = stamp_json(event->stamp);
    if (!event->sender.empty()) events.back()["sender"] = text_value(event->sender);
    if (event->auxiliary) events.back()["auxiliary"] = true;
    stream = stream.subspan(*length);
  }
  return std::nullopt;
}

}  // namespace

DescribedMessage log_message_json(Bytes body) {
  Json shown{{"type", "log"}};
  const Decoded<LogMessage> message = decode_log_message(body);
  if (!message) return {std::move(shown), message.error()};
  add_fields(*message, shown);
  if (const auto* const request = std::get_if<LogRequest>(&*message))
    shown["packets"] = wanted_packets(*request);
  std::optional<WireError> error;
  if (const auto* const data = std::get_if<LogData>(&*message)) {
    error = add_log_events(shown["events"] = Json::array(), data->bytes.subspan(data->first_start));
  }
  return {std::move(shown), error};
}

}  // namespace starling::agent::decode
