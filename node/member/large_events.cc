#include "node/member/large_events.h"

#include <algorithm>
#include <utility>

namespace starling::member {

void LargeEvents::step(std::size_t bytes) {
  enabled_ = true;
  reader_.limit_reassembly(hash(bytes));
}

bool LargeEvents::hold(const Event& event, std::vector<Bytes> parts) {
  std::erase_if(parts, std::not_fn(needs_digest));
  if (!enabled_ || parts.empty()) return false;
  // The reader has no buffer for an event that has been held before.
  std::vector<std::byte> buffer = reader_.take_buffer(event.as<events::User>()->payload);
  if (buffer.empty()) return false;
  std::erase_if(known_, [](const Known& known) { return known.buffer.expired(); });
  known_.reserve(known_.size() + parts.size());
  buffer_ = std::make_shared<std::vector<std::byte>>(std::move(buffer));
  parts_ = std::move(parts);
  held_ = event;
  ++accepted_;
  reader_.pause_logs(true);
  return true;
}

// Returns the unused allowance.
std::size_t LargeEvents::hash(std::size_t allowance) {
  if (!held_) return allowance;
  for (; !parts_.empty(); parts_.pop_back(), hasher_.reset(), offset_ = 0) {
    const Bytes part = parts_.back();
    const std::size_t bytes = std::min(allowance, part.size() - offset_);
    if (!hasher_) hasher_.emplace();
    hasher_->add(part.subspan(offset_, bytes));
    offset_ += bytes;
    hashed_bytes_ += bytes;
    allowance -= bytes;
    if (offset_ < part.size()) return 0;
    known_.push_back({buffer_, part, hasher_->finish()});
  }
  reader_.pause_logs(false);
  route_(*std::exchange(held_, std::nullopt));
  buffer_.reset();
  return allowance;
}

std::optional<PayloadDigest> LargeEvents::digest(Bytes part) {
  if (!needs_digest(part)) return std::nullopt;
  for (const Known& known : known_) {
    if (!known.buffer.expired() && known.part.data() == part.data() &&
        known.part.size() == part.size())
      return known.digest;
  }
  hashed_bytes_ += part.size();
  return PayloadHasher().add(part).finish();
}

bool LargeEvents::ends_buffer(Bytes payload) const {
  return buffer_ && payload.data() + payload.size() == &buffer_->back();
}

std::vector<std::byte> LargeEvents::take_buffer(Bytes payload) {
  if (!ends_buffer(payload) || buffer_.use_count() > 1) return reader_.take_buffer(payload);
  return std::move(*std::exchange(buffer_, nullptr));
}

std::shared_ptr<const void> LargeEvents::share_buffer(Bytes payload) {
  if (ends_buffer(payload)) return buffer_;
  std::vector<std::byte> buffer = reader_.take_buffer(payload);
  return buffer.empty() ? nullptr : std::make_shared<std::vector<std::byte>>(std::move(buffer));
}

}  // namespace starling::member
