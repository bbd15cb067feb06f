// The private state of core/event_gossip on one shard.
#pragma once

#include "core/event_gossip/event_comparison.h"
#include "core/event_gossip/messages.h"
#include "core/serf/stop_rule.h"
#include "core/serf/want_list.h"

namespace starling {

enum class EventGossipTimer : std::uint32_t {
  event_repair,        // requests missed user events
  event_order,         // delivers user events that are held back behind a gap
  event_gossip,        // starts the next round of event gossip
  event_wants,         // an IWANT request for user events has timed out
  provisional_events,  // datagrams have not brought the parts of events from a push/pull
  pull,                // repeats the requests of a comparison
  event_trace,         // sends or resends trace requests
  count,
};

// One event in the current round of event gossip.
struct RoundItem {
  EventId id{};
  GossipAction action{};
  std::uint8_t peers = 0;
};

// User events that this node is gossiping. Shard 0 only.
struct EventRounds {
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

// This shard's targets for another shard's round of event gossip.
struct EventRound {
  ShardId shard{};
  std::uint64_t number = 0;
  std::uint32_t count = 0;
  std::array<Slot, stop_fanout_max> chosen;
};

// A running trace of one event. Shard 0 only.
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

// The Lamport time range [from, to) in which user events may have been missed.
struct EventRepair {
  LamportTime from{}, to{};
  std::uint32_t tries = 0;  // number of peers queried for this range
};

// The Lamport time range whose gaps hold back later user events.
struct EventOrder {
  LamportTime from{};      // all earlier times have been delivered or skipped
  LamportTime to{};        // gaps before this time are skipped when the timer fires
  std::uint64_t lost = 0;  // events that did not fit in the ring, and are not yet reported as a gap
};

struct EventGossipState {
  explicit EventGossipState(const ComponentSetup& setup);

  ShardState& shard;
  const ComponentTimers<EventGossipTimer> timer;

  EventRounds rounds;
  EventRound forwarded_round;
  WantList wants;
  EventComparison comparison;
  EventTracing tracing;
  EventRepair repair;
  EventOrder order;
  LamportTime joined_at{};        // the cluster's event clock at this node's first join
  bool past_known = false;        // see set_past_known()
  bool without_past = false;      // a join with ignore_old is waiting for a peer's event clock
  bool replay_requested = false;  // by a join without ignore_old
  Instant provisional_since{};    // since when events from a push/pull have waited for their parts
};

}  // namespace starling
