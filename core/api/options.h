// The engine's configuration, with the defaults of memberlist and Serf.
//
// See protocol/memberlist section 8 and protocol/serf section 8. The options are a plain value.
// Each shard keeps its own copy, so changes after Engine::create() have no effect. validate()
// checks the bounds.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/environment.h"
#include "core/api/log_place.h"
#include "core/base/keystream.h"
#include "core/base/time.h"
#include "core/swim/detect_time.h"
#include "wire/envelope.h"
#include "wire/log_event.h"
#include "wire/push_pull.h"

namespace starling {

// Maximum number of shards per node. Sets of shards are stored as 32-bit masks.
inline constexpr std::uint32_t shards_max = 32;

// memberlist's timing presets; see SwimOptions::of().
enum class Profile : std::uint8_t { lan, wan, local };

// Parses "lan", "wan" or "local". Returns nullopt for any other text.
std::optional<Profile> profile_from(std::string_view text);

// SWIM and Lifeguard parameters. An interval of zero disables its task.
struct SwimOptions {
  Duration probe_interval = std::chrono::seconds(1);        // between probes of each hosted member
  Duration probe_timeout = std::chrono::milliseconds(500);  // wait for a direct ack
  unsigned indirect_checks = 3;                             // relays per indirect probe, at most 14
  bool stream_pings = true;               // send a TCP fallback ping along with indirect probes
  unsigned awareness_max_multiplier = 8;  // poor local health stretches probes up to this factor
  // End each suspicion with a quorum probe (core/detector/quorum_probe.h). If false, the timeout
  // alone declares a member dead, as in memberlist.
  bool confirm_suspicions = true;

  // A suspicion lasts at least suspicion_mult (1 to 10) * max(1, log10(members)) probe intervals.
  // Without confirmations it lasts suspicion_max_timeout_mult times as long.
  unsigned suspicion_mult = 4;
  unsigned suspicion_max_timeout_mult = 6;

  Duration gossip_interval = std::chrono::milliseconds(200);  // between gossip rounds
  unsigned gossip_nodes = 3;                                  // peers per round, at most 14
  // Bandwidth limit for extra gossip; at most 10^9. Extra gossip is sent only while more updates
  // are queued than the regular packets of one tick can hold (gossip/gossip.h). For example, in a
  // cluster of a million members, 1,000 updates per second of 100 bytes need 3 MB/s (28
  // transmissions each). If the limit is zero, or below the rate of the regular packets, each tick
  // sends a fixed number of packets, as in memberlist.
  std::uint64_t gossip_bytes_per_second_max = 4'000'000;
  // Each update is transmitted retransmit_mult * ceil(log10(members + 1)) times.
  unsigned retransmit_mult = 4;
  // How long a dead member still receives gossip, so that it can refute.
  Duration gossip_to_the_dead_time = std::chrono::seconds(30);
  // Datagram size without the checksum and the length of a ping, which add 7 bytes as in
  // memberlist. The default gives 1,232 bytes, which fit the minimum MTU of IPv6 (RFC 8200 section
  // 5). Sender logs require that it differs by at most 256 between starling peers.
  std::size_t udp_buffer_bytes = 1225;  // 512 to 60000
  // The messages of Serf and memberlist cannot be split. For one that does not fit in a datagram,
  // the engine exceeds udp_buffer_bytes by up to this much. The default reaches Serf's 1,400 bytes.
  std::uint8_t udp_excess_bytes = 175;
  std::size_t udp_bytes_max() const { return udp_buffer_bytes + udp_excess_bytes; }

  // Time between anti-entropy exchanges. The engine scales it up in large clusters.
  Duration push_pull_interval = std::chrono::seconds(30);
  // Compare member tables with starling peers by digest; see core/sync/digest_sync.h. This adds
  // a msgpack key to pings and acks, which Serf peers ignore.
  bool digests = true;
  Duration stream_timeout = std::chrono::seconds(10);  // per TCP exchange; must be positive
  // Use TCP streams. Disable this where the packet path has no TCP stack. The node then joins over
  // UDP through a starling peer, which requires `digests`. Digests do not carry left and failed
  // members; the node learns of those by gossip.
  bool streams = true;

  // Detection time applied to members that do not set their own (core/detector/heartbeat.h).
  DetectTime detect_others;
  // Without detect_others, this applies to the starling nodes that have no `detect` tag. It omits
  // Serf members and hosted members.
  DetectTime detect_default;
  // Tags as "key=value". This node uses only SWIM probes for a member that has any of these tags,
  // even if the member sets its own detection time or shares the address of a failed member.
  std::vector<std::string> detect_exempt;

