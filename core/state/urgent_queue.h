// Queues urgent updates: deaths, and the refutations and rejoins that reverse a death.
//
// detector/urgent.h forwards them immediately instead of at the next gossip tick. An urgent update
// has the same transmit limit as any other update; it is only sent sooner.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "core/base/time.h"
#include "core/swim/dissemination.h"

namespace starling {

struct ShardState;

// Urgent updates.
struct Urgency {
  static constexpr std::uint32_t urgent_updates_max = 2'048;
  std::span<Subject> updates;  // not yet sent to the ring successors, oldest first
  std::uint32_t count = 0;     // entries in use
  std::uint32_t next = 0;      // index of the next successor to send to
  std::uint32_t packed = 0;    // number of updates in the packet being sent, valid if next > 0
  std::uint32_t rounds = 0;    // urgent gossip rounds remaining
  bool immediate = false;      // a round starts in this poll
  std::uint64_t queued = 0;    // total messages queued as of the last notify_lone_successors()
  // Rate limit: how often a subject was urgent recently.
  struct RecentSubject {
    Subject subject{};
    Instant since{};
    std::uint32_t times = 0;
  };
  std::array<RecentSubject, 256> recent_subjects{};
};

// Marks the queued update about `subject` as urgent, at most three times per second and subject.
void make_urgent(ShardState& shard, Instant now, Subject subject);

}  // namespace starling
