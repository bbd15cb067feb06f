#include "node/order/client.h"

#include "core/base/backoff.h"

namespace starling::order {

namespace {

using std::chrono::milliseconds;

// Half of the time after which the sequencer forgets a connection.
constexpr Duration client_silence_max = milliseconds(5'000);
constexpr Backoff attempt_backoff{.first = milliseconds(20), .max = milliseconds(320)};
// Deadlines are checked at most this often, because a check visits every call.
constexpr Duration deadline_resolution = milliseconds(5);

}  // namespace

void Client::disconnect() {
  connection_.reset();
  server_.reset();
  written_ = written_bytes_ = 0;
}

void Client::add(std::uint64_t number, Call call) {
  // A call that waited for its group can follow later ones. A new connection sends all in order.
  if (number <= written_) disconnect();
  next_deadline_ = std::min(next_deadline_, call.deadline);
  calls_.emplace_hint(calls_.end(), number, std::move(call));
}

Client::Call Client::extract(Calls::iterator call) {
  if (call->first <= written_) written_bytes_ -= call->second.body.size();
  return std::move(calls_.extract(call).mapped());
}

void Client::cancel(std::uint64_t number) {
  if (const auto found = calls_.find(number); found != calls_.end()) extract(found);
}

void Client::on_frame(const ReplyTo& from, const Frame& frame) {
  if (!connection_ || frame.connection != id_ || !from.proven) return;
  server_ = from;
  connection_->receive(state_.now.at, frame);
}

void Client::finish_calls(const OnEnd& on_end) {
  while (const std::optional<Bytes> message = connection_ ? connection_->read() : std::nullopt) {
    const Decoded<Response> response = read_message<Response>(*message);
    if (!response) {
      state_.reject("response", "malformed");
    } else if (const auto found = calls_.find(response->number); found != calls_.end()) {
      Call call = extract(found);
      on_end(group_, response->number, call, &*response);
    }
  }
  const Instant now = state_.now.at;
  if (now < next_deadline_) return;
  next_deadline_ = Instant::max();
  for (auto at = calls_.begin(); at != calls_.end();) {
    const std::uint64_t number = at->first;
    if (at->second.deadline > now) {
      next_deadline_ =
          std::min(next_deadline_, std::max(at->second.deadline, now + deadline_resolution));
      ++at;
      continue;
    }
    Call call = extract(at);
    on_end(group_, number, call, nullptr);
    at = calls_.upper_bound(number);
  }
}

void Client::send_frame(Frame frame) {
  frame.group = group_;
  frame.connection = id_;
  frame.opening = !connection_->any_acked();
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  write_fields(frame, out);
  if (server_) return state_.reply(*server_, out.written());
  state_.send(leader_, out.written());
}

void Client::write_calls(const Group& group) {
  for (auto at = calls_.upper_bound(written_); at != calls_.end(); ++at) {
    Call& call = at->second;
    if (written_bytes_ >= window_bytes || connection_->unsent_bytes() >= window_bytes) return;
    std::array<std::byte, message_header_bytes_max> buffer;
    Writer header(buffer);
    const Duration age = state_.now.at - call.age_from.value_or(state_.now.at);
    const auto age_us = static_cast<std::uint64_t>(age / std::chrono::microseconds(1));
    write_fields(Request{call.kind, at->first, group.head, call.sent_after, age_us}, header);
    connection_->write(header.written(), call.body);
    call.sent_after = call.sent_after.value_or(group.head);
    written_ = at->first;
    written_bytes_ += call.body.size();
  }
}

Instant Client::flush() {
  const Instant now = state_.now.at;
  const Group* const group = state_.find_group(group_);
  if (group == nullptr || group->leader.empty()) return next_deadline_;
  if (connection_ &&
      (connection_->broken() || group->leader != leader_ || group->head.epoch != epoch_ ||
       now >= connection_->heard_at() + client_silence_max)) {
    disconnect();
  }
  if (!connection_) {
    if (calls_.empty()) return Instant::max();
    connection_.emplace(now);
    id_ = state_.rng.next();
    leader_ = group->leader;
    epoch_ = group->head.epoch;
    next_attempt_ = now;
    attempt_interval_ = attempt_backoff.first;
  }
  const Instant due = std::min(next_deadline_, connection_->heard_at() + client_silence_max);
  // No request is sent before the leader has responded. One that expires until then has certainly
  // had no effect.
  if (server_) {
    write_calls(*group);
    return std::min(due, connection_->flush(now, [this](Frame frame) { send_frame(frame); }));
  }
  if (now >= next_attempt_) {
    send_frame({});
    next_attempt_ = now + attempt_interval_;
    attempt_interval_ = attempt_backoff.after(attempt_interval_);
  }
  return std::min(due, next_attempt_);
}

}  // namespace starling::order