  // Time after which a dead member's name may be claimed from another address. Zero disables this.
  Duration dead_node_reclaim_time = Duration::zero();
  // Networks in CIDR notation from which members are admitted. Empty admits all.
  std::vector<std::string> cidrs_allowed;

  // Returns memberlist's defaults for `profile`.
  static SwimOptions of(Profile profile);
};

// Parameters of the Serf layer.
struct SerfOptions {
  // Maximum wait for a broadcast to be sent during a leave, forced leave or tag change.
  Duration broadcast_timeout = std::chrono::seconds(5);
  // Wait at the end of a leave, so that its broadcasts can spread.
  Duration leave_propagate_delay = std::chrono::seconds(1);
  // Time between scans for failed and left members that have expired.
  Duration reap_interval = std::chrono::seconds(15);
  // How long a join or leave intent for an unknown member is kept.
  Duration recent_intent_timeout = std::chrono::minutes(5);
  // Time between attempts to reconnect to a failed member.
  Duration reconnect_interval = std::chrono::seconds(30);
  Duration reconnect_timeout = std::chrono::hours(24);  // until a failed member is reaped
  Duration tombstone_timeout = std::chrono::hours(24);  // until a left member is reaped
  // a member that rejoins within this time of failing has flapped
  Duration flap_timeout = std::chrono::seconds(60);
  // Time between checks of the broadcast queues against the next two limits.
  Duration queue_check_interval = std::chrono::seconds(30);
  std::size_t queue_depth_warning = 128;  // messages at which a queue_warning trace is reported
  std::size_t queue_depth_max = 4096;     // messages above which a queue is pruned
  std::size_t event_slots = 512;          // Lamport times remembered to deduplicate user events
  std::size_t query_slots = 512;          // recent Lamport times that gossiped queries may have
  // The default query timeout is gossip_interval * query_timeout_mult * ceil(log10(members + 1)).
  unsigned query_timeout_mult = 16;
  std::size_t user_event_bytes_max = 512;  // encoded size of a gossiped event; at most 9216
  // Events with a stop rule that this node sends per second, after a burst; at least 1.
  std::uint32_t gossiped_events_per_second_max = 250;
  // Encoded sizes of a query and of a response, including the type byte; each at most 32768.
  std::size_t query_bytes_max = 1024;
  std::size_t query_response_bytes_max = 1024;

  // Maintain Vivaldi network coordinates, which estimate RTTs (core/coordinates/coordinates.h).
  bool coordinates = true;

  // Lamport clocks, and the lowest event and query times to accept, restored from an earlier run
  // (protocol/serf section 3).
  LamportTime member_clock{}, event_clock{}, query_clock{};
  LamportTime event_minimum{}, query_minimum{};
  // A commands::Join with ignore_old will follow, so deliver no old event of a peer that connects
  // first.
  bool ignore_old_events = false;
};

// Parameters of the sender logs, which carry user events between starling peers.
struct EventOptions {
  // Maximum size of a sent event's name, payload and stamp; at most event_bytes_upper.
  std::size_t event_bytes_max = event_bytes_upper;
  // Limit on the bytes that this node appends to its log; at most 10^9. Events wait for it. 0 means
  // no limit.
  std::uint64_t bytes_per_second_max = 0;
  // Set to resume an earlier run: its Engine::joined_at(). The engine continues each log in
  // `places`, and delivers the events of other logs from that time on. All count time as if this
  // engine started at Instant{}, so the times are negative.
  std::optional<Instant> joined_at = {};
  Downtime downtime = {};
  std::vector<LogPlace> places = {};
  bool places_dropped = false;  // see EngineOptions::places_max()
  // An earlier run cannot be resumed, so the engine first delivers a gap of Gap::any_sender.
  bool downtime_lost = false;

