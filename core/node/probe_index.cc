#include "core/node/probe_index.h"

namespace starling {

namespace {

// Returns the index entry for a sequence number.
std::uint32_t& prober_entry(ShardState& shard, SequenceNumber sequence) {
  return shard.probing.prober_of[to_number(sequence) & (shard.probing.prober_of.size() - 1)];
}

}  // namespace

SequenceNumber sequence_for(ShardState& shard, const Hosted& member) {
  SequenceNumber sequence = shard.next_sequence();
  while (prober_entry(shard, sequence) != 0) sequence = shard.next_sequence();
  prober_entry(shard, sequence) = to_number(member.id) + 1;
  return sequence;
}

Hosted* prober(ShardState& shard, SequenceNumber sequence) {
  const std::uint32_t number = prober_entry(shard, sequence);
  if (number == 0) return nullptr;
  Hosted& member = shard.hosted.at(number - 1);
  const bool runs = member.used && member.probe.stage != Probe::Stage::idle;
  return runs && member.probe.sequence == sequence ? &member : nullptr;
}

void end_probe(ShardState& shard, Hosted& member) {
  shard.wheel.cancel(shard.probe_timer(member));
  if (member.probe.stage == Probe::Stage::idle) return;
  member.probe.stage = Probe::Stage::idle;
  prober_entry(shard, member.probe.sequence) = 0;
}

void stream_ping_acked(ShardState& shard, SequenceNumber sequence) {
  Hosted* member = prober(shard, sequence);
  if (member != nullptr && member->probe.stage == Probe::Stage::indirect) {
    member->probe.stream_acked = true;
  }
}

}  // namespace starling
