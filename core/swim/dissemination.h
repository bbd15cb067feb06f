// Dissemination: the queue of updates that wait to be gossiped. It implements SWIM's
// infection-style dissemination (Das, Gupta, Motivala 2002) in the order of memberlist's
// TransmitLimitedQueue (protocol/memberlist section 14.4).
//
// A packet takes the updates with the fewest transmissions first, then the longest that still fits,
// then the newest. Instead of a search tree, the queue keeps one list per (transmission count,
// length), newest first. Each transmission count (a tier) has a bitmap of the lengths in use, so
// finding the longest update that fits is a bit scan. A sent update moves to the next tier, at its
// position by age. Consecutive moves tend to land next to each other, so each list starts the
// search at its last insertion point. Owned by one shard and used on its thread.
#pragma once

#include <array>
#include <concepts>
#include <cstdint>
#include <span>
#include <type_traits>

#include "core/base/arena.h"
#include "core/base/slab.h"
#include "core/base/time.h"
#include "wire/base/check.h"
#include "wire/base/types.h"

namespace starling {

// Identifies the subject of an update: a slot number, or a number above all slots with a meaning
// that the caller defines (refutations are keyed by address, not by member). The queue keeps only
// the newest update for each subject.
enum class Subject : std::uint32_t {};
constexpr Subject no_subject{0xffff'ffff};  // updates without a subject are never replaced

struct DisseminationLimits {
  std::uint32_t updates_max = 0;   // maximum number of queued updates
  std::uint32_t subjects_max = 0;  // subjects are 0 .. subjects_max-1
  std::size_t slab_bytes = 0;      // total storage for messages
  // Longer messages fit in no packet. They are dropped and counted.
  std::uint32_t message_bytes_max = 1'500;
  // A hard cap on transmissions, regardless of FetchLimits. The default is 8 * ceil(log10(10^8)).
  std::uint32_t transmits_max = 64;
  std::uint32_t tickets_max = 1'024;  // finished tickets buffered until drain_finished
};

struct FetchLimits {
  std::size_t overhead = 0;         // framing bytes per message
  std::size_t bytes_max = 0;        // budget for messages plus their overhead
  std::uint32_t transmits_max = 0;  // retransmit_limit() for the current cluster size
};

class Dissemination {
 public:
  Dissemination(Arena& arena, const DisseminationLimits& limits);
  static std::size_t footprint(const DisseminationLimits& limits);

  // Queues a copy of `message`, replacing any update with the same subject. A full queue first
  // drops its lowest-priority update (most transmitted, then shortest, then oldest). A nonzero
  // `ticket` is reported as finished when the update reaches the retransmit limit, is replaced, or
  // is dropped.
  void enqueue(Subject subject, Bytes message, std::uint32_t ticket);

  // Fills one packet: calls take(Bytes) for each selected message in priority order, at most once
  // per update. The bytes are valid only during the call, and `take` must not modify the queue.
  // `take` may return the number of packet bytes that it used, if that is less than the message
  // length plus overhead. Returns the total bytes used, including overhead.
  template <std::invocable<Bytes> Take>
  std::size_t fetch(FetchLimits limits, Take&& take) {
    CHECK(!fetching_);
    fetching_ = true;
    std::size_t used = 0;
    std::uint32_t taken = nil;  // stack of sent updates, linked by `next`
    const std::uint32_t tier_end = tiers_used_end_;
    for (std::uint32_t tier = 0; tier < tier_end;) {
      if (limits.bytes_max <= used + limits.overhead) break;
      const std::uint32_t update = longest(tier, limits.bytes_max - used - limits.overhead);
      if (update == nil) {
        ++tier;
        continue;
      }
      unlink(update);
      const Bytes message = slab_.get(update_at(update).message);
      if constexpr (std::is_void_v<std::invoke_result_t<Take, Bytes>>) {
        take(message);
        used += message.size() + limits.overhead;
      } else {
        used += take(message);
      }
      if (tier + 1 >= limits.transmits_max || tier + 1 >= transmits_max_) {
        finish(update);
      } else {
        update_at(update).next = taken;
        taken = update;
      }
    }
    put_back(taken);
    fetching_ = false;
    return used;
  }

  // Sets the current time, which stamps new updates and is used by oldest_age.
  void set_time(Instant now) { now_ms_ = milliseconds_of(now); }
  // Returns the age of the oldest update, or zero if the queue is empty. The resolution is 1 ms and
  // the range is 49 days. Takes one step per non-empty list.
  Duration oldest_age() const;
  // Returns whether a queued message has more than `bytes`. Takes one step per transmission count
  // and 64 bytes up to message_bytes_max().
  bool has_longer_than(std::size_t bytes) const;

  // Prefetches the memory that enqueue reads first. For batch processing.
  void prefetch(Subject subject) const {
    __builtin_prefetch(&update_about_[static_cast<std::size_t>(subject)]);
  }
  bool contains(Subject subject) const {
    return update_about_[static_cast<std::size_t>(subject)] != nil;
  }
  // Returns the queued message for `subject`, or an empty span. Valid until the queue changes.
  MutableBytes about(Subject subject) {
    const std::uint32_t update = update_about_[static_cast<std::size_t>(subject)];
    return update == nil ? MutableBytes{} : slab_.edit(update_at(update).message);
  }

  // Drops the lowest-priority updates until at most `keep` remain.
  void prune(std::uint32_t keep);

  // Returns all of the queue's memory if the queue is empty and was used since the memory was last
  // returned, or else an empty span. The caller may zero any part of it before the next enqueue.
  MutableBytes take_idle_memory();

  std::uint32_t size() const { return size_; }
  std::uint32_t message_bytes_max() const { return message_bytes_max_; }
  bool empty() const { return size_ == 0; }
  // The total number of updates ever queued.
  std::uint64_t queued() const { return id_next_; }
  // The total size of the queued messages, excluding packet overhead.
  std::size_t bytes() const { return bytes_; }
  // The number of updates dropped because the queue or its slab was full, or the message too long.
  std::uint64_t dropped() const { return dropped_; }
  // The number of finished tickets discarded because drain_finished was not called in time.
  std::uint64_t tickets_lost() const { return tickets_lost_; }

  // Calls fn(std::uint32_t ticket) for each finished ticket in order, and clears the list.
  template <std::invocable<std::uint32_t> Fn>
  void drain_finished(Fn&& fn) {
    const std::uint32_t count = finished_count_;
    finished_count_ = 0;
    for (std::uint32_t i = 0; i < count; ++i) fn(finished_[i]);
  }

 private:
  // An update is identified by index + 1, so that zeroed memory is an empty queue.
  static constexpr std::uint32_t nil = 0;

  struct Update {
    std::uint64_t id;  // increasing: higher is newer
    std::uint32_t next, previous;
    SlabRef message;
    Subject subject;
    std::uint32_t ticket;
    std::uint32_t length;
    std::uint32_t transmits;
    std::uint32_t queued_ms;
  };
  // The updates with one length and one transmission count, newest first.
  struct List {
    std::uint32_t first, last;
    std::uint32_t latest;  // search hint: the last update inserted mid-list, or nil
  };

  Dissemination(const DisseminationLimits& limits, Arena&& arena);
  static std::size_t memory_bytes(const DisseminationLimits& limits);

  // Wraps around, which does not affect unsigned differences.
  static std::uint32_t milliseconds_of(Instant now) {
    return static_cast<std::uint32_t>(now.time_since_epoch() / std::chrono::milliseconds(1));
  }
  Update& update_at(std::uint32_t update) { return updates_[update - 1]; }
  const Update& update_at(std::uint32_t update) const { return updates_[update - 1]; }
  // An update passes through every tier with one length, so its lists share a page.
  std::size_t list_number(std::uint32_t tier, std::size_t length) const {
    return length * transmits_max_ + tier;
  }
  List& list_of(std::uint32_t tier, std::uint32_t length) {
    return lists_[list_number(tier, length)];
  }
  // Returns the newest of the longest updates in `tier` that fit in `bytes_max`, or nil.
  std::uint32_t longest(std::uint32_t tier, std::size_t bytes_max);
  // Returns the lowest-priority update.
  std::uint32_t last();
  void link(std::uint32_t update);
  void unlink(std::uint32_t update);
  void put_back(std::uint32_t taken);
  // Reuses an unlinked update for a new message with the same length and subject.
  void renew(std::uint32_t update, Bytes message, std::uint32_t ticket);
  // Frees an unlinked update and reports its ticket.
  void finish(std::uint32_t update);
  void report(std::uint32_t ticket);
  void drop_last();

  std::uint32_t message_bytes_max_;
  std::uint32_t transmits_max_;
  MutableBytes memory_;  // holds the slab and all arrays
  Slab slab_;
  std::span<Update> updates_;
  std::span<std::uint32_t> update_about_;  // by subject
  std::span<List> lists_;                  // indexed by length, then tier
  std::span<std::uint64_t> lengths_;       // per tier, a bitmap of the lengths in use
  std::span<std::uint32_t> tier_sizes_;
  std::span<std::uint32_t> finished_;
  std::uint32_t finished_count_ = 0;
  std::uint32_t tiers_used_end_ = 0;  // one past the highest tier in use
  std::uint32_t free_ = nil;          // free list, linked by `next`
  std::uint32_t used_ = 0;            // high-water mark of updates_
  std::uint32_t size_ = 0;
  std::size_t bytes_ = 0;
  std::uint64_t id_next_ = 0;
  std::uint32_t now_ms_ = 0;
  std::uint64_t dropped_ = 0;
  std::uint64_t tickets_lost_ = 0;
  bool fetching_ = false;
};

}  // namespace starling
