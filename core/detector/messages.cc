#include "core/detector/messages.h"

#include "core/detector/heartbeat.h"
#include "core/detector/host_failure.h"
#include "core/detector/liveness_dial.h"
#include "core/detector/probe.h"
#include "core/detector/probe_index.h"
#include "core/detector/quorum_probe.h"
#include "core/detector/successors.h"
#include "core/detector/suspicion_timeout.h"
#include "core/detector/urgent.h"
#include "core/detector/voters.h"
#include "core/state/route.h"
#include "core/sync/sync.h"

namespace starling {

namespace {

struct NoDetectorHeader {};
using DetectorRecords = Records<NoDetectorHeader, DetectorMessage>;

struct DetectorMessageVisitor {
  DetectorState& detector;
  Instant now;
  ShardId from;

  void operator()(const detector_messages::QuorumRequest& request) {
    start_quorum_probe(detector, now, from, request);
  }
  void operator()(const detector_messages::QuorumCancel& cancel) {
    cancel_quorum_probe(detector, cancel.key);
  }
  void operator()(const detector_messages::HeartbeatGap& gap) {
    detector.quorum_probes.last_gap = gap;
  }
  void operator()(const detector_messages::QuorumOutcome& outcome) {
    switch (outcome.key.reason) {
      case QuorumReason::suspicion:
        return apply_suspicion_outcome(detector, now, outcome);
      case QuorumReason::missed_heartbeats:
      case QuorumReason::process_exit:
        return apply_heartbeat_outcome(detector, now, outcome);
      case QuorumReason::host_failure:
        return apply_host_outcome(detector, now, outcome);
    }
  }
  void operator()(const detector_messages::VotersRequest& request) {
    sample_own_addresses(detector, now, request);
  }
  void operator()(const detector_messages::Voters& voters) { merge_voters(detector, from, voters); }
  void operator()(const detector_messages::UnconfirmedDeath& death) {
    extend_unconfirmed_period(detector, death.at);
  }
  void operator()(const detector_messages::ObserversLost& lost) {
    replace_lost_observers(detector, now, lost.count);
  }
  void operator()(const detector_messages::Urgent& urgent) {
    notify_successors_for(detector, urgent);
  }
  void operator()(const detector_messages::HostSuspected& suspected) {
    check_host_failure(detector, now, suspected);
  }
  void operator()(const detector_messages::RelayRequest& request) {
    relay_for(detector, now, from, request);
  }
  void operator()(const detector_messages::RelaySent& sent) { relay_sent(detector, sent); }
  void operator()(const detector_messages::StreamPing& ping) {
    dial_ping(detector.sync, now, ping.to, {ping.probe, ping.until, ping.ping});
  }
  void operator()(const detector_messages::StreamPingAcked& acked) {
    stream_ping_acked(detector, acked.probe);
  }
  void operator()(const detector_messages::LivenessRequest& request) {
    request_liveness(detector, now, from, request.targets);
  }
  void operator()(const detector_messages::LivenessClosed& closed) {
    apply_liveness_closed(detector, now, closed);
  }
};

bool post_detector_message(DetectorState& detector, ShardId to, const DetectorMessage& message) {
  const std::size_t bytes = DetectorRecords::bytes(message);
  CHECK(bytes <= detector.record_scratch.size());
  const MutableBytes record = detector.record_scratch.first(bytes);
  DetectorRecords::write(record, {}, message);
  const bool low_priority = std::visit(
      []<class Kind>(const Kind&) {
        return requires {
          Kind::low_priority;
        };
      },
      message);
  return low_priority ? post(detector.shard, to, shard_messages::DetectorBulk{.record = record})
                      : post(detector.shard, to, shard_messages::Detector{.record = record});
}

}  // namespace

bool send_to_shard(DetectorState& detector, Instant now, ShardId to,
                   const DetectorMessage& message) {
  if (to != detector.shard.id) return post_detector_message(detector, to, message);
  std::visit(DetectorMessageVisitor{detector, now, to}, message);
  return true;
}

void send_to_other_shards(DetectorState& detector, const DetectorMessage& message) {
  for (std::uint32_t index = 0; index < detector.shard.shards; ++index) {
    const ShardId to{static_cast<std::uint8_t>(index)};
    if (to != detector.shard.id) post_detector_message(detector, to, message);
  }
}

void apply_detector_record(DetectorState& detector, Instant now, ShardId from, Bytes record) {
  std::visit(DetectorMessageVisitor{detector, now, from}, DetectorRecords::read(record));
}

}  // namespace starling
