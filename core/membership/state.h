// The private state of core/membership on one shard.
#pragma once

#include "core/coordinates/coordinates.h"
#include "core/membership/address_claims.h"
#include "core/membership/broadcast_waiters.h"
#include "core/membership/membership.h"
#include "core/membership/messages.h"

namespace starling {

enum class MembershipTimer : std::uint32_t {
  reap,
  sweep_more,      // continues the sweep of the node list
  leave_more,      // starts the leave of the next batch of hosted members
  member_wants,    // an IWANT request for member updates has timed out
  address_claims,  // a retained address claim may be due
  count,
};

// Member removal.
struct Reaping {
  // Limit on pending prunes of members that are still leaving. Further ones wait for the reaper.
  static constexpr std::uint32_t prunes_max = 64;
  std::array<Slot, prunes_max> prunes;
  std::uint32_t sweep_rows = 0;       // rows that the sweep may examine before the next probe tick
  std::uint32_t leavers_checked = 0;  // by the current run of the reaper
  Instant crowded_sweep{};            // start of the last sweep triggered by a nearly full table
};

// The latest members that were evicted while gossip about them could still circulate.
struct Evicted {
  // Further recently departed members keep their rows until the oldest entry expires.
  static constexpr std::size_t entries_max = 1'024;
  struct Entry {
    std::uint64_t key;  // of its name and address
    Incarnation incarnation;
    Instant::rep expires;
  };
  std::span<Entry> entries;  // a ring
  std::uint64_t added = 0;

  Entry& at(std::uint64_t number) { return entries[number % entries_max]; }
};

// Progress of a leave of all hosted members.
struct Leaving {
  bool all = false;              // all hosted members must leave
  std::uint64_t request_id = 0;  // of the leave command; shard 0 only
  std::uint32_t next = 0;        // index of the next hosted member to examine
};

struct MembershipState {
  MembershipState(const ComponentSetup& setup, CoordinateState& its_coordinates);

  ShardState& shard;
  CoordinateState& coordinates;
  const ComponentTimers<MembershipTimer> timer;

  WantList member_wants;  // keyed by name hash
  AddressClaims address_claims;
  Evicted evicted;
  Reaping reaping;
  Leaving leaving;
  Waiters waiters;
  std::uint32_t hosted_generation = 0;  // shard 0 only: counts hosted members added
  // Set after "table full" or "no space for metadata" was reported. Cleared when a row is freed.
  bool table_full_reported = false, metadata_full_reported = false;

  // The indexed timers: one per waiter, per pending prune and per hosted member.
  static constexpr std::uint32_t first_prune = Waiters::waiters_max;
  static constexpr std::uint32_t first_leave = first_prune + Reaping::prunes_max;
  TimerId waiter_timer(std::uint32_t i) const { return timer.indexed(i); }
  TimerId prune_timer(std::uint32_t i) const { return timer.indexed(first_prune + i); }
  TimerId leave_timer(const Hosted& member) const {
    return timer.indexed(first_leave + to_number(member.id));
  }
};

}  // namespace starling