  // The earlier run has received these logs up to here, so their events are due even if no peer
  // knows them any more.
  std::vector<LogPlace> heads = {};
};

// The protocol of the cluster.
enum class ClusterProtocol : std::uint8_t {
  serf,  // Serf on memberlist, with starling's extensions between starling peers
  // memberlist alone; the application takes the place of memberlist's delegate. Requires
  // SwimOptions::streams, and overrides the options listed at effective_options().
  memberlist,
};

// A remote member that is subject to admission. The views are valid only during the callback.
struct Applicant {
  std::string_view name;
  Endpoint endpoint;
  Bytes meta;
};

// Parameters of ClusterProtocol::memberlist. They have no effect with another protocol.
struct MemberlistOptions {
  // The versions of the application's protocol; min <= current <= max.
  std::uint8_t delegate_min = 0, delegate_max = 0, delegate_current = 0;
  // Size of the application's push/pull state, sent or received; at most application_bytes_upper.
  std::size_t state_bytes_max = 1u << 20;
  std::uint32_t broadcasts_max = 1'024;  // queued broadcasts; 1 to 16384
  // Returns whether to accept an alive message or push/pull entry. If it refuses all live remote
  // members of a push/pull, the peer's state is discarded and a commands::Join fails with
  // not_admitted. Runs on any shard's thread, possibly several times per member, and must not block
  // or call the engine. nullptr admits all.
  bool (*admit)(void* context, const Applicant& applicant) = nullptr;
  void* admit_context = nullptr;
};

// Upper bound on a reliable message and on the application's push/pull state.
inline constexpr std::size_t application_bytes_upper = 16u << 20;

// Parameters of application messages (commands::SendMessage).
struct MessageOptions {
  // Size of a payload, sent or received; at most application_bytes_upper. With 0, the node neither
  // sends nor accepts messages; ClusterProtocol::memberlist requires more. With encryption, the
  // receiver's stream_frame_bytes_max must exceed the payload by 2 KiB.
  std::size_t bytes_max = 0;
  // Storage for reliable messages and states that the application has not yet
  // read. Must hold the largest of them. 0 selects four times that size.
  std::size_t inbox_bytes = 0;
  // While the flag is true, the node rejects messages as if its inbox were full. Any thread may set
  // it. May be null; otherwise it must outlive the engine.
  const std::atomic<bool>* paused = nullptr;
};

// The optional services that this node's application runs. Peers do not choose a node as the random
// recipient of a commands::DirectMessage for a service that it lacks.
struct ServiceOptions {
  bool kv = true;
  bool ordering = true;
};

// Hard limits that determine the engine's memory footprint. The engine rejects and counts anything
// beyond a limit.
struct CapacityOptions {
  std::uint32_t members_max = 16'384;  // rows, including failed and left members; 1 to 2^24
  std::uint32_t hosted_max = 64;       // hosted members, including the first; 1 to 2^20
  std::uint32_t streams_max = 64;      // concurrent sessions in both directions; 4 to 4096
  // Maximum incoming streams from one source address (core/base/source.h) whose request has not
  // fully arrived. A burst may exceed this briefly. 0 selects three quarters of streams_max.
  std::uint32_t streams_per_source_max = 0;
  std::uint32_t relays_max = 1'024;  // concurrent indirect probes served for peers
  // Network coordinates cached for the most recently probed peers. Each takes 160 bytes, more than
  // a member's row. 0 selects members_max, up to 16384.
  std::uint32_t coordinates_max = 0;
  // Maximum members to which one shard sends heartbeats; see core/detector/successors.h. If all
  // members are starling peers, a node sends heartbeats to only three.
  std::uint32_t heartbeat_targets_max = 4'096;
  static constexpr std::uint32_t heartbeat_targets_upper = 1u << 20;
  std::uint32_t open_queries_max = 256;          // queries started here that have not expired
  std::uint32_t answerable_queries_max = 1'024;  // received queries that have not expired
  std::size_t name_bytes_max = 255;              // length of a member name, at most 1024
  std::size_t member_slab_bytes = 0;          // names and metadata; 0 derives it, see slab_bytes()
  std::size_t event_slab_bytes = 4u << 20;    // storage for recent user events
  std::size_t queue_slab_bytes = 16u << 20;   // storage for queued broadcasts
  std::size_t event_ring_bytes = 8u << 20;    // from each shard to the application
  std::size_t command_ring_bytes = 1u << 20;  // each of two, from the application to shard 0
  // Packets of sender logs that each shard retains for repair and for a slow application; 256 KiB
  // to 1 GiB. The oldest are overwritten first.
  std::size_t log_store_bytes = 64u << 20;
  std::size_t log_ring_bytes =
      1u << 20;  // events of sender logs, from each shard to the application
  // Sender logs that each shard tracks; 16 to 2^20. The least recently active one is evicted.
  std::uint32_t logs_max = 16'384;
  std::size_t shard_queue_bytes = 1u << 20;          // per ordered pair of shards; at least 64 KiB
  std::size_t stream_compress_bytes_max = 1u << 20;  // larger states are sent uncompressed
  std::size_t stream_frame_bytes_max = 20u << 20;    // one encrypted frame; memberlist's own limit
  // The pool for the input and output of all streams; at least 1 MiB with SwimOptions::streams. A
  // frame is authenticated only when complete, so even a sender without a key can fill it. The
  // idlest or slowest incomplete request is then evicted.
  std::size_t stream_buffer_bytes = 64u << 20;
  // Returns the part of stream_buffer_bytes that outgoing messages may take.
  std::size_t stream_output_bytes_max() const { return stream_buffer_bytes / 4 * 3; }

