// State that the protocol components keep between polls.
//
// Each struct is a member of ShardState and belongs to the files named in its comment.
// scripts/checks/tidy.py rejects access from other files.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <span>

#include "core/api/counters.h"
#include "core/api/options.h"
#include "core/base/time.h"
#include "core/base/token_bucket.h"
#include "core/node/bucket_map.h"
#include "core/node/left_listed.h"
#include "core/serf/lamport.h"
#include "core/serf/stop_rule.h"
#include "core/swim/dissemination.h"
#include "core/swim/recent_targets.h"
#include "core/swim/slot.h"
#include "wire/base/types.h"
#include "wire/extension.h"

namespace starling {

struct ShardState;

// Gossip scheduling. Used by rounds/gossip and node/send.
struct Gossiping {
  TokenBucket allowance;           // budget for gossip beyond memberlist's fixed rounds
  std::uint32_t dead_targets = 0;  // dead members that still receive gossip, as of the last tick
  // Credits for weighted round-robin over target groups. Each shard has two groups: its Serf peers
  // and its starling peers.
  static constexpr std::int64_t no_credit = std::numeric_limits<std::int64_t>::min();
  std::array<std::int64_t, 2 * shards_max> due = [] {
    std::array<std::int64_t, 2 * shards_max> none;
    none.fill(no_credit);
    return none;
  }();
  std::array<RecentTargets, shards_max> recent;  // recent local targets, by originating shard
  // A peer that recently received piggybacked gossip. Indexed by a hash of its address.
  struct Piggybacked {
    Endpoint at;
    std::uint32_t times = 0;
    Instant since{};
  };
  std::array<Piggybacked, 64> piggybacked{};
  std::uint64_t refutations = 0;  // the refutation counter at the last piggyback decision
};

// Urgent updates. Used by node/urgent_queue and detector/urgent.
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

// Overload detection. Used by node/overload.
struct OverloadState {
  Instant poll_start{};               // start of the current poll
  Instant poll_due = Instant::max();  // the deadline that the previous poll returned
  Instant overloaded_until{};
  std::uint32_t full_polls = 0;  // consecutive polls that received a full burst of packets
};

// Member removal. Used by node/remove and rounds/reap.
struct Reaping {
  // Limit on pending prunes of members that are still leaving. Further ones wait for the reaper.
  static constexpr std::uint32_t prunes_max = 64;
  std::array<Slot, prunes_max> prunes;
  Instant crowded_sweep{};  // start of the last sweep triggered by a nearly full table
};

// Push/pull states that are being merged. Used by exchange/merge.
struct Merging {
  std::uint32_t epoch = 0;        // identifies one merge
  std::span<std::uint32_t> left;  // by slot: the epoch in which the member was listed as left
  LeftListed left_unknown;        // names listed as left that have no row
};

// One shard's contribution to the local state. The bytes are stored in that shard's memory.
struct LocalStatePart {
  Bytes nodes;     // node states
  Bytes left;      // names of left members
  Bytes statuses;  // names and status times
  std::uint32_t node_count = 0, left_count = 0, status_count = 0;
};
// Assembles the local state from the parts of all shards. Used by exchange/local_state_gather.
struct LocalStateGather {
  MutableBytes part_buffer;
  LocalStatePart part;                           // this shard's part, as last requested by shard 0
  std::uint64_t request = 0;                     // the number of that request
  std::array<LocalStatePart, shards_max> parts;  // shard 0 only
};

// One event in the current round of event gossip.
struct RoundItem {
  EventId id{};
  GossipAction action{};
  std::uint8_t peers = 0;
};
// User events that this node is gossiping. Used on shard 0 by rounds/event_gossip and
// exchange/event_fetch.
struct EventGossipState {
  static constexpr std::uint32_t events_max = 4'096;
  std::span<EventId> events;  // oldest first
  std::uint32_t events_count = 0;
  Instant next_round{};    // earliest start of the next round
  bool immediate = false;  // the next round starts in this poll
  // The current round: its items, its number of peers, and how many of those have been sent to.
  std::span<RoundItem> items;
  std::uint32_t item_count = 0;
  std::uint32_t peers = 0, peers_sent = 0, first = 0;
  std::uint64_t round = 0;
  std::array<std::uint8_t, shards_max> share{};  // number of peers per shard
  std::array<Slot, stop_fanout_max> chosen;      // the peers that this shard owns
  // The number of event checksums sent in the last round, and of replies that reported an equal or
  // a different checksum.
  std::uint32_t sums_sent = 0, sums_equal = 0, sums_different = 0;
};
// This shard's targets for another shard's round of event gossip. Used by rounds/event_gossip.
struct EventRound {
  ShardId shard{};
  std::uint64_t number = 0;
  std::uint32_t count = 0;
  std::array<Slot, stop_fanout_max> chosen;
};
// Lists of recent event ids, sent to peers whose checksum differs. Used by exchange/event_fetch.
struct EventLists {
  static constexpr std::uint32_t tried_max = 1'024;
  std::uint32_t number = 0;  // counts the lists received
  // Pairs of this node's and a peer's checksum for which a list was already sent, indexed by their
  // low bits.
  std::span<std::uint32_t> tried;
  // consecutive lists that repaired nothing, for pairs in `tried`
  std::uint32_t failed_attempts = 0;
  std::uint32_t wait = 0;   // backoff: occurrences of pairs in `tried` to skip before the next list
  bool past_known = false;  // see set_past_known in exchange/event_fetch.h
  bool without_past = false;  // a join with ignore_old is waiting for a peer's event clock
  // Recent recipients of a list. Ids that such a peer announces before `until` count as its
  // response: they name the events that the list lacked.
  struct Sent {
    Endpoint to;
    Instant until{};
  };
  std::array<Sent, 16> sent{};
  std::uint32_t sent_next = 0;
};

// A running trace of one event. Used on shard 0 by exchange/event_trace.
struct EventTracing {
  struct Asked {
    Endpoint at;
    bool answered = false;
  };
  std::span<Asked> asked;
  std::uint32_t count = 0;     // entries of `asked` in use
  std::uint32_t awaited = 0;   // number of peers requested from the shards
  std::uint32_t answered = 0;  // number of peers that have responded
  std::uint32_t next = 0;      // index of the next peer to query in this round
  std::uint32_t rounds = 0;
  std::uint32_t number = 0;      // counts traces
  std::uint64_t request_id = 0;  // of the trace command; 0 if no trace is running
  EventId event{};
  Instant began{}, next_round{};
};

// The Lamport time range [from, to) in which user events may have been missed. Used by
// members/user_events and exchange/event_repair.
struct EventRepair {
  LamportTime from{}, to{};
  std::uint32_t tries = 0;  // number of peers queried for this range
};
// The Lamport time range whose gaps hold back later user events. Used by members/lamport_order.
struct EventOrder {
  LamportTime from{};      // all earlier times have been delivered or skipped
  LamportTime to{};        // gaps before this time are skipped when the timer fires
  std::uint64_t lost = 0;  // events that did not fit in the ring, and are not yet reported as a gap
};

// Progress of a leave of all hosted members. Used by shard/leave.
struct Leaving {
  bool all = false;              // all hosted members must leave
  std::uint64_t request_id = 0;  // of the leave command; shard 0 only
  std::uint32_t next = 0;        // index of the next hosted member to start leaving
};

// A keyring change that is being distributed to the other shards. Used by shard/rekey.
struct KeyChange {
  std::uint64_t request_id = 0;  // of the waiting command; 0 if none
  std::uint64_t number = 0;      // keyring version
};

// Sums the statistics of all shards for stats commands. Used by shard/stats.
struct StatsGathering {
  struct RequestIds {
    static constexpr std::uint32_t request_ids_max = 64;
    std::array<std::uint64_t, request_ids_max> all;
    std::uint32_t count = 0;
  };
  Stats sum;
  bool complete = false;  // `sum` includes all shards
  RequestIds asked;       // commands that the current gathering serves
  // commands that arrived after the current gathering started; the next one serves them
  RequestIds next;
};

// Flow control for commands that shard 0 forwards to other shards. Used by shard/shard_messages_in
// and shard/commands_in.
struct CommandFlow {
  // Limit on the commands forwarded to one shard and not yet completed.
  static constexpr std::uint32_t ahead_max = 64;
  std::array<std::uint32_t, shards_max> sent{};  // shard 0 only: commands forwarded to each shard
  std::uint32_t taken = 0;                       // commands that this shard has received
  std::uint32_t hosted_generation = 0;           // shard 0 only: counts hosted members added
};

// The kinds of request that a shard sends to the other shards. Used by node/shard_requests.
enum class Purpose : std::uint8_t {
  local_state,
  stats,
  keys,
  leave,
  push_pull_peer,
  repair_peer,
  count
};
struct Request {
  using Ask = void (*)(ShardState& shard, ShardId shard_id, std::uint64_t number);
  Ask ask = nullptr;
  std::uint64_t number = 0;
  std::uint32_t missing = 0;  // bit mask of the shards that have not responded
  Instant until{};            // the request is abandoned at this time
};

}  // namespace starling
