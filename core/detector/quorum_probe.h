// Quorum probe: checks through every available path whether a member responds, before it is
// declared dead.
//
// A probe runs in rounds. A round normally sends six pings to the target, and requests to voters. A
// request is two ordinary memberlist messages, so Serf peers can vote: an indirect ping for the
// target, and a ping that shows whether the voter itself is reachable. Each round after the first
// also opens a TCP ping. Any ack from the target ends the probe. The first two rounds ask six
// voters. Then, once a voter has replied, a wide round asks all of them, and later rounds retry
// those that have not replied. judge_quorum() in rules.h decides between the rounds.
//
// A probe is deferred while a transfer between the target and this node or a voter advances. The
// acks of the target are then probably waiting behind the data. If a transfer with a voter passes a
// queue, the target may be behind it too, so a verdict needs that voter's reply.
//
// Shard 0 runs all probes of a node. They share the voter table, so a voter that is silent for one
// probe is skipped by the others. They also share a rate limit, from which a probe reserves its
// datagrams when it starts. Every request gets one QuorumOutcome unless it is canceled.
#pragma once

#include "core/detector/state.h"
#include "wire/extension.h"

namespace starling {

// The limit on datagrams per second from the quorum probes of a node that hosts and observes few
// members. Its replies as a voter or a target come on top.
inline constexpr std::uint32_t quorum_datagrams_per_second = 1'200;

// Returns the time after which a requester may assume that its request or the outcome was dropped.
Duration quorum_outcome_timeout(const detector_messages::QuorumRequest& request);
// Whether an ack belongs to a quorum probe.
constexpr bool is_quorum_ack(SequenceNumber sequence) {
  return (to_number(sequence) & quorum_sequence_bit) != 0;
}

// Responds to the indirect ping of a quorum probe if a transfer that matters has just advanced.
void report_progress(ShardState& shard, Instant now, const IndirectPing& ping, const Endpoint& to);

// The functions below run on shard 0.

// Starts a probe for shard `requester`, or sends an outcome at once if the probe cannot run.
void start_quorum_probe(DetectorState& detector, Instant now, ShardId requester,
                        const detector_messages::QuorumRequest& request);
// Ends a probe without an outcome. Does nothing if the probe has ended.
void cancel_quorum_probe(DetectorState& detector, const QuorumKey& key);
// Timer handler. Ends the probe at `index` or sends its next round.
void quorum_probe_due(DetectorState& detector, Instant now, std::uint32_t index);
// Handles an ack that satisfies is_quorum_ack(). `from` is the source of its datagram.
void apply_quorum_ack(DetectorState& detector, Instant now, SequenceNumber sequence,
                      const Endpoint& from);
void apply_progress_report(DetectorState& detector, Instant now, const ProgressReport& report);
// Handles the ack to a probe's TCP ping.
void apply_quorum_stream_ack(DetectorState& detector, Instant now, SequenceNumber sequence);

}  // namespace starling
