// The memory of a shard: every piece of the protocol, side by side, with nothing happening yet.
//
// The work is done by free functions, one file for each kind of turn or message (gossip_turn,
// probe_ticks, apply_alive, ...), which take the Node they work on. That keeps the pieces below
// ignorant of each other and this struct the only place where they meet. Owned by a Shard, used on
// its lane; everything of variable size comes from the engine's memory.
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
#include "core/node/bucket_map.h"
#include "core/node/hearing.h"
#include "core/node/hosted.h"
#include "core/node/juries.h"
#include "core/node/mail.h"
#include "core/node/node_view.h"
#include "core/node/outbox.h"
#include "core/node/parts.h"
#include "core/node/reporter.h"
#include "core/node/sessions.h"
#include "core/node/sync_state.h"
#include "core/node/tethers.h"
#include "core/node/waiters.h"
#include "core/serf/answerable_queries.h"
#include "core/serf/coordinate_cache.h"
#include "core/serf/event_buffer.h"
#include "core/serf/intents.h"
#include "core/serf/lamport.h"
#include "core/serf/members.h"
#include "core/serf/open_queries.h"
#include "core/serf/query_buffer.h"
#include "core/serf/wanted_events.h"
#include "core/swim/addresses.h"
#include "core/swim/admission.h"
#include "core/swim/dissemination.h"
#include "core/swim/member_table.h"
#include "core/swim/peer_list.h"
#include "core/swim/suspicion.h"
#include "core/swim/watch_list.h"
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
  requests,          // what the other lanes have not answered is asked for again
  leave_more,        // the next of the many hosted members that leave
  digest_rekey,      // the digest goes on taking rows in under its new key
  event_repair,      // user events that were missed are asked for
  event_order,       // user events no longer wait for older ones
  rumours,           // the next round of events
  wanted_events,     // nobody has answered a question for them
  wanted_members,    // nor one about these
  uncertain_events,  // nobody has sent what a push/pull brought
  event_trace,       // members are asked, or asked again, for their part in a trace
  cells,             // the digest's cells are being made, or an exchange waits for them
  followers,         // who follows us is looked up again
  urgent,            // the next round of urgent news
  urgent_more,       // some of those who follow us are still to be told
  comeback,          // others are asked whether they reach us
  fallen,            // the table is searched for those who live where somebody has failed
  tethers,           // one is dialled, or has been for too long
  refusals,          // a member whose machine refuses streams is asked again
  count,
};

struct TimerRanges {
  std::uint32_t waiters, prunes, juries, sessions, relays, queries, probes, leaves, watches,
      suspicions, end;
  explicit TimerRanges(const CapacityOptions& capacity)
      : waiters(static_cast<std::uint32_t>(FixedTimer::count)),
        prunes(waiters + Waiters::waiters_max),
        juries(prunes + Reaping::prunes_max),
        sessions(juries + Juries::juries_max),
        relays(sessions + capacity.streams_max),
        queries(relays + capacity.relays_max),
        probes(queries + capacity.open_queries_max),
        leaves(probes + capacity.hosted_max),
        watches(leaves + capacity.hosted_max),
        suspicions(watches + capacity.watched_max),
        end(suspicions + capacity.members_max) {}
};
constexpr TimerId timer(FixedTimer fixed) {
  return TimerId{static_cast<std::uint32_t>(fixed)};
}

// The network coordinate of the node, and those of others; see coordinates.h.
struct CoordinateState {
  CoordinateState(Arena& arena, const EngineOptions& options, PlaceKey places)
      : client(options.seed ^ 0x636f'6f72'6469'6e61),
        cache(arena, options.coordinates_max(), places) {}

  CoordinateClient client;
  CoordinateCache cache;
};
// Our coordinate as acks carry it.
struct CoordinatePayload {
  std::array<std::byte, 160> room;
  std::size_t bytes = 0;  // 0: coordinates are off
};

// Where a lane stands among the lanes of its node. By itself: the only one.
struct LanePlace {
  ShardId id{};
  std::uint32_t lanes = 1;
  NodeView* view = nullptr;  // shared by all lanes; nullptr: the lane makes its own
  Mailbox mail;
};

// Where the fingerprints of known alives go: the same for all lanes.
PlaceKey key_of_known(const EngineOptions& given);

struct Node {
  Node(Arena& arena, const EngineOptions& options, Instant start, EventWriter events,
       LanePlace place = {});

