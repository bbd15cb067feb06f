// ShardState holds the data that the protocols of one shard share: the member table and its digest,
// the Lamport clocks, the broadcast queues, the timer wheel and the outputs.
//
// State that only one protocol uses belongs to that protocol's component (component.h). Owned by
// ShardImpl and used only on the shard's thread. Everything of variable size is allocated from the
// engine's arena.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "core/api/counters.h"
#include "core/api/options.h"
#include "core/base/arena.h"
#include "core/base/keystream.h"
#include "core/base/rng.h"
#include "core/base/wheel.h"
#include "core/serf/event_buffer.h"
#include "core/serf/intents.h"
#include "core/serf/lamport.h"
#include "core/serf/query_buffer.h"
#include "core/serf/serf_members.h"
#include "core/state/bucket_map.h"
#include "core/state/digest_state.h"
#include "core/state/gossip_limits.h"
#include "core/state/hosted.h"
#include "core/state/listener.h"
#include "core/state/node_view.h"
#include "core/state/outbox.h"
#include "core/state/overload.h"
#include "core/state/pause_guard.h"
#include "core/state/reporter.h"
#include "core/state/sequence.h"
#include "core/state/shard_queues.h"
#include "core/state/shard_requests.h"
#include "core/state/urgent_queue.h"
#include "core/state/walks.h"
#include "core/state/workspace.h"
#include "core/swim/admission.h"
#include "core/swim/dissemination.h"
#include "core/swim/member_table.h"
#include "core/swim/peer_list.h"
#include "core/swim/suspicion.h"
#include "core/swim/versions.h"
#include "wire/envelope.h"

namespace starling {

// The timer of shard_requests.h. All later ids belong to the components.
inline constexpr TimerId requests_timer{0};
inline constexpr std::uint32_t first_component_timer = 1;

// Limit on the commands that wait for a broadcast to be sent.
inline constexpr std::uint32_t broadcast_waiters_max = 64;

// The position of a shard within its node. The default describes a node with a single shard.
struct ShardPlacement {
  ShardId id{};
  std::uint32_t shards = 1;
  NodeView* view = nullptr;  // shared by all shards; if nullptr, the shard creates its own
  ShardQueues queues;
  Workspace* workspace = nullptr;  // if nullptr, the shard creates its own
};

// Returns the hash key of the KnownAlives table. All shards of a node get the same key.
HashKey known_alives_key(const EngineOptions& given);
// Return the secret keys of a shard's hash tables, and of the coordinate cache.
HashKey table_hash_key(const EngineOptions& given, ShardId id);
HashKey coordinate_hash_key(const EngineOptions& given);

// The state of freshness.h.
struct Freshness {
  EnvelopeFilter kinds;  // accepts any time
  SubkeyId subkey{};     // has the cluster time of this poll
  bool reseed = false;   // the next nonce needs fresh entropy
  std::uint32_t requests_left = 0;
  Instant requests_renewed_at{};
  std::optional<Endpoint> peer_to_ask = {};  // for its time, at the end of the next poll; shard 0
  std::optional<EnvelopeTime> grouped = {};  // the time for which `subkey` has its random group
};

struct ShardState {
  // The wheel gets `component_timers` ids from first_component_timer on.
  ShardState(Arena& arena, const EngineOptions& options, Instant start, EventWriter events,
             ShardPlacement placement = {}, std::uint32_t component_timers = 0);

  // Returns the number of bytes that one ShardState allocates from its arena.
  static std::size_t footprint(const EngineOptions& options, std::uint32_t component_timers = 0);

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
  // Returns true if hosted members are so many that a sample of members would miss the nodes.
  bool is_mostly_hosted() const {
    constexpr std::uint32_t few = 64;
    return live_others - live_nodes + hosted.present() > std::max(few, live_nodes);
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
  // Resumes a walk at once if the budget has interrupted `slice`, and otherwise at `paced`.
  void resume_walk(TimerId timer, Slice& slice, Instant paced) {
    slice.interrupted() ? walks.resume(timer) : wheel.arm(timer, paced);
  }

  const EngineOptions options;
  EnvelopePolicy policy;                     // only commands::SetLabel changes it
  Instant cell_entered_at = Instant::min();  // the last such change
  const ShardId id;
  const std::uint32_t shards;
  const Instant created;
  Rng rng;
  Keystream nonces;
  const Entropy cookie_key;  // identical in all shards; see cookie.h
  BucketMap buckets;
  TimerWheel wheel;
  Walks walks;
  PauseGuard pause_guard;
  Outbox out;
  std::optional<NodeView> own_view;  // used only if the node has a single shard
  NodeView* view;
  ShardQueues queues;
  JoinEvidence join_evidence;
  bool pulling = false;  // this shard is pulling a peer's member table
  UnknownProber unknown_prober;
  Counters counters;
  Reporter report;
  ShardListener* listener = nullptr;            // must be set before the first member is added
  LogListener* log_listener = nullptr;          // nullptr if the node has no sender logs
  PayloadListener* payload_listener = nullptr;  // must be set before the first stream

  // Packet encoding and decoding.
  Cipher cipher;
  Freshness freshness;
  std::unique_ptr<Workspace> own_workspace;
  Workspace& workspace;  // provides the next five members
  EnvelopeDecoder& envelope_decoder;
  EnvelopeEncoder& envelope_encoder;
  std::span<Bytes> parts;       // messages of the packets received in this poll
  MutableBytes packet_scratch;  // buffer for the datagram being built
  MutableBytes user_scratch;    // buffer for prefixing one user message with its type byte
  Scratch decode_scratch;

  // memberlist layer.
  MemberTable members;
  PeerList peers;
  std::span<std::uint64_t> live_starling_bits;  // one bit per slot; see starling_peers.h
  std::span<std::uint64_t> live_kv_bits, live_ordering_bits;  // those with each service
  std::span<std::uint64_t> live_node_bits;  // all live peers except is_hosted_member()
  Suspicions suspicions;
  Urgency urgency;
  HostedMembers hosted;
  Dissemination broadcasts;
  GossipLimits gossip_limits;
  std::uint32_t dead_gossip_targets = 0;  // dead members that still receive gossip
  // An IHAVE for starling peers was queued in this poll; see state/member_announce.h.
  bool announcements_queued = false;
  OverloadState overload;
  AllowList admission;
  std::uint32_t sequence = 0;
  // Alive or suspect members that other nodes host, the starling peers among them, and those
  // that receive sender logs. Maintained by state/live_row.h.
  std::uint32_t live_others = 0, live_starling_peers = 0, live_log_peers = 0, live_nodes = 0;
  std::uint32_t live_kv_peers = 0, live_ordering_peers = 0;  // starling peers with each service
  std::uint64_t slowest_reporter = 0;  // for Stats; maintained by the sender logs
  std::uint32_t paths_degraded = 0;    // for Stats; maintained by the failure detector

  // Serf layer.
  SerfMembers serf;
  RecentIntents recent_intents;
  LamportClock member_clock;
  EventBuffer events;
  QueryBuffer queries;
  Dissemination intent_queue;  // with ClusterProtocol::memberlist, the application's broadcasts
  Dissemination event_queue;
  Dissemination query_queue;

  // Empty unless DigestState::possible(). A node without digests uses no starling extension.
  std::optional<DigestState> digests;

  // Coordination with the other shards.
  std::array<Request, static_cast<std::size_t>(Purpose::count)> requests{};
  CommandFlow commands;
};

}  // namespace starling