  // Makes slab_bytes() large enough for any history of names up to 255 bytes and metadata up to 512
  // bytes, with up to 12 million rows per shard. Set it where untouched memory is free.
  bool reserve_largest_rows = false;

  // Returns the effective value of streams_per_source_max.
  std::uint32_t source_streams() const {
    return streams_per_source_max != 0 ? streams_per_source_max : streams_max - streams_max / 4;
  }

  // Returns how many query acks and responses are tracked for deduplication: enough for two queries
  // that every member acks and responds to.
  std::uint32_t answers_max() const { return members_max * 4; }

  // Returns the effective value of member_slab_bytes. The default assumes names and metadata of
  // typical size; with maximum-size metadata the slab fills before the table does.
  std::size_t slab_bytes() const {
    if (member_slab_bytes != 0) return member_slab_bytes;
    // A Slab never merges blocks, so a row may come to need one block of each size class. For
    // metadata these add up to 2,520 bytes, and metadata gets three fifths of the storage.
    const std::uint64_t rows = std::uint64_t{members_max} * (reserve_largest_rows ? 4'200 : 320);
    const std::uint64_t addressable = std::min<std::uint64_t>(SIZE_MAX / 4, 50ull << 30);
    return static_cast<std::size_t>((1u << 20) + std::min(rows, addressable));
  }
};

// An additional member that an engine hosts. `name` and `meta` have the bounds given in
// EngineOptions.
struct HostedMember {
  std::string name;
  Endpoint advertise;  // members may share an endpoint, because pings name their target
  std::string meta;
};
// A non-owning HostedMember. The name and metadata must outlive the view.
struct HostedView {
  HostedView(std::string_view its_name, const Endpoint& its_advertise, Bytes its_meta)
      : name(its_name), advertise(its_advertise), meta(its_meta) {}
  explicit HostedView(const HostedMember& member)
      : HostedView(member.name, member.advertise, as_bytes(member.meta)) {}
  std::string_view name;
  Endpoint advertise;
  Bytes meta;
};

// A set of trace kinds, with one bit per TraceKind (see trace_bit() in core/api/events.h). The
// engine skips disabled traces entirely.
using TraceSet = std::uint64_t;
inline constexpr TraceSet all_traces = ~TraceSet{0};

// Upper bound on EngineOptions::earlier_incarnation: half of the incarnation range.
inline constexpr std::uint32_t earlier_incarnation_max = 1u << 31;

// Returns EngineOptions::clock_incarnation for a wall clock in microseconds since 1970: the seconds
// since the start of 2026, from 1 to 3 * 2^29 (the year 2077).
constexpr Incarnation incarnation_at(std::uint64_t wall_us) {
  constexpr std::uint64_t origin = 1'767'225'600, highest = 3u << 29;
  const std::uint64_t seconds = wall_us / 1'000'000;
  const std::uint64_t since = seconds > origin ? seconds - origin : 1;
  return Incarnation{static_cast<std::uint32_t>(since < highest ? since : highest)};
}

// Limits on the push/pull state that this node sends. The defaults are the most that every peer
// accepts (protocol/memberlist section 15). A larger table is sent in part; see
// core/sync/local_state.h.
struct StateLimits {
  std::size_t bytes_max = 40u << 20;         // without encryption
  std::size_t sealed_bytes_max = 20u << 20;  // with encryption
  std::uint32_t nodes_max = 1'048'576;
};

// All settings of an engine. `name` and `advertise` are required.
struct EngineOptions {
  std::string name;                  // name of the first member, 1 to name_bytes_max bytes
  Endpoint advertise;                // address announced to peers, also as the Source of pings
  std::string meta;                  // encoded tags, at most 512 bytes
  std::vector<HostedMember> hosted;  // additional members; see core/state/hosted.h
  Versions versions;                 // protocol_current is 1 to 5; delegate_* are Serf's
  std::uint64_t seed = 0;            // seeds all non-secret random choices
  // 32 bytes from a secure random source (getrandom), fresh for every start. Required with a
  // keyring: nonces derive from these bytes, so reusing them exposes encrypted traffic. Optional
  // without a keyring, where they keep untrusted senders from forging cookies (wire/sync.h).
  Entropy entropy{};
  // Needed for replay protection, and for unique nonces after a fork.
  Environment environment;
  // With a keyring, use Serf's envelope with the peers that need it. If false, such peers cannot be
  // members, and Environment::wall_us is required. See protocol/envelope.
  bool serf_envelope = true;
  // Age above which an encrypted message from a starling peer is dropped; 2 s to 1 hour.
  Duration replay_window = std::chrono::seconds(30);
  std::uint32_t shards = 1;  // number of shards, 1 to shards_max; each may have its own thread
  // The last incarnation of an earlier run, or any higher value. Hosted members start above it, so
  // that updates about the earlier run cannot override them. 0 if there is none.
  Incarnation earlier_incarnation{};
  // incarnation_at() of the wall clock at the engine's creation, or 0 without a wall clock. Hosted
  // members start above it, and it sets the limit on received incarnations.
  Incarnation clock_incarnation{};