  // Memory that one lane's Node takes from its arena.
  static std::size_t footprint(const EngineOptions& options);

  TimerId waiter_timer(std::uint32_t i) const { return TimerId{timers.waiters + i}; }
  TimerId prune_timer(std::uint32_t i) const { return TimerId{timers.prunes + i}; }
  TimerId jury_timer(std::uint32_t i) const { return TimerId{timers.juries + i}; }
  TimerId session_timer(std::uint32_t i) const { return TimerId{timers.sessions + i}; }
  TimerId relay_timer(std::uint32_t i) const { return TimerId{timers.relays + i}; }
  TimerId query_timer(std::uint32_t i) const { return TimerId{timers.queries + i}; }
  TimerId probe_timer(const Hosted& member) const {
    return TimerId{timers.probes + to_number(member.id)};
  }
  TimerId leave_timer(const Hosted& member) const {
    return TimerId{timers.leaves + to_number(member.id)};
  }
  TimerId watch_timer(std::uint32_t i) const { return TimerId{timers.watches + i}; }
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
  bool alone() const { return lanes == 1; }
  bool owns(NameHash hash) const { return alone() || buckets.owner(hash) == id; }
  // The lane that owns the row of a hosted member decides for it; the others only know its name.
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
  // The member clock after everything that any lane has witnessed.
  LamportTime member_time();
  std::int32_t health(const Hosted& member) const {
    return at_home(member) ? member.awareness.score() : view->score(to_number(member.id));
  }
  // More arrives than this lane gets through: it must not add to the load of a busy network.
  bool overrun() const { return pace.full_turns >= overrun_turns; }
  static constexpr std::uint32_t overrun_turns = 8;
  // Lets the other lanes see this lane's numbers; the second those of its hosted members.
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
  const std::uint32_t lanes;
  Rng rng;
  Keystream nonces;
  const Entropy cookie_key;  // the same in all lanes, see cookie.h
  BucketMap buckets;
  TimerWheel wheel;
  Hearing hearing;
  Outbox out;
  std::optional<NodeView> own_view;  // when there is only this lane
  NodeView* view;
  Mailbox mail;
  Counters counters;
  Reporter report;

  // Bytes in and out.
  Keyring keyring;       // what the cipher works with
  KeyChange key_change;  // front lane
  Cipher cipher;
  Peeler peeler;
  Wrapper wrapper;
  std::span<Bytes> parts;       // messages of the packets taken in this turn
  MutableBytes packet_scratch;  // one datagram being built
  MutableBytes user_scratch;    // one user message being prefixed with its type
  Scratch decode_scratch;

  // memberlist's part.
  MemberTable members;
  PeerList peers;
  Suspicions suspicions;
  Juries juries;
  WatchList watched;
  Following following;
  Urgency urgency;
  Addresses addresses;
  QuietDeaths quiet_deaths;
  Comeback comeback;
  Fallen fallen;
  HostedMembers hosted;
  Dissemination broadcasts;
  Gossiping gossiping;
  bool news_by_id = false;  // some was queued in this turn for our kind, see node/member_ids.h
  Pace pace;
  AllowList admission;
  Probing probing;
  Reaping reaping;
  std::uint32_t sequence = 0;
  // Alive or suspect members that others host; of them, those of our kind (see node/live_row.h).
  std::uint32_t live_others = 0, live_kin = 0;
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
  // User events among members of our kind; all but rumour_round the front lane's.
  Talking talking;
  RumourRound rumour_round;
  WantedEvents wanted_events;
  WantedEvents wanted_members;  // each lane's own, by the hashes of their names
  EventLists event_lists;
  EventTracing event_tracing;
  QueryBuffer queries;
  OpenQueries open_queries;  // front lane, as the next
  AnswerableQueries answerable;
  Dissemination intent_queue;
  Dissemination event_queue;
  Dissemination query_queue;
  Leaving leaving;
  Waiters waiters;

  std::optional<CoordinateState> coordinates;  // front lane; nothing where they are off
  CoordinatePayload coordinate_payload;

  // Anti-entropy by digests; nothing where SyncState::possible says no.
  std::optional<SyncState> sync;

  // Streams.
  Sessions sessions;
  Merging merging;
  ImageGathering image;
  Tethers tethers;

  // The other lanes.
  std::array<Request, static_cast<std::size_t>(Purpose::count)> requests{};
  StatsGathering stats;  // front lane
  CommandFlow commands;
};

}  // namespace starling
