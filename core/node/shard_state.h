// The memory of a shard: every piece of the protocol, side by side, with nothing happening yet.
//
// The work is done by free functions, one file for each kind of turn or message (gossip_tick,
// probe_ticks, apply_alive, ...), which take the Node they work on. That keeps the pieces below
// ignorant of each other and this struct the only place where they meet. Owned by a Shard, used on
// its shard; everything of variable size comes from the engine's memory.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "core/api/counters.h"
#include "core/api/options.h"
#include "core/base/arena.h"
#include "core/base/keystream.h"
#include "core/base/rng.h"
#include "core/base/wheel.h"
#include "core/node/broadcast_waiters.h"
#include "core/node/bucket_map.h"
#include "core/node/hosted.h"
#include "core/node/liveness_state.h"
#include "core/node/node_view.h"
#include "core/node/outbox.h"
#include "core/node/parts.h"
#include "core/node/pause_guard.h"
#include "core/node/quorum_state.h"
#include "core/node/reporter.h"
#include "core/node/session_pool.h"
#include "core/node/shard_queues.h"
#include "core/node/sync_state.h"
#include "core/serf/answerable_queries.h"
#include "core/serf/coordinate_cache.h"
#include "core/serf/event_buffer.h"
#include "core/serf/intents.h"
#include "core/serf/lamport.h"
#include "core/serf/open_queries.h"
#include "core/serf/query_buffer.h"
#include "core/serf/serf_members.h"
#include "core/serf/want_list.h"
#include "core/swim/addresses.h"
#include "core/swim/admission.h"
#include "core/swim/dissemination.h"
#include "core/swim/heartbeat_table.h"
#include "core/swim/member_table.h"
#include "core/swim/peer_list.h"
#include "core/swim/suspicion.h"
#include "wire/envelope.h"

namespace starling {

// Timers are numbers in the wheel: first the fixed ones, then one range per kind.
enum class FixedTimer : std::uint32_t {
  gossip,
  probe_tick,
  push_pull,
  sync,
  sync_ask,
  reap,
  reconnect,
  queue_check,
  gossip_surplus,
  requests,              // what the other shards have not answered is asked for again
  leave_more,            // the next of the many hosted members that leave
  digest_rekey,          // the digest goes on taking rows in under its new key
  event_repair,          // user events that were missed are asked for
  event_order,           // user events no longer wait for older ones
  event_gossip,          // the next round of events
  event_wants,           // nobody has answered a question for them
  member_wants,          // nor one about these
  uncertain_events,      // nobody has sent what a push/pull brought
  event_trace,           // members are asked, or asked again, for their part in a trace
  cells,                 // the digest's cells are being made, or an exchange waits for them
  followers,             // who follows us is looked up again
  urgent,                // the next round of urgent news
  urgent_more,           // some of those who follow us are still to be told
  flap_damping,          // others are asked whether they reach us
  host_failures,         // the table is searched for those who live where somebody has failed
  liveness_connections,  // one is dialled, or has been for too long
  refusals,              // a member whose machine refuses streams is asked again
  count,
};

struct TimerRanges {
  std::uint32_t waiters, prunes, quorum_probes, sessions, relays, queries, probes, leaves, watches,
      suspicions, end;
  explicit TimerRanges(const CapacityOptions& capacity)
      : waiters(static_cast<std::uint32_t>(FixedTimer::count)),
        prunes(waiters + Waiters::waiters_max),
        quorum_probes(prunes + Reaping::prunes_max),
        sessions(quorum_probes + QuorumProbes::quorum_probes_max),
        relays(sessions + capacity.streams_max),
        queries(relays + capacity.relays_max),
        probes(queries + capacity.open_queries_max),
        leaves(probes + capacity.hosted_max),
        watches(leaves + capacity.hosted_max),
        suspicions(watches + capacity.heartbeat_targets_max),
        end(suspicions + capacity.members_max) {}
};
constexpr TimerId timer(FixedTimer fixed) {
  return TimerId{static_cast<std::uint32_t>(fixed)};
}

// The network coordinate of the node, and those of others; see coordinate_update.h.
struct CoordinateState {
  CoordinateState(Arena& arena, const EngineOptions& options, HashKey places)
      : client(options.seed ^ 0x636f'6f72'6469'6e61),
        cache(arena, options.coordinates_max(), places) {}

  CoordinateClient client;
  CoordinateCache cache;
};
// Our coordinate as acks carry it.
struct CoordinatePayload {
  std::array<std::byte, 160> buffer;
  std::size_t bytes = 0;  // 0: coordinates are off
};

// Where a shard stands among the shards of its node. By itself: the only one.
struct ShardPlacement {
  ShardId id{};
  std::uint32_t shards = 1;
  NodeView* view = nullptr;  // shared by all shards; nullptr: the shard makes its own
  ShardQueues queues;
};

// Where the fingerprints of known alives go: the same for all shards.
HashKey key_of_known(const EngineOptions& given);

struct ShardState {
  ShardState(Arena& arena, const EngineOptions& options, Instant start, EventWriter events,
             ShardPlacement place = {});

