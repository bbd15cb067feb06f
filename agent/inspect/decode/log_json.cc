#include "agent/inspect/decode/log_json.h"

#include <fmt/format.h>

#include "wire/log_event.h"
#include "wire/stamp.h"

namespace starling::agent::decode {
namespace {

std::string hash_text(std::uint64_t hash) {
  return fmt::format("{:016x}", hash);
}

Json log_id_json(const LogId& log) {
  return {{"sender", hash_text(log.sender)}, {"run", log.run}};
}

Json position_json(const LogPosition& position) {
  return {{"packet", position.packet}, {"event", position.event}};
}

const char* stage_name(LogSummary::Stage stage) {
  constexpr std::array names{"probe", "differs", "buckets", "last_buckets"};
  static_assert(names.size() == static_cast<std::size_t>(LogSummary::Stage::last_buckets) + 1);
  return names[static_cast<std::size_t>(stage)];
}

struct LogShown {
  Json operator()(const LogData& data) const {
    return {{"kind", "data"},
            {"log", log_id_json(data.log)},
            {"epoch", data.epoch},
            {"position", position_json(data.position)},
            {"age_ms", data.age_ms},
            {"serf_copies", data.serf_copies},
            {"wants_ack", data.wants_ack},
            {"repair", data.repair},
            {"depth", data.depth},
            {"hops", data.hops},
            {"link", data.link},
            {"sent_at", data.sent_at},
            {"window", data.window},
            {"slowest", data.slowest},
            {"bytes", data.bytes.size()},
            {"continued_bytes", data.first_start},
            {"starts", data.starts}};
  }
  Json operator()(const LogAck& ack) const {
    return {{"kind", "ack"},          {"log", log_id_json(ack.log)}, {"link", ack.link},
            {"sent_at", ack.sent_at}, {"complete", ack.complete},    {"received", ack.received}};
  }
  Json operator()(const LogRequest& request) const {
    Json packets = Json::array();
    for (std::size_t bit = 0; bit < 8 * request.wanted.size(); ++bit) {
      if ((std::to_integer<unsigned>(request.wanted[bit / 8]) >> bit % 8 & 1) == 0) continue;
      packets.push_back(request.first + bit);
    }
    Json shown{{"kind", "request"},
               {"log", log_id_json(request.log)},
               {"request", request.request},
               {"packets", std::move(packets)}};
    if (request.since_ms != LogRequest::any_age) shown["since_ms"] = request.since_ms;
    return shown;
  }
  Json operator()(const LogStatus& status) const {
    return {{"kind", "status"},
            {"log", log_id_json(status.log)},
            {"request", status.request},
            {"own", status.own},
            {"oldest", status.oldest},
            {"start", position_json(status.start)},
            {"head", position_json(status.head)}};
  }
  Json operator()(const LogReport& report) const {
    return {{"kind", "report"},
            {"log", log_id_json(report.log)},
            {"member", hash_text(report.member)},
            {"delivered", report.delivered},
            {"sampled", report.sampled}};
  }
  Json operator()(const LogSummary& summary) const {
    Json shown{{"kind", "summary"},
               {"stage", stage_name(summary.stage)},
               {"member", hash_text(summary.member)},
               {"checksum", summary.checksum}};
    if (summary.has_buckets()) shown["buckets"] = summary.buckets;
    return shown;
  }
  Json operator()(const LogHeads& heads) const {
    Json all = Json::array();
    for (std::size_t i = 0; i < heads.size(); ++i) all.push_back(log_head_json(heads[i]));
    return {{"kind", "heads"}, {"heads", std::move(all)}};
  }
  Json operator()(const LogOffer& offer) const {
    return {{"kind", "offer"}, {"end", log_head_json(offer.end)}};
  }
  Json operator()(const LogReceipt& receipt) const {
    return {{"kind", "receipt"},
            {"log", log_id_json(receipt.log)},
            {"oldest", receipt.oldest},
            {"complete", receipt.complete}};
  }
};

Json stamp_json(Bytes stamp) {
  Json shown{{"kind", std::to_underlying(stamp_kind(stamp))}, {"hex", to_hex(stamp)}};
  if (const Decoded<Stamp> own = decode_stamp(stamp)) {
    shown.update({{"topic", text_value(own->topic)},
                  {"sender", text_value(own->sender)},
                  {"number", own->number},
                  {"timestamp", own->timestamp}});
  } else if (const Decoded<BatchStamp> batch = decode_batch_stamp(stamp)) {
    shown.update({{"leader", text_value(batch->leader)}, {"topics", text_value(batch->topics)}});
  }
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
    if (event->auxiliary) events.back()["auxiliary"] = true;
    stream = stream.subspan(*length);
  }
  return std::nullopt;
}

}  // namespace

Json log_head_json(const LogHead& head) {
  return {{"log", log_id_json(head.log)},
          {"epoch", head.epoch},
          {"position", position_json(head.head)},
          {"age_ms", head.age_ms}};
}

DescribedMessage log_message_json(Bytes body) {
  Json shown{{"type", "log"}};
  const Decoded<LogMessage> message = decode_log_message(body);
  if (!message) return {std::move(shown), message.error()};
  shown.update(std::visit(LogShown{}, *message));
  std::optional<WireError> error;
  if (const auto* const data = std::get_if<LogData>(&*message)) {
    error = add_log_events(shown["events"] = Json::array(), data->bytes.subspan(data->first_start));
  }
  return {std::move(shown), error};
}

}  // namespace starling::agent::decode
