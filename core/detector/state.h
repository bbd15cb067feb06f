// DetectorState holds the data of one shard's failure detector. It is private to core/detector.
//
// Each struct belongs to the file named in its comment. Owned by Detector and used only on the
// shard's thread. Everything of variable size is allocated from the engine's arena.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "core/coordinates/coordinates.h"
#include "core/detector/heartbeat_table.h"
#include "core/detector/liveness_state.h"
#include "core/detector/messages.h"
#include "core/detector/rate_window.h"
#include "core/detector/ring_index.h"
#include "core/detector/voter_table.h"
#include "core/event_gossip/event_gossip.h"
#include "core/gossip/gossip.h"
#include "core/membership/membership.h"
#include "core/state/shard_state.h"
#include "core/sync/sync.h"

namespace starling {

// A ping that this node sends for a peer, as an indirect ping, or for commands::PingMember.
struct ProbeRelay {
  bool used = false;
  bool nack = false;
  SequenceNumber ours{};
  SequenceNumber theirs{};
  Endpoint requester;
  std::size_t gossip_bytes_max = 0;  // limit on gossip piggybacked on the packets of this relay
  std::uint64_t request_id = 0;      // of the command; 0 for a peer
};
// SWIM probes; see probe.h and probe_index.h.
struct Probing {
  std::uint32_t next = 0;  // index of the hosted member that ticks next
  Instant tick_due{};
  std::uint32_t running = 0;  // probes that await an ack
  // Maps the low bits of a sequence number to the hosted member that waits for the ack. Holds the
  // member's index + 1, or 0 if the entry is free.
  std::span<std::uint32_t> prober_of;
  std::span<ProbeRelay> relays;
};

// An unanswered ping to a suspect; see suspicion_timeout.h. All zeros means unused.
struct AwaitedAck {
  static constexpr std::size_t entries = 1'024;
  SequenceNumber sequence{};
  NameHash member{};
  Instant sent{};
};

// A running quorum probe; see quorum_probe.h. All zeros means unused.
struct QuorumProbe {
  static constexpr std::uint32_t probes_max = 256;

  bool running = false;
  std::uint8_t generation = 0;  // distinguishes the acks of successive probes in this entry
  ShardId requester{};
  QuorumKey key;
  RankedAddress target;
  std::uint16_t name_bytes = 0;
  Duration step{}, step_max{}, round_trip{};

  Instant began{};
  Instant silent_since{};  // later progress of a transfer with the target defers the probe
  std::optional<std::uint32_t>
      queued_voter{};                // it is alive behind a queue, so its reply is awaited
  Instant due{};                     // start of the next round
  std::uint32_t rounds = 0;          // rounds sent
  std::uint32_t rounds_for_gap = 0;  // see rounds_after_gap()
  std::array<Instant, quorum_rounds_max> round_sent{};  // by round
  std::uint32_t reserved = 0;   // datagrams of the rate limit that this probe may still send
  bool may_widen = false;       // `reserved` covers a request to every voter
  bool widened = false;         // a round has asked every voter
  std::uint32_t tcp_round = 0;  // the round that sent the first TCP ping, or 0

  // Progress within the current round, which continues in the next poll if tx buffers run out.
  struct Round {
    bool open = false;
    bool wide = false;
    std::uint32_t pings = 0, requests = 0;  // still to send
    std::uint32_t next_voter = 0;           // of a wide round
  } round;
  std::uint32_t cursor = 0;  // the voter that gets the next request outside a wide round

  VoterSet asked, replied;
  std::optional<std::uint32_t> first_asked_round{}, first_replied_round{};
  Instant last_reply{};
  Duration longest_reply{};  // the longest round trip to a voter
  // By round: requests to voters that had already replied, less the replies of such voters.
  std::array<std::int16_t, quorum_rounds_max> repeats_unanswered{};
  bool lossy = false;                // those requests show packet loss
  Instant settles{};                 // when an ack through any voter in `replied` is overdue
  std::uint32_t majority_round = 0;  // the first round sent with a majority in hand, or 0
  bool confirmed = false;            // a voter replied to that round or a later one

