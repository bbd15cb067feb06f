#include "node/member/commands/event_queue.h"

#include <algorithm>

#include "node/member/base/format.h"
#include "node/member/commands/command_error.h"
#include "wire/log_event.h"

namespace starling::member {

bool EventQueue::submit(const commands::UserEvent& event,
                        const std::shared_ptr<EventSender>& sender) {
  const bool in_turn = sender.get() == resumed_;
  if (!records_.empty() || (!waiting_.empty() && !in_turn) || !write(event)) {
    refused_in_turn_ |= in_turn;
    if (!std::exchange(sender->waits_, true)) waiting_.push_back(sender);
    return false;
  }
  if (runs_.empty() || runs_.back().sender != sender) runs_.push_back({.sender = sender});
  ++runs_.back().events;
  ++next_id_;
  written_ = wrote_in_turn_ = true;
  return true;
}

bool EventQueue::write(const commands::UserEvent& given) {
  Command command{next_id_, given};
  auto& event = *std::get_if<commands::UserEvent>(&command.what);
  // A longer name could exceed the ring. The engine still rejects the truncated name.
  event.name = event.name.substr(0, std::max(copied_bytes_max_, event_name_bytes_max + 1));
  if (event.payload.size() <= copied_bytes_max_) return commands_.send(command);
  if (held_bytes_ >= held_bytes_max) return false;
  std::vector<std::byte> bytes(event.payload.begin(), event.payload.end());
  event.payload = {};
  event.borrowed_payload = bytes;
  if (!commands_.send(command)) return false;
  held_bytes_ += bytes.size();
  held_.push_back({next_id_, std::move(bytes)});
  return true;
}

void EventQueue::submit_record(std::vector<std::byte> record) {
  records_.push_back(std::move(record));
  write_records();
}

void EventQueue::write_records() {
  while (!records_.empty() && commands_.send_record(records_.front())) {
    records_.pop_front();
    written_ = true;
  }
}

std::shared_ptr<void> EventQueue::permit_large_request(const std::shared_ptr<EventSender>& sender) {
  for (std::weak_ptr<void>& permit : permits_) {
    if (!permit.expired()) continue;
    const auto granted = std::make_shared<bool>();
    permit = granted;
    return granted;
  }
  if (std::ranges::find(waiting_for_permit_, sender) == waiting_for_permit_.end()) {
    waiting_for_permit_.push_back(sender);
  }
  return nullptr;
}

bool EventQueue::complete(const events::Done& done) {
  if (done.request_id < first_id) return false;
  CHECK(done.request_id == next_done_id_ && !runs_.empty());
  ++next_done_id_;
  if (!held_.empty() && held_.front().request_id == done.request_id) {
    held_bytes_ -= held_.front().bytes.size();
    held_.pop_front();
  }
  EventSender& sender = *runs_[runs_done_].sender;
  if (!sender.takes_result(done)) report(done, sender);
  if (--runs_[runs_done_].events > 0) return true;
  const std::shared_ptr<EventSender> last_use = std::move(runs_[runs_done_].sender);
  if (2 * ++runs_done_ >= runs_.size())
    runs_.erase(runs_.begin(),
                runs_.begin() + static_cast<std::ptrdiff_t>(std::exchange(runs_done_, 0)));
  return true;
}

void EventQueue::report(const events::Done& done, EventSender& sender) {
  if (done.result == CommandResult::ok) {
    sender.on_done({}, done.number == 0 ? std::string_view() : warning_for(done));
  } else {
    sender.on_done(command_error(done, "timed out broadcasting event"), {});
  }
}

std::string_view EventQueue::warning_for(const events::Done& done) {
  warning_ = format_text("Serf members will not receive the event: members={} reason={}",
                         done.number, done.text);
  if (on_warning_) on_warning_(warning_);
  return warning_;
}

void EventQueue::resume() {
  write_records();
  refused_in_turn_ = false;
  while (!waiting_.empty() && !refused_in_turn_) {
    const std::shared_ptr<EventSender> sender = std::move(waiting_.front());
    waiting_.pop_front();
    sender->waits_ = false;
    resumed_ = sender.get();
    wrote_in_turn_ = false;
    sender->on_space();
    resumed_ = nullptr;
    // A sender keeps its turn until it has written an event. Otherwise small events of other
    // senders could keep a larger one out forever.
    if (refused_in_turn_ && !wrote_in_turn_) {
      waiting_.pop_back();
      waiting_.push_front(sender);
    }
  }
  if (waiting_for_permit_.empty()) return;
  for (const auto& sender : std::exchange(waiting_for_permit_, {})) sender->on_space();
}

}  // namespace starling::member
