#include "node/member/large_events.h"

#include <algorithm>
#include <utility>

namespace starling::member {

void LargeEvents::step(std::size_t bytes) {
  enabled_ = true;
  allowances_.fill(bytes);
  reader_.limit_reassembly(std::exchange(logs_wait_, false) ? 0 : hash(bytes));
}

void LargeEvents::flush() {
  allowances_.fill(SIZE_MAX);
  hash(SIZE_MAX);
}

bool LargeEvents::admit(const std::shared_ptr<const void>& owner, const Work& work) {
  if (!enabled_) return true;
  std::size_t& allowance = allowances_[work.from_logs ? 1 : 0];
  if (allowance > 0 &&
      (!needs_digest(work.hashed) || advance(entry_for(owner, work.hashed), allowance))) {
    allowance -= std::min(allowance, work.bytes);
    return true;
  }
  logs_wait_ |= work.from_logs;
  if (logs_wait_) reader_.limit_reassembly(0);
  return false;
}

LargeEvents::Known* LargeEvents::find(Bytes part) {
  const auto found = std::ranges::find_if(known_, [part](const Known& known) {
    return !known.buffer.expired() && known.part.data() == part.data() &&
           known.part.size() == part.size();
  });
  return found == known_.end() ? nullptr : &*found;
}

LargeEvents::Known& LargeEvents::entry_for(const std::shared_ptr<const void>& owner, Bytes part) {
  if (Known* const known = find(part)) return *known;
  std::erase_if(known_, [](const Known& known) { return known.buffer.expired(); });
  return known_.emplace_back(Known{owner, part});
}

// Returns true if the digest is complete.
bool LargeEvents::advance(Known& known, std::size_t& allowance) {
  if (known.digest) return true;
  const std::size_t bytes = std::min(allowance, known.part.size() - known.offset);
  if (!known.hasher) known.hasher.emplace();
  known.hasher->add(known.part.subspan(known.offset, bytes));
  known.offset += bytes;
  hashed_bytes_ += bytes;
  allowance -= bytes;
  if (known.offset == known.part.size()) known.digest = known.hasher->finish();
  return known.digest.has_value();
}

bool LargeEvents::hold(const Event& event, std::vector<Bytes> parts) {
  std::erase_if(parts, std::not_fn(needs_digest));
  if (!enabled_ || parts.empty()) return false;
  // The reader has no buffer for an event that has been held before.
  std::vector<std::byte> buffer = reader_.take_buffer(event.as<events::User>()->payload);
  if (buffer.empty()) return false;
  buffer_ = share(std::move(buffer));
  parts_ = std::move(parts);
  held_ = event;
  ++accepted_;
  reader_.pause_logs(true);
  return true;
}

// Returns the unused allowance.
std::size_t LargeEvents::hash(std::size_t allowance) {
  if (!held_) return allowance;
  for (; !parts_.empty(); parts_.pop_back()) {
    if (!advance(entry_for(buffer_, parts_.back()), allowance)) return 0;
  }
  reader_.pause_logs(false);
  route_(*std::exchange(held_, std::nullopt));
  buffer_.reset();
  return allowance;
}

std::optional<PayloadDigest> LargeEvents::digest(Bytes part) {
  if (!needs_digest(part)) return std::nullopt;
  if (const Known* const known = find(part); known != nullptr && known->digest)
    return known->digest;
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

std::shared_ptr<std::vector<std::byte>> LargeEvents::share(std::vector<std::byte> buffer) {
  struct Owner {
    std::vector<std::byte> bytes;
    std::weak_ptr<Release> release;
    ~Owner() {
      if (const auto function = release.lock()) (*function)(std::move(bytes));
    }
  };
  const auto owner = std::make_shared<Owner>();
  owner->bytes = std::move(buffer);
  owner->release = release_;
  return {owner, &owner->bytes};
}

std::shared_ptr<const void> LargeEvents::share_buffer(Bytes payload) {
  if (ends_buffer(payload)) return buffer_;
  std::vector<std::byte> buffer = reader_.take_buffer(payload);
  return buffer.empty() ? nullptr : share(std::move(buffer));
}

}  // namespace starling::member
