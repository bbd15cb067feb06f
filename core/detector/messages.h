// The messages that the detectors of one node's shards exchange.
//
// A member's owner observes the member and applies verdicts. Shard 0 runs all quorum probes and TCP
// connections, so that the whole node shares one set of voters and one rate limit. The messages
// travel inside shard_messages::Detector. A full queue drops them, so every request has a timeout.
#pragma once

#include <cstdint>
#include <string_view>
#include <tuple>
#include <variant>

#include "core/api/detection.h"
#include "core/base/hash.h"
#include "core/base/record.h"
#include "core/base/time.h"
#include "core/detector/rules.h"
#include "wire/base/types.h"

namespace starling {

// Why a quorum probe runs.
enum class QuorumReason : std::uint8_t {
  suspicion,          // a SWIM suspicion is about to expire
  missed_heartbeats,  // an observed member has missed heartbeats
  process_exit,       // a liveness connection has shown that the member's process exited
  host_failure,       // checks whether any member still responds at an address
};

// Identifies a quorum probe for the shard that requested it.
struct QuorumKey {
  NameHash member{};
  QuorumReason reason{};
  Instant requested{};
  friend bool operator==(const QuorumKey&, const QuorumKey&) = default;
};

// Types marked `low_priority` may not use the reserved part of a shard queue.
namespace detector_messages {

// ---- quorum probes; see quorum_probe.h ----------------------------------------------------------

struct QuorumRequest {
  QuorumKey key;
  Endpoint at;
  Duration step{};                // length of a round; for process_exit, of the first round
  Duration step_max{};            // for process_exit: rounds double up to this length
  Duration round_trip{};          // to the target; zero if unknown
  bool ignores_progress = false;  // of transfers with `at`
  std::string_view name;          // empty: any member at the address may ack
  static constexpr auto views = std::tuple(&QuorumRequest::name);
  static constexpr bool low_priority = true;
};
// The requester no longer needs the result.
struct QuorumCancel {
  QuorumKey key;
};
// A member has acked only a retry of a heartbeat, so this node's own link may have been down.
struct HeartbeatGap {
  Instant began{}, ended{};
  static constexpr bool low_priority = true;
};
struct QuorumOutcome {
  QuorumKey key;
  QuorumResult result{};
  PathState path{};  // if alive, how the ack arrived: healthy, indirect or tcp_only
  Endpoint relay{};  // if indirect, the sender of the ack
  QuorumTally tally{};
};

// ---- voters; see voters.h -----------------------------------------------------------------------

// Requests a sample of the addresses of the receiving shard's members.
struct VotersRequest {
  std::uint32_t number = 0;
  Instant unconfirmed_since{};  // unconfirmed deaths since then count as members
};
// The response to VotersRequest. `addresses` is an array of RankedAddress.
struct Voters {
  std::uint32_t number = 0;
  bool sampled = false;
  Bytes addresses;
  static constexpr auto views = std::tuple(&Voters::addresses);
  static constexpr bool low_priority = true;
};
// The sender marked a member failed without a majority.
struct UnconfirmedDeath {
  Instant at{};
};

// ---- ring successors ----------------------------------------------------------------------------

// Some of this node's successors were observers and have failed; see successors.h.
struct ObserversLost {
  std::uint32_t count = 0;
};
// A datagram body for the ring successors that the receiving shard owns; see urgent.h.
struct Urgent {
  bool lone = false;  // send only to lone successors; see notify_lone_successors()
  Instant returned_before = Instant::max();  // skip successors that returned from a failure later
  Bytes body;
  static constexpr auto views = std::tuple(&Urgent::body);
  static constexpr bool low_priority = true;
};
// A member at this address is unresponsive. The receiving shard checks its own members there.
struct HostSuspected {
  Endpoint at;
  Instant since{};  // no response from this address since then
  Duration step{};  // round length of the quorum probe; zero if the process is known to have exited
};

// ---- SWIM probes; see probe.h -------------------------------------------------------------------

// An indirect ping to send to `members` random members of the receiving shard.
struct RelayRequest {
  SequenceNumber probe{};
  std::uint32_t members = 0;
  Bytes ping;
  static constexpr auto views = std::tuple(&RelayRequest::ping);
  static constexpr bool low_priority = true;
};
// Confirms that one indirect ping of a RelayRequest was sent.
struct RelaySent {
  SequenceNumber probe{};
  bool nack = false;  // the relay may send a nack
};
// Requests a TCP fallback ping.
struct StreamPing {
  SequenceNumber probe{};
  Instant until{};
  Endpoint to;
  Bytes ping;
  static constexpr auto views = std::tuple(&StreamPing::ping);
};
struct StreamPingAcked {
  SequenceNumber probe{};
};

// ---- liveness connections; see liveness_dial.h --------------------------------------------------

// The members to which the sender requests connections, as an array of LivenessTarget.
struct LivenessRequest {
  Bytes targets;
  static constexpr auto views = std::tuple(&LivenessRequest::targets);
};
// A connection that the receiving shard requested has closed.
struct LivenessClosed {
  NameHash member{};
  bool process_exited = false;  // it ended with a FIN, and the machine refuses a new one
  bool inferred = false;        // there was no connection, but other processes have just exited
  Duration round_trip{};        // of the refused connection attempt
};

}  // namespace detector_messages

using DetectorMessage =
    std::variant<detector_messages::QuorumRequest, detector_messages::QuorumCancel,
                 detector_messages::HeartbeatGap, detector_messages::QuorumOutcome,
                 detector_messages::VotersRequest, detector_messages::Voters,
                 detector_messages::UnconfirmedDeath, detector_messages::ObserversLost,
                 detector_messages::Urgent, detector_messages::HostSuspected,
                 detector_messages::RelayRequest, detector_messages::RelaySent,
                 detector_messages::StreamPing, detector_messages::StreamPingAcked,
                 detector_messages::LivenessRequest, detector_messages::LivenessClosed>;

struct DetectorState;
enum class ShardId : std::uint8_t;

// Sends a message to the detector of shard `to`. If that is this shard, the message is applied
// before the call returns, so the caller must update its own state first. Returns false if the
// queue to the other shard is full.
bool send_to_shard(DetectorState& detector, Instant now, ShardId to,
                   const DetectorMessage& message);
void send_to_other_shards(DetectorState& detector, const DetectorMessage& message);
// Applies the record of a shard_messages::Detector from shard `from`.
void apply_detector_record(DetectorState& detector, Instant now, ShardId from, Bytes record);

}  // namespace starling
