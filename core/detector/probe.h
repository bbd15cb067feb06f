// SWIM's failure detector (Das, Gupta, Motivala 2002), with the nacks and local health of Lifeguard
// (Dadgar, Phillips, Currey 2018). See protocol/memberlist sections 6.1-6.4, 11 and 12.
//
// Each hosted member probes one member per probe interval: first with a direct ping, then with
// indirect pings through relays and a TCP ping. A probe is a state machine. A tick starts it, an
// ack ends it, and its stage timer advances it: direct -> indirect -> failed.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Runs the probe ticks that are due and rearms the timer. Each hosted member gets one tick per
// probe interval; the ticks are evenly spaced.
void probe_ticks(DetectorState& detector, Instant now);
// Stage timer handler: the direct ping has timed out, or the probe has reached its deadline.
void probe_stage_due(DetectorState& detector, Instant now, Hosted& member);
// The source and size of a received ping. The size limits the gossip that is piggybacked on the
// packets sent in response (anti-amplification).
struct PingOrigin {
  Endpoint from;
  std::size_t bytes = 0;
};
void apply_ping(DetectorState& detector, Instant now, const Ping& ping, const PingOrigin& origin);
void apply_indirect_ping(DetectorState& detector, Instant now, const IndirectPing& ping,
                         const PingOrigin& origin);
void apply_ack(DetectorState& detector, Instant now, const Ack& ack);
void apply_nack(DetectorState& detector, const Nack& nack);
// Timer handler: the target of a relayed ping has not acked. Sends a nack if one was requested.
void relay_due(DetectorState& detector, Instant now, std::uint32_t relay);
// Executes a commands::PingMember that has `datagram` set.
void ping_by_datagram(DetectorState& detector, Instant now, std::uint64_t request_id,
                      const commands::PingMember& command);
// relay_for sends another shard's indirect ping through members of this shard. relay_sent runs on
// the probing shard, once for each relay used.
void relay_for(DetectorState& detector, Instant now, ShardId requester,
               const detector_messages::RelayRequest& message);
void relay_sent(DetectorState& detector, const detector_messages::RelaySent& message);
// The maximum number of tx buffers that a probe stage needs.
inline std::size_t probe_packets_max(const ShardState& shard) {
  return shard.options.swim.indirect_checks + 1;
}

}  // namespace starling