  bool checks_exit() const { return key.reason == QuorumReason::process_exit; }
};
// The quorum probes of a node. Used on shard 0; see quorum_probe.h.
struct QuorumProbes {
  std::span<QuorumProbe> entries;
  MutableBytes names;  // CapacityOptions::name_bytes_max bytes per entry
  std::uint32_t running = 0;
  std::uint32_t next = 0;  // entries are reused round-robin, so that late acks match no probe
  RateWindow sent;
  std::uint32_t reserved = 0;     // sum over the running probes
  std::uint32_t unreachable = 0;  // consecutive probes of suspects that ended without an ack
  Instant unreachable_at{};       // when the last of those probes ended
  std::uint64_t last_relay = 0;   // rank of the voter that last relayed an ack
  detector_messages::HeartbeatGap last_gap = {};
};

// The voter table and its refresh. Used on shard 0; see voters.h.
struct Voters {
  VoterTable table;
  Instant listed_at{};  // when the refresh that filled `table` began; zero if none has
  VoterSample merged;   // the samples received for the running refresh
  std::uint32_t number = 0;
  std::uint32_t missing = 0;  // bit mask of the shards that have not responded
  Instant refresh_began{}, requested{};
  // The first and last unconfirmed death of the current period.
  Instant unconfirmed_since{}, unconfirmed_last{};
};
// The scan of this shard's members for a VotersRequest; see voters.h.
struct AddressScan {
  VoterSample sample;
  detector_messages::VotersRequest request;
  Slot next{};
};

// The heartbeat rows that get liveness connections, observers first; see liveness_dial.h.
struct LivenessCandidates {
  std::array<std::uint32_t, LivenessConnections::outbound_max> rows{};
  std::uint32_t count = 0, observers = 0;
};

// A rebuild of the ring successors, which may take several polls; see successors.h.
struct SuccessorRebuild {
  // A starling peer that sends heartbeats.
  struct Observer {
    std::uint64_t distance = UINT64_MAX;
    std::uint64_t at = 0;  // a hash of its address
  };
  // The position in a walk along the ring.
  struct Ring {
    std::uint32_t arcs = 0, rows = 0;  // read so far
    bool overflowed = false;
  };
  // The position within a phase.
  struct Cursor {
    Ring ring;
    std::uint32_t priority = 0, taken = 0, row = 0;
  };

