// Suspicions: the running suspicion of each member (protocol/memberlist section 13). As in
// Lifeguard (Dadgar, Phillips, Currey 2018), each independent confirmation shortens the timeout.
//
// Stores the start time, timeout bounds and accusers, and computes the deadline. The caller owns
// the timer. Each suspected member has one record from a pool. Owned by one shard and used on its
// thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "core/swim/slot.h"

namespace starling {

// The progress of an expiring suspicion, maintained by detector/suspicion_timeout.h. All zero when
// a suspicion starts.
struct ExpiryProgress {
  Instant not_before{};       // earliest start of the quorum probe, after a late ack
  Instant notified{};         // when the suspect was sent a ping with the suspect message
  Instant probe_requested{};  // when the running quorum probe was requested
  bool no_majority = false;   // the member is marked failed locally when the timer fires next
  bool reached = false;  // the suspect acked after it was notified, and the suspicion restarted
};

struct SuspicionTiming {
  Duration min{}, max{};
  std::uint32_t confirmations_needed = 0;  // k; capped at confirmers_max
};

class Suspicions {
 public:
  static constexpr std::uint32_t confirmers_max = 8;

  // `members_max` bounds the slot numbers, and thus the number of concurrent suspicions.
  Suspicions(Arena& arena, std::uint32_t members_max);
  static std::size_t footprint(std::uint32_t members_max);

  // Starts a suspicion and returns its deadline: now + max, or now + min if no confirmations are
  // needed. The slot must not have a running suspicion. `accuser` cannot confirm it later.
  Instant start(Slot slot, Instant now, SuspicionTiming timing, NameHash accuser);

  // Records a confirmation and returns the new deadline, which is never before `now`. Returns
  // nullopt if `from` is already an accuser or no more confirmations are needed. The caller then
  // does not rebroadcast the suspect message.
  std::optional<Instant> confirm(Slot slot, Instant now, NameHash from);

  bool running(Slot slot) const { return record_of_[index_of(slot)] != 0; }
  // Ends a suspicion. Does nothing if none is running.
  void forget(Slot slot);

  // The accessors below require a running suspicion.
  Instant started(Slot slot) const { return record(slot).started; }
  std::uint32_t confirmations(Slot slot) const { return record(slot).confirmations; }
  std::uint32_t confirmations_needed(Slot slot) const { return record(slot).confirmations_needed; }
  // Returns the deadline given the confirmations so far. It may be in the past.
  Instant ends(Slot slot) const;
  ExpiryProgress& expiry(Slot slot) { return record(slot).expiry; }
  // Returns the accusers in order of arrival. Valid until the suspicions change.
  std::span<const NameHash> accusers(Slot slot) const;

  std::uint32_t size() const { return size_; }

 private:
  struct Record {
    Instant started;
    Duration min, max;
    std::uint32_t confirmations, confirmations_needed;
    std::array<NameHash, 1 + confirmers_max> accusers;  // the first one started the suspicion
    std::uint32_t next_free;
    ExpiryProgress expiry;
  };
  const Record& record(Slot slot) const;
  Record& record(Slot slot);

  std::span<std::uint32_t> record_of_;  // record index + 1, by slot; 0 means not running
  std::span<Record> records_;
  std::uint32_t free_ = 0;  // head of the free list, as record index + 1
  std::uint32_t used_ = 0;  // high-water mark of records_
  std::uint32_t size_ = 0;
};

}  // namespace starling