  // Memory that one shard's Node takes from its arena.
  static std::size_t footprint(const EngineOptions& options);

  TimerId waiter_timer(std::uint32_t i) const { return TimerId{timers.waiters + i}; }
  TimerId prune_timer(std::uint32_t i) const { return TimerId{timers.prunes + i}; }
  TimerId quorum_probe_timer(std::uint32_t i) const { return TimerId{timers.quorum_probes + i}; }
  TimerId session_timer(std::uint32_t i) const { return TimerId{timers.sessions + i}; }
  TimerId relay_timer(std::uint32_t i) const { return TimerId{timers.relays + i}; }
  TimerId query_timer(std::uint32_t i) const { return TimerId{timers.queries + i}; }
  TimerId probe_timer(const Hosted& member) const {
    return TimerId{timers.probes + to_number(member.id)};
  }
  TimerId leave_timer(const Hosted& member) const {
    return TimerId{timers.leaves + to_number(member.id)};
  }
  TimerId heartbeat_timer(std::uint32_t i) const { return TimerId{timers.watches + i}; }
  TimerId suspicion_timer(Slot slot) const {
    return TimerId{timers.suspicions + static_cast<std::uint32_t>(slot)};
  }

  // Hosted by this engine: memberlist's "myself".
  bool is_self(Slot slot) const { return hosted.of(slot) != nullptr; }
  // Whose name stands under what the engine says about others on its own account.
  std::string_view speaker_name();
  // Whether any hosted member does not leave; whether all have left.
  bool any_alive_itself() const;
  bool all_left() const;
  bool alone() const { return shards == 1; }
  bool owns(NameHash hash) const { return alone() || buckets.owner(hash) == id; }
  // The shard that owns the row of a hosted member decides for it; the others only know its name.
  ShardId home(const Hosted& member) const { return buckets.owner(member.hash); }
  bool at_home(const Hosted& member) const { return owns(member.hash); }
  // A hosted member's current metadata, as its row has it.
  Bytes meta(const Hosted& member) const {
    return member.slot == no_slot ? Bytes{} : members.meta(member.slot);
  }
  // memberlist's n: everybody in its node list, ourselves, the dead and the left included.
  std::uint32_t nodes() const { return alone() ? peers.size() : std::max(1u, view->nodes()); }
  std::uint32_t serf_total() const {
    return alone() ? serf.counts().total : std::max(1u, view->serf_total());
  }
  bool anybody_else() const { return live_others > 0 || (!alone() && view->live_others() > 0); }
  // The member clock after everything that any shard has witnessed.
  LamportTime member_time();
  std::int32_t health(const Hosted& member) const {
    return at_home(member) ? member.awareness.score() : view->score(to_number(member.id));
  }
  // More arrives than this shard gets through: it must not add to the load of a busy network.
  bool is_overloaded() const { return pace.full_polls >= overload_polls; }
  static constexpr std::uint32_t overload_polls = 8;
  // Lets the other shards see this shard's numbers; the second those of its hosted members.
  void publish();
  void publish_hosted();
  // Interval between the probe ticks of two hosted members: together they make one tick each in a
  // probe interval.
  Duration probe_spacing() const;
  SequenceNumber next_sequence();
  Nonce next_nonce();