  bool running = false;
  bool again = false;        // the next rebuild is due already
  bool indexed = false;      // the successors may outnumber the rows of the heartbeat table
  bool lacked_rows = false;  // former successors held the rows that new ones need
  bool refused = false;      // a member with a detection time did not fit
  std::uint32_t lost = 0;    // observers to report to the other shards
  std::uint32_t phase = 0;
  Cursor cursor;
  // One more than observers_per_member, because one may share the observed member's address.
  std::array<Observer, ShardView::observers_shown> nearest;
  std::array<std::uint32_t, 64> shorter_than{};  // histogram of log2(detection time)
  double pings_per_second = 0;
  LivenessCandidates liveness;
};
// The ring successors between two rebuilds; see successors.h.
struct Successors {
  std::optional<RingIndex> index;  // empty if the heartbeat table can hold all members
  Duration min_detect_time{};      // shorter detection times are raised to this minimum
  SuccessorRebuild rebuild;
  Instant rebuilt_at{};     // when the last rebuild began
  std::uint64_t reach = 0;  // the distance on the ring to which that rebuild has looked
  // Observers among the successors that have failed: recently on any shard, and on this shard since
  // the other shards were last notified.
  std::uint32_t lost = 0, lost_unreported = 0;
  Instant lost_at{};
};

// An address at which a member is unresponsive; see host_failure.h.
struct HostFailure {
  enum class Phase : std::uint8_t {
    none,
    scanning,  // scanning the table for other members at this address
    asked,     // a quorum probe of the address is running
    gone,      // nothing responds at this address
  };
  Phase phase = Phase::none;
  Endpoint at;
  Instant since{};                 // no response from this address since then
  Duration step{};                 // round length of the quorum probe; zero if none is needed
  Slot witness{};                  // the live member at this address with the shortest timeout
  Duration timeout{};              // time without a response after which the witness has failed
  std::uint32_t inconclusive = 0;  // number of quorum probes without a result
  QuorumKey probe{};
  Instant probe_deadline{};  // after this time, the outcome of the probe was lost
};
// Recent heartbeat results at an address that several observed members share.
struct HostActivity {
  Endpoint at;
  Instant acked{};         // the last ack from this address
  Instant probed_until{};  // until then, one member's quorum probe stands for the others
};
struct HostFailures {
  std::array<HostActivity, 32> activity;  // indexed by a hash of the address
  std::array<HostFailure, 16> entries;
  Slot next{};        // where the table scan resumes
  Endpoint redialed;  // the address last dialed because a member there rejoined
  Instant redialed_at{};
};

// Recent deaths; see deaths.h.
struct Deaths {
  struct Death {
    Slot slot{};
    Incarnation incarnation{};
    NameHash member{};
    Instant at{};
  };
  static constexpr std::size_t recent_max = 2'048;
  std::span<Death> recent;     // a ring, indexed by the totals below
  std::uint64_t recorded = 0;  // deaths ever added
  std::array<std::uint64_t, 3>
      repeated{};                  // deaths that have had their first, second, third repeat
  std::span<bool> unconfirmed;     // by slot; valid while the member is dead
  Instant unconfirmed_reported{};  // when shard 0 was last notified of one
};

// A partial verdict that this node checks; see verdicts.h.
struct HeldVerdict {
  static constexpr std::size_t from_bytes_max = UINT8_MAX;
  enum class Phase : std::uint8_t { received, pinged, retried, overruled };
  NameHash member{};
  Incarnation incarnation{};
  SequenceNumber sequence{};
  Instant due{};  // the end of the phase
  Phase phase = Phase::received;
  std::uint8_t from_bytes = 0;
  std::array<char, from_bytes_max> from{};
};
struct HeldVerdicts {
  static constexpr std::size_t entries_max = 512;  // any minority of 1,024 members
  std::span<HeldVerdict> entries;
  std::uint32_t count = 0;
};

// The detector's timers: first these, then one range per kind (DetectorTimers).
enum class DetectorTimer : std::uint32_t {
  probe_tick,
  successors,            // refreshes the ring successors
  successors_more,       // continues that refresh
  urgent,                // starts the next round of urgent gossip
  urgent_more,           // sends urgent updates to the remaining ring successors
  host_failures,         // scans the table for members at the address of a failed member
  liveness_connections,  // dials a liveness connection, or times out a dial
  address_scan,          // scans the next batch of rows for voters
  death_repeats,         // repeats recent deaths to the ring successors
  verdicts,              // checks and applies the held verdicts
  count,
};
struct DetectorTimers {
  std::uint32_t first, quorum_probes, relays, probes, heartbeats, suspicions, end;
  DetectorTimers(const CapacityOptions& capacity, std::uint32_t first_id)
      : first(first_id),
        quorum_probes(first + static_cast<std::uint32_t>(DetectorTimer::count)),
        relays(quorum_probes + QuorumProbe::probes_max),
        probes(relays + capacity.relays_max),
        heartbeats(probes + capacity.hosted_max),
        suspicions(heartbeats + capacity.heartbeat_targets_max),
        end(suspicions + capacity.members_max) {}
};

// The components that the detector calls. They must outlive it.
struct DetectorDependencies {
  CoordinateState& coordinates;
  GossipState& gossip;
  MembershipState& membership;
  EventGossipState& event_gossip;
  SyncState& sync;
};

struct DetectorState {
  DetectorState(Arena& arena, ShardState& its_shard, const DetectorDependencies& uses,
                std::uint32_t first_timer);
  // Returns the number of bytes that one DetectorState allocates from its arena.
  static std::size_t footprint(const EngineOptions& options);

  TimerId timer(DetectorTimer fixed) const {
    return TimerId{timers.first + static_cast<std::uint32_t>(fixed)};
  }
  TimerId quorum_timer(std::uint32_t i) const { return TimerId{timers.quorum_probes + i}; }
  TimerId relay_timer(std::uint32_t i) const { return TimerId{timers.relays + i}; }
  TimerId probe_timer(const Hosted& member) const {
    return TimerId{timers.probes + to_number(member.id)};
  }
  TimerId heartbeat_timer(const HeartbeatTarget& row) const {
    return TimerId{timers.heartbeats + heartbeats.index_of_row(row)};
  }
  TimerId suspicion_timer(Slot slot) const { return TimerId{timers.suspicions + to_number(slot)}; }

  ShardState& shard;
  CoordinateState& coordinates;
  GossipState& gossip;
  MembershipState& membership;
  EventGossipState& event_gossip;
  SyncState& sync;
  const DetectorTimers timers;
  MutableBytes record_scratch;  // for one message to another shard; empty with a single shard

  Probing probing;
  std::span<AwaitedAck> awaited_acks;  // indexed by the low bits of the sequence number
  // Members whose last awaited ack took more than a probe interval, by the low bits of the hash.
  std::array<NameHash, 16> slow_members{};
  HeartbeatTable heartbeats;
  Successors successors;
  HostFailures host_failures;
  Deaths deaths;
  HeldVerdicts verdicts;
  LivenessConnections liveness;
  QuorumProbes quorum_probes;
  Voters& voters;
  AddressScan& address_scan;
  Instant next_misdirected_report{};  // of a ping for a member that this node does not host
};

}  // namespace starling
