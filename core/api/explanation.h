// Explanation: a shard's complete state for one member name, in response to commands::Explain.
//
// It covers the member's SWIM state and incarnation, its Serf status, any running suspicion, and
// any intent received for a name that has no row (protocol/memberlist sections 9 to 13,
// protocol/serf section 6). Accusers, the members that suspect this one, are given as name hashes,
// because their rows may belong to another shard or may have been reaped.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <type_traits>

#include "core/api/detection.h"
#include "core/serf/intents.h"
#include "core/serf/leave_stage.h"
#include "core/serf/status_rules.h"
#include "core/swim/detect_time.h"
#include "core/swim/suspicion.h"

namespace starling {

// Passed as raw bytes from a shard to the application, within one process. All instants are on the
// clock given to Shard::poll().
struct Explanation {
  Instant now{};        // when the shard built this explanation
  bool known = false;   // the member has a row; if false, only the intent fields apply
  bool listed = false;  // in memberlist's node list; Serf may keep a member longer
  bool hosted = false;  // hosted by this engine
  MemberState state{};
  Incarnation incarnation{};
  Instant state_changed{};
  MemberStatus status = MemberStatus::none;
  LamportTime status_time{};
  Instant gone_since{};  // when the status became leaving, left or failed
  Endpoint endpoint;
  bool supports_extensions = false;  // the member is a starling peer, so it accepts IHAVE and IWANT

  // An intent that arrived before the member was known; see RecentIntents.
  bool has_intent = false;
  IntentKind intent = IntentKind::join;
  LamportTime intent_time{};

  bool suspicion = false;  // a suspicion is running; the fields below describe it
  Instant suspicion_started{}, suspicion_ends{};
  std::uint32_t confirmations = 0, confirmations_needed = 0;
  // The member that started the suspicion, then those that confirmed it. The first 1 +
  // confirmations entries are valid.
  std::array<NameHash, 1 + Suspicions::confirmers_max> accusers{};

  // The member's detection time, and its heartbeat state if this node is one of its observers.
  DetectTime detect;
  bool observed = false;  // this node sends it heartbeats; the fields below are valid
  Instant last_ack{};     // time of the last heartbeat ack
  Duration round_trip{}, longest_heartbeat_gap{};  // smoothed RTT, and the longest heartbeat gap
  PathState path = PathState::healthy;
  Duration detect_in_effect{};  // at least detect.within; zero if only SWIM detects a failure now
  std::uint32_t heartbeat_loss_percent = 0;  // share of the last 32 heartbeats that needed a retry
  Endpoint relay;        // if the path is indirect, the member that last relayed an ack
  Instant decided_at{};  // when this node concluded that the member had failed; zero if it has not
  // voters asked, and responding, in the quorum probe for that conclusion
  std::uint32_t voters = 0, voters_responded = 0;

  // Hosted members only: the Lifeguard health score and the progress of a graceful leave.
  std::int32_t health = 0;
  LeaveStage leave = LeaveStage::none;
};
static_assert(std::is_trivially_copyable_v<Explanation>);

// Decodes the events::Done::payload of a commands::Explain. Returns nullopt if its size is wrong.
std::optional<Explanation> decode_explanation(Bytes payload);

}  // namespace starling