  const EngineOptions options;
  const EnvelopePolicy policy;
  const TimerRanges timers;
  const ShardId id;
  const std::uint32_t shards;
  Rng rng;
  Keystream nonces;
  const Entropy cookie_key;  // the same in all shards, see cookie.h
  BucketMap buckets;
  TimerWheel wheel;
  PauseGuard pause_guard;
  Outbox out;
  std::optional<NodeView> own_view;  // when there is only this shard
  NodeView* view;
  ShardQueues queues;
  Counters counters;
  Reporter report;

  // Bytes in and out.
  Keyring keyring;       // what the cipher works with
  KeyChange key_change;  // shard 0
  Cipher cipher;
  EnvelopeDecoder envelope_decoder;
  EnvelopeEncoder envelope_encoder;
  std::span<Bytes> parts;       // messages of the packets taken in this turn
  MutableBytes packet_scratch;  // one datagram being built
  MutableBytes user_scratch;    // one user message being prefixed with its type
  Scratch decode_scratch;

  // memberlist's part.
  MemberTable members;
  PeerList peers;
  Suspicions suspicions;
  QuorumProbes quorum_probes;
  HeartbeatTable heartbeats;
  SuccessorState following;
  Urgency urgency;
  Addresses addresses;
  UnconfirmedDeaths unconfirmed_deaths;
  FlapDamping flap_damping;
  HostFailures host_failures;
  HostedMembers hosted;
  Dissemination broadcasts;
  Gossiping gossiping;
  bool announcements_queued =
      false;  // some was queued in this turn for our kind, see node/member_announce.h
  OverloadState pace;
  AllowList admission;
  Probing probing;
  Reaping reaping;
  std::uint32_t sequence = 0;
  // Alive or suspect members that others host; of them, those of our kind (see node/live_row.h).
  std::uint32_t live_others = 0, live_starling_peers = 0;
  // Said once that there is no room for a further row or for metadata; until a row goes.
  bool rows_full_told = false, metas_full_told = false;

  // Serf's part.
  SerfMembers serf;
  RecentIntents recent_intents;
  LamportClock member_clock;
  EventBuffer events;
  EventRepair event_repair;
  EventOrder event_order;
  OrderedEvents ordered;
  // User events among members of our kind; all but event_round shard 0's.
  EventGossipState event_gossip;
  EventRound event_round;
  WantList event_wants;
  WantList member_wants;  // each shard's own, by the hashes of their names
  EventLists event_lists;
  EventTracing event_tracing;
  QueryBuffer queries;
  OpenQueries open_queries;  // shard 0, as the next
  AnswerableQueries answerable;
  Dissemination intent_queue;
  Dissemination event_queue;
  Dissemination query_queue;
  Leaving leaving;
  Waiters waiters;

  std::optional<CoordinateState> coordinates;  // shard 0; nothing where they are off
  CoordinatePayload coordinate_payload;

  // Anti-entropy by digests; nothing where SyncState::possible says no.
  std::optional<SyncState> sync;

  // Streams.
  Sessions sessions;
  Merging merging;
  LocalStateGather image;
  LivenessConnections liveness_connections;

  // The other shards.
  std::array<Request, static_cast<std::size_t>(Purpose::count)> requests{};
  StatsGathering stats;  // shard 0
  CommandFlow commands;
};

}  // namespace starling
