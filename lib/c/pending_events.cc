#include "lib/c/pending_events.h"

#include <utility>

namespace starling::capi {
namespace {

bool is_exempt(starling_event_kind kind) {
  return kind == STARLING_COMPLETE || kind == STARLING_NAME_LOST || kind == STARLING_OVERFLOW ||
         (kind >= STARLING_ORDERED_EVENT && kind <= STARLING_ORDERED_PROGRESS);
}

bool is_resumed(starling_event_kind kind) {
  return kind == STARLING_USER_EVENT || kind == STARLING_USER_EVENT_GAP ||
         kind == STARLING_OVERFLOW;
}

}  // namespace

void OwnedEvent::set_signer(std::string_view signer) {
  if (!signer.empty()) pairs.emplace_back("signer", signer);
}

std::size_t OwnedEvent::bytes() const {
  std::size_t sum = sizeof *this + name.size() + sender.size() + payload.size() + cursor.size();
  for (const auto& pair : pairs) sum += sizeof pair + pair.first.size() + pair.second.size();
  return sum;
}

void PendingEvents::push(OwnedEvent event) {
  const starling_event_kind kind = event.fields.kind;
  progress_.accepted += kind == STARLING_OVERFLOW;
  if (is_exempt(kind)) return events_.push_back(std::move(event));
  const bool full = enforced_ && bytes_ >= bytes_max_;
  if (full && kind != STARLING_KEYS_CHANGED && kind != STARLING_MESSAGE) {
    if (overflow_ == nullptr) {
      overflow_ = &events_.emplace_back();
      ++progress_.accepted;
    }
    overflow_->fields.kind = STARLING_OVERFLOW;
    ++overflow_->fields.count;
    ++dropped_;
    return;
  }
  bytes_ += event.bytes();
  progress_.accepted += is_resumed(kind);
  if (full && kind == STARLING_KEYS_CHANGED && keyring_ != nullptr) {
    bytes_ -= std::exchange(*keyring_, std::move(event)).bytes();
    return;
  }
  events_.push_back(std::move(event));
  if (!full) overflow_ = nullptr;
  if (kind == STARLING_KEYS_CHANGED) keyring_ = &events_.back();
}

starling_event PendingEvents::pop() {
  enforced_ = false;
  if (overflow_ == &events_.front()) overflow_ = nullptr;
  if (keyring_ == &events_.front()) keyring_ = nullptr;
  std::swap(current_, events_.front());  // an assignment could keep a large buffer
  events_.pop_front();
  if (!is_exempt(current_.fields.kind)) bytes_ -= current_.bytes();
  progress_.passed += is_resumed(current_.fields.kind);
  if (current_.on_read) current_.on_read();

  current_pairs_.clear();
  for (std::string* text : {&current_.name, &current_.sender, &current_.topic}) replace_nuls(*text);
  for (auto& [key, value] : current_.pairs) {
    replace_nuls(key);
    current_pairs_.push_back({key.c_str(), value.c_str(), value.size()});
  }
  starling_event event = current_.fields;
  event.name = current_.name.c_str();
  event.sender = current_.sender.c_str();
  event.payload = current_.payload.c_str();
  event.payload_bytes = current_.payload.size();
  event.pairs = current_pairs_.data();
  event.pair_count = current_pairs_.size();
  event.topic = current_.topic.c_str();
  event.id = current_.id.c_str();
  event.cursor = current_.cursor.c_str();
  return event;
}

}  // namespace starling::capi
