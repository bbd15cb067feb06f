#include "node/order/client.h"

namespace starling::order {

namespace {

using std::chrono::milliseconds;

// Half of the time after which the sequencer forgets a connection.
constexpr Duration client_silence_max = milliseconds(5'000);
// A call cannot be withdrawn from the connection, so most of them wait outside it.
constexpr std::size_t unsent_calls_bytes_max = 128u << 10;
constexpr Duration recent_progress = milliseconds(1'000);
// Deadlines are checked at most this often, because a check visits every call.
constexpr Duration deadline_resolution = milliseconds(5);

}  // namespace

void Client::disconnect() {
  connection_.reset();
  for (auto& [number, call] : calls_) call.stream_end = UINT64_MAX;
  acked_ = written_ = written_bytes_ = 0;
  unwritten_ = {};
}

void Client::add(std::uint64_t number, Call call) {
  CHECK(number > written_);
  next_deadline_ = std::min(next_deadline_, call.deadline);
  calls_.emplace_hint(calls_.end(), number, std::move(call));
}

// Most responses arrive in order.
Client::Calls::iterator Client::find(std::uint64_t number) {
  return !calls_.empty() && calls_.begin()->first == number ? calls_.begin() : calls_.find(number);
}

Client::Call Client::extract(Calls::iterator call) {
  last_ended_ = std::max(last_ended_, call->first);
  if (call->first <= written_) written_bytes_ -= call->second.bytes();
  return std::move(calls_.extract(call).mapped());
}

void Client::cancel(std::uint64_t number) {
  if (const auto found = find(number); found != calls_.end()) extract(found);
}

void Client::on_frame(const ReplyTo& from, const Frame& frame) {
  if (connection_ && frame.connection == connection_->id())
    connection_->receive(state_.now.at, from, frame);
}

// The queue advances while its oldest call is being transferred, unless this leader has had it
// before.
void Client::note_progress() {
  if (!connection_) return;
  const std::uint64_t before = std::exchange(acked_, connection_->acked());
  if (calls_.empty()) return;
  Call& oldest = calls_.begin()->second;
  if (before < std::min(acked_, oldest.stream_end) && oldest.transferred_in != epoch_)
    progress_at_ = state_.now.at;
  if (acked_ >= oldest.stream_end) oldest.transferred_in = epoch_;
}

void Client::finish_calls(const OnEnd& on_end) {
  while (const std::optional<Bytes> message = connection_ ? connection_->read() : std::nullopt) {
    const Decoded<Response> response = decode_response(*message);
    if (response) progress_at_ = state_.now.at;
    if (!response) {
      state_.reject("response", "malformed");
    } else if (const auto found = find(response->number); found != calls_.end()) {
      Call call = extract(found);
      on_end(group_, response->number, call, &*response);
    }
  }
  const Instant now = state_.now.at;
  note_progress();
  if (now < next_deadline_) return;
  next_deadline_ = Instant::max();
  for (auto at = calls_.begin(); at != calls_.end();) {
    const std::uint64_t number = at->first;
    at->second.deadline = std::max(at->second.deadline, progress_at_ + at->second.patience);
    if (at->second.deadline > now) {
      next_deadline_ =
          std::min(next_deadline_, std::max(at->second.deadline, now + deadline_resolution));
      ++at;
      continue;
    }
    Call call = extract(at);
    call.was_queued = call.patience == Duration::zero() && progress_at_ > now - recent_progress;
    on_end(group_, number, call, nullptr);
    at = calls_.upper_bound(number);
  }
}

// Returns true if the last call is complete in the connection.
bool Client::write_borrowed() {
  if (unwritten_.empty()) return true;
  if (connection_->unsent_bytes() >= unsent_calls_bytes_max) return false;
  const Bytes part = unwritten_.first(std::min(unwritten_.size(), unsent_calls_bytes_max));
  connection_->append(part);
  unwritten_ = unwritten_.subspan(part.size());
  return unwritten_.empty();
}

[[gnu::flatten]] void Client::write_calls(const Group& group) {
  for (auto at = calls_.upper_bound(written_); write_borrowed() && at != calls_.end(); ++at) {
    Call& call = at->second;
    if (written_bytes_ >= window_bytes || connection_->unsent_bytes() >= unsent_calls_bytes_max)
      return;
    std::array<std::byte, message_header_bytes_max> buffer;
    Writer header(buffer);
    const Duration age = state_.now.at - call.age_from.value_or(state_.now.at);
    const auto age_us = static_cast<std::uint64_t>(age / std::chrono::microseconds(1));
    write_fields(Request{call.kind, at->first, group.head, call.sent_after, age_us}, header);
    if (call.borrowed.empty()) {
      connection_->write(header.written(), as_bytes(call.body));
    } else {
      std::array<std::byte, sizeof(std::uint64_t)> digits;
      Writer size(digits);
      put_varint(call.borrowed.size(), size);
      connection_->write(header.written(), as_bytes(call.body).first(call.body.size() - 1),
                         size.size() + call.borrowed.size());
      connection_->append(size.written());
      unwritten_ = call.borrowed;
    }
    call.stream_end = connection_->written() + unwritten_.size();
    call.sent_after = call.sent_after.value_or(group.head);
    written_ = at->first;
    written_bytes_ += call.bytes();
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
  // The message of an expired call cannot be completed.
  if (!unwritten_.empty() && !calls_.contains(written_)) disconnect();
  if (!connection_) {
    if (calls_.empty()) return Instant::max();
    connection_.emplace(now, state_.client_budget,
                        channel::Connection::Options{.id = state_.rng.next(),
                                                     .service = {group_.high, group_.low}});
    leader_ = group->leader;
    epoch_ = group->head.epoch;
  }
  // No request is sent before the leader has responded. One that expires until then has certainly
  // had no effect.
  if (connection_->is_open()) write_calls(*group);
  const Instant due = connection_->flush(now, [this](const ReplyTo& to, const Frame& frame) {
    state_.send_frame(to, frame, leader_);
  });
  if (const auto warning = connection_->take_warning()) state_.host.warn(leader_, *warning);
  return std::min({due, next_deadline_, connection_->heard_at() + client_silence_max});
}

}  // namespace starling::order
