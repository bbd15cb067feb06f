// Marks: numbers that grow, by which ordered events name each other, and the chains that they make.
//
// A mark is the time in microseconds, made unique, so users can read it as a timestamp and sort by
// it. Whoever marks an event after having delivered another gives it the greater mark, unless their
// clocks differ by more than `hlc_lead_max`: a hybrid logical clock in one number. A clock that
// was set back gives marks one microsecond apart until it has caught up.
//
// Values and pure functions, for the owner of an engine.
#pragma once

#include "core/base/hash.h"
#include "wire/stamp.h"

namespace starling::order {

// How far a mark may lie ahead of our clock and still pull ours along: one wrong clock must not
// move everybody's.
inline constexpr std::uint64_t hlc_lead_max = 10'000'000;
// A sequencer's clock may be wrong by more, and its marks still count: up to 24 hours.
inline constexpr std::uint64_t head_lead_max = 86'400'000'000;

class HybridClock {
 public:
  // `salt`: drawn at the start. A sender that comes back, and hears the same events again, does not
  // give the marks of its last life again. Less than a millisecond of it counts: answers to answers
  // must not run away from the clocks.
  explicit HybridClock(std::uint16_t salt = 0) : salt_(salt % 1'000) {}

  // The next mark; `now`: microseconds since 1970 by our clock.
  Hlc next(Hlc now) {
    last_ = Hlc{std::max(to_number(now), std::max(to_number(last_), seen_) + 1)};
    return last_;
  }
  // An event with this mark was delivered here.
  void witness(Hlc mark, Hlc now) {
    if (to_number(mark) > to_number(now) + hlc_lead_max) return;
    seen_ = std::max(seen_, to_number(mark) + salt_);
  }
  Hlc last() const { return last_; }

 private:
  Hlc last_{};
  std::uint64_t seen_ = 0;
  std::uint16_t salt_;
};

// A number as a seed for hashes: XXH3 combines short texts with theirs so simply that "db1" and 1
// would meet "db2" and 2.
constexpr std::uint64_t spread(std::uint64_t number) {
  number = (number ^ number >> 30) * 0xbf58'476d'1ce4'e5b9;
  number = (number ^ number >> 27) * 0x94d0'49bb'1331'11eb;
  return number ^ number >> 31;
}

// The mark that its sender had given an event, whichever way it came.
inline Hlc submitted_mark(const Stamp& stamp) {
  return stamp.order == Order::total ? stamp.submitted : stamp.mark;
}

// By which an event is known again when it comes by two ways.
inline std::uint64_t identity_of(std::string_view topic, std::string_view sender, Hlc submitted) {
  const std::uint64_t in_topic = hash_bytes(as_bytes(topic), spread(to_number(submitted)));
  return hash_bytes(as_bytes(sender), spread(in_topic));
}

// The chain that a stamp belongs to. In total order a topic has one; otherwise each sender has one
// in each of its lives.
inline ChainId chain_of(const Stamp& stamp) {
  const bool total = stamp.order == Order::total;
  std::uint64_t hash =
      hash_bytes(as_bytes(stamp.topic), spread(static_cast<std::uint64_t>(stamp.order)));
  if (!total) hash = hash_bytes(as_bytes(stamp.sender), spread(hash ^ to_number(stamp.first)));
  return ChainId{hash & chain_id_mask};
}

}  // namespace starling::order
