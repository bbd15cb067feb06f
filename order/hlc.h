// Hybrid logical clock (Kulkarni et al. 2014) timestamps, which serve as event ids, and event
// chains.
//
// A timestamp is the time in microseconds, made unique, so users can read and sort it. An event
// published after another was delivered has the higher timestamp, unless the clocks differ by more
// than `hlc_lead_max`. After the wall clock is set back, timestamps advance by one microsecond
// until it has caught up.
#pragma once

#include "core/base/hash.h"
#include "wire/stamp.h"

namespace starling::order {

// How far a timestamp may be ahead of the wall clock and still advance the local HLC: 10 s, in
// microseconds. The limit keeps one member's wrong clock from moving all other clocks.
inline constexpr std::uint64_t hlc_lead_max = 10'000'000;
// How far a sequencer's ids may be ahead of the wall clock and still be accepted: 24 hours, in
// microseconds.
inline constexpr std::uint64_t head_lead_max = 86'400'000'000;

class HybridClock {
 public:
  // `salt` is added to each witnessed timestamp. It is random per process, so that a restarted
  // sender that sees the same events does not reuse timestamps. It is reduced to under a
  // millisecond, so that events published in reply to each other do not run ahead of the wall
  // clock.
  explicit HybridClock(std::uint16_t salt = 0) : salt_(salt % 1'000) {}

  // Returns the next timestamp. `now` is the wall clock in microseconds since 1970.
  Hlc next(Hlc now) {
    last_ = Hlc{std::max(to_number(now), std::max(to_number(last_), seen_) + 1)};
    return last_;
  }
  // Records the timestamp of a delivered event.
  void witness(Hlc hlc, Hlc now) {
    if (to_number(hlc) > to_number(now) + hlc_lead_max) return;
    seen_ = std::max(seen_, to_number(hlc) + salt_);
  }
  Hlc last() const { return last_; }

 private:
  Hlc last_{};
  std::uint64_t seen_ = 0;
  std::uint16_t salt_;
};

// Mixes a number for use as a hash seed. XXH3 combines short inputs with the seed so weakly that
// ("db1", 1) would collide with ("db2", 2).
constexpr std::uint64_t spread(std::uint64_t number) {
  number = (number ^ number >> 30) * 0xbf58'476d'1ce4'e5b9;
  number = (number ^ number >> 27) * 0x94d0'49bb'1331'11eb;
  return number ^ number >> 31;
}

// The timestamp that the sender assigned, whether or not the event was sequenced.
inline Hlc submitted_hlc(const Stamp& stamp) {
  return stamp.order == Order::total ? stamp.submitted : stamp.hlc;
}

// The key for deduplicating an event that arrives by two paths.
inline std::uint64_t identity_of(std::string_view topic, std::string_view sender, Hlc submitted) {
  const std::uint64_t in_topic = hash_bytes(as_bytes(topic), spread(to_number(submitted)));
  return hash_bytes(as_bytes(sender), spread(in_topic));
}

// Returns the id of the stamp's chain. In total order, a topic has one chain. In other orders, it
// has one per order, sender and run of the sender's process.
inline ChainId chain_of(const Stamp& stamp) {
  const bool total = stamp.order == Order::total;
  std::uint64_t hash =
      hash_bytes(as_bytes(stamp.topic), spread(static_cast<std::uint64_t>(stamp.order)));
  if (!total) hash = hash_bytes(as_bytes(stamp.sender), spread(hash ^ to_number(stamp.first)));
  return ChainId{hash & chain_id_mask};
}

}  // namespace starling::order
