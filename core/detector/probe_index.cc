#include "core/detector/probe_index.h"

namespace starling {

namespace {

// Returns the index entry for a sequence number.
std::uint32_t& prober_entry(DetectorState& detector, SequenceNumber sequence) {
  return detector.probing.prober_of[to_number(sequence) & (detector.probing.prober_of.size() - 1)];
}

}  // namespace

SequenceNumber sequence_for(DetectorState& detector, const Hosted& member) {
  ShardState& shard = detector.shard;
  SequenceNumber sequence = shard.next_sequence();
  while (prober_entry(detector, sequence) != 0) sequence = shard.next_sequence();
  prober_entry(detector, sequence) = to_number(member.id) + 1;
  ++detector.probing.running;
  return sequence;
}

Hosted* prober(DetectorState& detector, SequenceNumber sequence) {
  ShardState& shard = detector.shard;
  const std::uint32_t number = prober_entry(detector, sequence);
  if (number == 0) return nullptr;
  Hosted& member = shard.hosted.at(number - 1);
  const bool runs = member.used && member.probe.stage != Probe::Stage::idle;
  return runs && member.probe.sequence == sequence ? &member : nullptr;
}

void end_probe(DetectorState& detector, Hosted& member) {
  ShardState& shard = detector.shard;
  shard.wheel.cancel(detector.probe_timer(member));
  if (member.probe.stage == Probe::Stage::idle) return;
  member.probe.stage = Probe::Stage::idle;
  prober_entry(detector, member.probe.sequence) = 0;
  --detector.probing.running;
}

void stream_ping_acked(DetectorState& detector, SequenceNumber sequence) {
  Hosted* member = prober(detector, sequence);
  if (member != nullptr && member->probe.stage == Probe::Stage::indirect) {
    member->probe.stream_acked = true;
  }
}

}  // namespace starling
