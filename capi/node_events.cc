// Converts the output of a node's member::Member to the application's events.
#include "capi/node.h"
#include "core/serf/event_limits.h"
#include "member/base/go_text.h"
#include "member/log/trace_log.h"
#include "order/cursor.h"

namespace starling::capi {
namespace {

static_assert(std::to_underlying(StampKind::fifo) == STARLING_ORDER_FIFO &&
              std::to_underlying(StampKind::time) == STARLING_ORDER_TIME);

OwnedEvent gap_event(const events::Gap& gap) {
  return {.fields = {.kind = STARLING_USER_EVENT_GAP, .count = gap.count},
          .sender = std::string(gap.name)};
}

}  // namespace

std::uint64_t Node::wall_us() {
  const auto& clock = callbacks_.wall_clock;
  if (clock.function != nullptr) return clock.function(clock.context);
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(since_1970 / std::chrono::microseconds(1));
}

member::TagCompiler Node::tag_compiler() {
  const auto matcher = callbacks_.match_tag;
  if (matcher.function == nullptr) return Host::tag_compiler();
  return [matcher](std::string_view expression) {
    const auto match = [matcher, pattern = std::string(expression)](std::string_view value) {
      return matcher.function(matcher.context, pattern.c_str(), std::string(value).c_str()) != 0;
    };
    return member::TagExpression{.partial_match = match, .size = expression.size()};
  };
}

// ---- log lines ----------------------------------------------------------------------------------

bool Node::admit_log(std::string_view log_kind, unsigned lines_per_second) {
  return log_limiter_.admit(log_kind, now(), lines_per_second);
}

void Node::log(member::LogLevel level, std::string_view text) {
  if (level < settings_.log_level) return;
  report({.fields = {.kind = STARLING_LOG},
          .name = std::string(member::log_level_names[std::to_underlying(level)]),
          .payload = member::printable_lines(text)});
}

void Node::log_suppressed_later() {
  member_->context().timers.after(std::chrono::seconds(1), [this] {
    log_limiter_.report_suppressed([this](std::string_view log_kind, std::uint64_t lines) {
      member_->context().log.warn("Suppressed {} log lines: kind={}", lines, log_kind);
    });
  });
}

// The frequent kinds yield only debug lines.
TraceSet Node::wanted_traces() const {
  if (settings_.log_level < member::LogLevel::info) return all_traces;
  using enum TraceKind;
  TraceSet traces = all_traces;
  for (const TraceKind frequent : {probe, probe_acked, member_alive, query_seen, query_for_others,
                                   reply_received, reply_relayed, sync_ended}) {
    traces &= ~trace_bit(frequent);
  }
  return traces;
}

void Node::on_trace(const events::Trace& trace) {
  const bool suspect = trace.kind == TraceKind::suspect_started;
  if (suspect || trace.kind == TraceKind::member_refused) {
    report({.fields = {.kind = suspect ? STARLING_MEMBER_SUSPECT : STARLING_MEMBER_REFUSED},
            .name = std::string(trace.name),
            .sender = std::string(trace.from)});
  }
  const member::TraceLine line = member::trace_line(trace, settings_.engine.name);
  if (line.level < settings_.log_level) return;
  if (admit_log(to_text(trace.kind), member::lines_per_second(trace.kind))) {
    log(line.level, line.text);
  }
}

// ---- events -------------------------------------------------------------------------------------

void Node::on_event(const Event& event) {
  if (const auto* user = event.as<events::User>()) return on_user_event(*user);
  if (const auto* trace = event.as<events::Trace>()) return on_trace(*trace);
  if (const auto* gap = event.as<events::Gap>()) return report(gap_event(*gap));
  if (const auto* conflict = event.as<events::Conflict>()) {
    report({.fields = {.kind = STARLING_NAME_CONFLICT, .address = address_of(conflict->endpoint)},
            .name = std::string(conflict->name)});
  } else if (const auto* message = event.as<events::Message>()) {
    report({.fields = {.kind = STARLING_MESSAGE, .address = address_of(message->at)},
            .sender = std::string(message->from),
            .payload = std::string(as_text(message->payload))});
  } else if (const auto* state = event.as<events::PeerState>()) {
    report({.fields = {.kind = STARLING_PEER_STATE,
                       .address = address_of(state->at),
                       .flags = state->join ? std::uint32_t{STARLING_EVENT_JOIN} : 0},
            .payload = std::string(as_text(state->payload))});
  }
}

void Node::on_member(const Event& event, MemberStatus) {
  if (auto changed = members_->apply(*event.as<events::Member>())) report(std::move(*changed));
}

// A stamped event arrives here only if its service is not enabled.
void Node::on_user_event(const events::User& user) {
  if (user.auxiliary && !user.stamp.empty() && stamp_kind(user.stamp) == StampKind::batch) {
    return report_batch(user);
  }
  if (user.benchmark || user.auxiliary || user.repeated) return;
  // Like Serf, the engine does not limit the size of a gossiped event, and a small compressed
  // datagram can carry a very large one.
  if (user.sender == 0 && user.name.size() + user.payload.size() > user_event_bytes_sane) {
    return report(gap_event({.count = 1}));
  }
  OwnedEvent event{.fields = {.kind = STARLING_USER_EVENT, .lamport_time = to_number(user.time)},
                   .name = std::string(user.name),
                   .sender = members_->name_of(user.sender),
                   .payload = std::string(as_text(user.payload))};
  event.set_signer(member_->context().gate.signer());
  if (user.coalesce) event.fields.flags |= STARLING_EVENT_COALESCE;
  if (const auto stamp = decode_stamp(user.stamp); stamp && stamp->kind <= StampKind::time) {
    event.fields.flags |= STARLING_EVENT_UNORDERED;
    event.fields.order = static_cast<starling_order>(stamp->kind);
    event.fields.timestamp_us = stamp->timestamp;
    event.topic = stamp->topic;
    event.id = std::to_string(stamp->timestamp);
  }
  report(std::move(event));
}

void Node::report_batch(const events::User& user) {
  const Decoded<BatchStamp> stamp = decode_batch_stamp(user.stamp);
  const Decoded<Batch> batch = decode_batch(user.payload);
  if (!stamp || !batch) {
    return member_->context().log.refused("batch").warn("Dropped a malformed batch of events");
  }
  Reader in(batch->entries);
  for (Position at{batch->epoch, batch->previous.counter + 1}; in.left() > 0; ++at.counter) {
    const BatchEntry entry = read_entry(in);
    OwnedEvent event{.fields = {.kind = STARLING_USER_EVENT,
                                .lamport_time = to_number(user.time),
                                .flags = STARLING_EVENT_UNORDERED,
                                .order = STARLING_ORDER_TOTAL,
                                .timestamp_us = batch->timestamp},
                     .name = std::string(entry.name),
                     .sender = std::string(entry.sender),
                     .payload = std::string(as_text(entry.payload)),
                     .topic = std::string(entry.topic)};
    order::append_id(order::group_of(stamp->topics), at, event.id);
    report(std::move(event));
  }
}

void Node::on_query(member::SeenQuery query) {
  const auto left_ms = (query.deadline - now()) / std::chrono::milliseconds(1);
  OwnedEvent event{
      .fields = {.kind = STARLING_QUERY,
                 .count = static_cast<std::uint64_t>(std::max<std::int64_t>(left_ms, 0)),
                 .query_id = query.number,
                 .lamport_time = to_number(query.time)},
      .name = std::move(query.name),
      .sender = std::move(query.from),
      .payload = std::move(query.payload)};
  event.set_signer(query.signer);
  report(std::move(event));
}

std::expected<void, std::string> Node::on_keyring(const Keyring& keyring) {
  OwnedEvent event{.fields = {.kind = STARLING_KEYS_CHANGED}};
  for (const AesKey& key : keyring.keys()) {
    event.pairs.emplace_back(member::base64_encode(as_text(key.bytes())),
                             key == keyring.primary() ? "primary" : "installed");
  }
  report(std::move(event));
  return {};
}

void Node::on_name_lost(const std::string& name) {
  if (stopped_.exchange(true)) return;
  report({.fields = {.kind = STARLING_NAME_LOST}, .name = name});
  requests.stop();
}

}  // namespace starling::capi

using namespace starling::capi;

int starling_next_event(starling_node* node, starling_event* event, int timeout_ms) {
  if (node == nullptr || event == nullptr) return fail_null();
  if (event->size < offsetof(starling_event, result)) {
    return fail(STARLING_EINVAL, "the event's `size` is not set to sizeof(starling_event)");
  }
  starling_event next{};
  const int result = node->next_event(next, timeout_ms);
  next.size = event->size;
  if (result >= 0) std::memcpy(event, &next, std::min(event->size, sizeof next));
  return result;
}
