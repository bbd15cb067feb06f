// ShardState holds all protocol state of one shard. It contains almost no logic.
//
// Free functions do the work, with one file per timer or message type (gossip_tick, probe_ticks,
// apply_alive, ...). Each takes the ShardState it operates on, so the components below do not
// depend on each other and meet only in this struct. Owned by ShardImpl and used only on the
// shard's thread. Everything of variable size is allocated from the engine's arena.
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
#include "core/node/listener.h"
#include "core/node/node_view.h"
#include "core/node/outbox.h"
#include "core/node/parts.h"
#include "core/node/pause_guard.h"
#include "core/node/reporter.h"
#include "core/node/sequence.h"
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
#include "core/swim/admission.h"
#include "core/swim/dissemination.h"
#include "core/swim/member_table.h"
#include "core/swim/peer_list.h"
#include "core/swim/suspicion.h"
#include "wire/envelope.h"

namespace starling {

// Timer ids in the wheel: first these fixed timers, then one range per kind (TimerRanges).
enum class FixedTimer : std::uint32_t {
  gossip,
  push_pull,
  sync,
  sync_request,
  reap,
  reconnect,
  queue_check,
  gossip_surplus,
  requests,            // resends requests that other shards have not responded to
  leave_more,          // starts the leave of the next batch of hosted members
  digest_rekey,        // adds the next batch of rows to the digest under its new key
  event_repair,        // requests missed user events
  event_order,         // delivers user events that are held back behind a gap
  event_gossip,        // starts the next round of event gossip
  event_wants,         // an IWANT request for user events has timed out
  member_wants,        // an IWANT request for member updates has timed out
  provisional_events,  // stops waiting for the parts of events from a push/pull
  event_trace,         // sends or resends trace requests
  coded_symbols,       // builds the digest's coded symbols, or resumes an exchange that needs them
  count,
};

struct TimerRanges {
  // The ids from `components` on belong to the protocol components, such as the failure detector.
  std::uint32_t waiters, prunes, sessions, queries, leaves, components;
  explicit TimerRanges(const CapacityOptions& capacity)
      : waiters(static_cast<std::uint32_t>(FixedTimer::count)),
        prunes(waiters + Waiters::waiters_max),
        sessions(prunes + Reaping::prunes_max),
        queries(sessions + capacity.streams_max),
        leaves(queries + capacity.open_queries_max),
        components(leaves + capacity.hosted_max) {}
};
constexpr TimerId timer(FixedTimer fixed) {
  return TimerId{static_cast<std::uint32_t>(fixed)};
}

// The network coordinate of this node and the cached coordinates of peers; see coordinate_update.h.
struct CoordinateState {
  CoordinateState(Arena& arena, const EngineOptions& options, HashKey hash_key)
      : client(options.seed ^ 0x636f'6f72'6469'6e61),
        cache(arena, options.coordinates_max(), hash_key) {}

  CoordinateClient client;
  CoordinateCache cache;
};
// This node's coordinate, encoded as an ack payload.
struct CoordinatePayload {
  std::array<std::byte, 160> buffer;
  std::size_t bytes = 0;  // 0 if coordinates are disabled
};

// The position of a shard within its node. The default describes a node with a single shard.
struct ShardPlacement {
  ShardId id{};
  std::uint32_t shards = 1;
  NodeView* view = nullptr;  // shared by all shards; if nullptr, the shard creates its own
  ShardQueues queues;
};

// Returns the hash key of the KnownAlives table. All shards of a node get the same key.
HashKey known_alives_key(const EngineOptions& given);

struct ShardState {
  // The wheel gets `component_timers` ids beyond those of TimerRanges.
  ShardState(Arena& arena, const EngineOptions& options, Instant start, EventWriter events,
             ShardPlacement placement = {}, std::uint32_t component_timers = 0);

  // Returns the number of bytes that one ShardState allocates from its arena.
  static std::size_t footprint(const EngineOptions& options, std::uint32_t component_timers = 0);

  TimerId waiter_timer(std::uint32_t i) const { return TimerId{timers.waiters + i}; }
  TimerId prune_timer(std::uint32_t i) const { return TimerId{timers.prunes + i}; }
  TimerId session_timer(std::uint32_t i) const { return TimerId{timers.sessions + i}; }
  TimerId query_timer(std::uint32_t i) const { return TimerId{timers.queries + i}; }
  TimerId leave_timer(const Hosted& member) const {
    return TimerId{timers.leaves + to_number(member.id)};
  }