  Keyring keyring;    // AES keys; empty disables encryption
  std::string label;  // memberlist's cluster label, at most label_bytes_max bytes
  // The label of direct messages and fleet logs between cells, whose own labels differ. The engine
  // accepts no other message with it. It must differ from `label`. Empty disables such messages.
  std::string fleet_label;
  bool skip_inbound_label_check = false;  // the label is removed before input reaches the engine
  bool verify_incoming = true;            // with a keyring, reject unencrypted input
  bool verify_outgoing = true;            // with a keyring, encrypt output
  bool compress = true;                   // compress outgoing messages
  // Asks starling peers not to group datagrams for this node with UDP_SEGMENT. Set it if packets
  // bypass the kernel's UDP stack: over a virtual link, a grouped send arrives as one frame.
  bool ungrouped = false;
  TraceSet traces = all_traces;  // kinds reported as events::Trace

  SwimOptions swim;
  SerfOptions serf;
  EventOptions events;
  ClusterProtocol protocol = ClusterProtocol::serf;
  MemberlistOptions memberlist;
  MessageOptions messages;
  ServiceOptions services;
  CapacityOptions capacity;
  EnvelopeLimits envelope_limits;   // for decoding received datagrams
  PushPullLimits push_pull_limits;  // for push/pull states received from peers
  StateLimits state_limits;

  bool plain_memberlist() const { return protocol == ClusterProtocol::memberlist; }
  // Returns the size of the largest application message or state.
  std::size_t payload_bytes_max() const {
    return std::max(messages.bytes_max, plain_memberlist() ? memberlist.state_bytes_max : 0);
  }

  // Returns the port assumed for member updates that carry none (protocol/memberlist section 6).
  std::uint16_t bind_port() const {
    return bind_port_or_zero != 0 ? bind_port_or_zero : advertise.port;
  }
  std::uint16_t bind_port_or_zero = 0;  // 0 selects advertise.port

  // Returns the effective value of CapacityOptions::coordinates_max.
  std::uint32_t coordinates_max() const {
    if (capacity.coordinates_max != 0) return capacity.coordinates_max;
    return std::min(capacity.members_max, 16'384u);
  }

  // A run saves at most this many EventOptions::places, and drops the oldest.
  std::size_t places_max() const {
    return std::max(16'384uz, std::size_t{capacity.logs_max} * shards);
  }
  // Returns the minimum size of TxPacket::buffer: udp_bytes_max(), plus a margin for packet
  // overhead that is not counted against udp_buffer_bytes.
  std::size_t tx_buffer_bytes() const { return swim.udp_bytes_max() + 512; }
  // Returns the round trip above which transfers slow down. It derives from the detection time.
  Duration delay_ceiling() const;
};

// Returns the options with which an engine runs. ClusterProtocol::memberlist disables digests,
// quorum probes, heartbeats, coordinates, reconnects, queue pruning and `ungrouped`. It also sets
// the delegate versions, and reaps failed and left members after gossip_to_the_dead_time.
EngineOptions effective_options(EngineOptions options);

// Returns a message that names the first invalid option and its bound, or nullopt if `options` are
// valid.
std::optional<std::string> validate(const EngineOptions& options);
// Returns a static message that names the first invalid field of `member`, or an empty view if
// `member` is valid.
std::string_view validate(const HostedView& member, const CapacityOptions& capacity);

}  // namespace starling