  // Whether this node hosts the member. Corresponds to memberlist's local node.
  bool is_self(Slot slot) const { return hosted.of(slot) != nullptr; }
  // The member name to use as the sender of suspect and dead messages that this node originates.
  std::string_view representative_name();
  // Whether any hosted member has not started to leave.
  bool any_hosted_staying() const;
  // Whether all hosted members have left.
  bool all_left() const;
  bool alone() const { return shards == 1; }
  bool owns(NameHash hash) const { return alone() || buckets.owner(hash) == id; }
  // The home shard of a hosted member owns its row and acts for it. Other shards have no row for
  // the member, only an entry in `hosted`.
  ShardId home(const Hosted& member) const { return buckets.owner(member.hash); }
  bool at_home(const Hosted& member) const { return owns(member.hash); }
  // Returns the current metadata in a hosted member's row.
  Bytes meta(const Hosted& member) const {
    return member.slot == no_slot ? Bytes{} : members.meta(member.slot);
  }
  // memberlist's n: the size of the node list, including hosted, dead and left members.
  std::uint32_t nodes() const { return alone() ? peers.size() : std::max(1u, view->nodes()); }
  std::uint32_t serf_total() const {
    return alone() ? serf.counts().total : std::max(1u, view->serf_total());
  }
  bool has_live_peers() const { return live_others > 0 || (!alone() && view->live_others() > 0); }
  // The numbers of live peers, over all shards, that receive sender logs and that do not.
  std::uint32_t log_peers() const { return alone() ? live_log_peers : view->live_log_peers(); }
  std::uint32_t peers_without_logs() const {
    return alone() ? live_others - live_log_peers : view->live_peers_without_logs();
  }
  // Returns the member clock, advanced to the latest time that any shard has witnessed.
  LamportTime member_time();
  std::int32_t health(const Hosted& member) const {
    return at_home(member) ? member.awareness.score() : view->score(to_number(member.id));
  }
  // Whether packets arrive faster than this shard processes them. An overloaded shard must not add
  // load to the network.
  bool is_overloaded() const { return overload.full_polls >= overload_polls; }
  static constexpr std::uint32_t overload_polls = 8;
  // Publishes this shard's counts to the other shards through NodeView.
  void publish();
  // Publishes only the counts of hosted members.
  void publish_hosted();
  // Returns the interval between the probe ticks of consecutive hosted members, chosen so that each
  // member ticks once per probe interval.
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
  const Entropy cookie_key;  // identical in all shards; see cookie.h
  BucketMap buckets;
  TimerWheel wheel;
  PauseGuard pause_guard;
  Outbox out;
  std::optional<NodeView> own_view;  // used only if the node has a single shard
  NodeView* view;
  ShardQueues queues;
  Counters counters;
  Reporter report;
  ShardListener* listener = nullptr;    // must be set before the first member is added
  LogListener* log_listener = nullptr;  // nullptr if the node has no sender logs

  // Packet encoding and decoding.
  Keyring keyring;       // the keys that `cipher` uses
  KeyChange key_change;  // shard 0 only
  Cipher cipher;
  EnvelopeDecoder envelope_decoder;
  EnvelopeEncoder envelope_encoder;
  std::span<Bytes> parts;       // messages of the packets received in this poll
  MutableBytes packet_scratch;  // buffer for the datagram being built
  MutableBytes user_scratch;    // buffer for prefixing one user message with its type byte
  Scratch decode_scratch;

  // memberlist layer.
  MemberTable members;
  PeerList peers;
  Suspicions suspicions;
  Urgency urgency;
  HostedMembers hosted;
  Dissemination broadcasts;
  Gossiping gossiping;
  // An IHAVE for starling peers was queued in this poll; see node/member_announce.h.
  bool announcements_queued = false;
  OverloadState overload;
  AllowList admission;
  Reaping reaping;
  std::uint32_t sequence = 0;
  // Alive or suspect members that other nodes host, the starling peers among them, and those
  // that receive sender logs. Maintained by node/live_row.h.
  std::uint32_t live_others = 0, live_starling_peers = 0, live_log_peers = 0;
  std::uint64_t slowest_reporter = 0;  // for Stats; maintained by the sender logs
  std::uint32_t paths_degraded = 0;    // for Stats; maintained by the failure detector
  // Set after "table full" or "no space for metadata" was reported. Cleared when a row is freed.
  bool table_full_reported = false, metadata_full_reported = false;

  // Serf layer.
  SerfMembers serf;
  RecentIntents recent_intents;
  LamportClock member_clock;
  EventBuffer events;
  LamportTime events_joined_at{};  // the cluster's event clock at this node's first join
  EventRepair event_repair;
  EventOrder event_order;
  Instant provisional_since{};  // since when events from a push/pull have waited for their parts
  // Event gossip among starling peers. Except for event_round, only shard 0 uses the event fields.
  EventGossipState event_gossip;
  EventRound event_round;
  WantList event_wants;
  WantList member_wants;  // per shard, keyed by name hash
  EventLists event_lists;
  EventTracing event_tracing;
  QueryBuffer queries;
  OpenQueries open_queries;      // shard 0 only
  AnswerableQueries answerable;  // shard 0 only
  Dissemination intent_queue;
  Dissemination event_queue;
  Dissemination query_queue;
  Leaving leaving;
  Waiters waiters;

  std::optional<CoordinateState> coordinates;  // shard 0 only; empty if coordinates are disabled
  CoordinatePayload coordinate_payload;

  // Digest-based anti-entropy. Empty unless SyncState::possible().
  std::optional<SyncState> sync;

  // Streams.
  Sessions sessions;
  Merging merging;
  LocalStateGather local_state_gather;

  // Coordination with the other shards.
  std::array<Request, static_cast<std::size_t>(Purpose::count)> requests{};
  StatsGathering stats;  // shard 0 only
  CommandFlow commands;
};

}  // namespace starling
