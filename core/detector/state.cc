#include "core/detector/state.h"

#include <bit>

namespace starling {

namespace {

// At least twice the number of concurrent probes, so that a free entry is quick to find.
std::size_t prober_index_size(const CapacityOptions& capacity) {
  return std::bit_ceil(std::size_t{capacity.hosted_max} * 2 + 14);
}

// The largest views in a detector message are a datagram body and a sample of voters.
std::size_t detector_record_bytes(const EngineOptions& options) {
  if (options.shards == 1) return 0;
  return sizeof(DetectorMessage) + 16 + options.tx_buffer_bytes() + sizeof(VoterSample);
}

bool needs_ring_index(const CapacityOptions& capacity) {
  return capacity.members_max > capacity.heartbeat_targets_max;
}

}  // namespace

std::size_t DetectorState::footprint(const EngineOptions& options) {
  const CapacityOptions& capacity = options.capacity;
  Footprint need;
  need.bytes(detector_record_bytes(options));
  need.make<std::uint32_t>(prober_index_size(capacity));
  need.make_zeroed<ProbeRelay>(capacity.relays_max);
  need.make_zeroed<AwaitedAck>(AwaitedAck::entries);
  need.add(HeartbeatTable::footprint(capacity.heartbeat_targets_max, capacity.members_max));
  need.make_zeroed<Deaths::Death>(Deaths::recent_max);
  need.make_zeroed<bool>(capacity.members_max);
  need.make_zeroed<HeldVerdict>(HeldVerdicts::entries_max);
  need.add(LivenessConnections::footprint());
  need.make_zeroed<QuorumProbe>(QuorumProbe::probes_max);
  need.bytes(QuorumProbe::probes_max * capacity.name_bytes_max);
  need.make_zeroed<Voters>(1);
  need.make_zeroed<AddressScan>(1);
  if (needs_ring_index(capacity)) need.add(RingIndex::footprint(capacity.members_max));
  return need.total();
}

DetectorState::DetectorState(Arena& arena, ShardState& its_shard, const DetectorDependencies& uses,
                             std::uint32_t first_timer)
    : shard(its_shard),
      coordinates(uses.coordinates),
      gossip(uses.gossip),
      membership(uses.membership),
      event_gossip(uses.event_gossip),
      sync(uses.sync),
      timers(shard.options.capacity, first_timer),
      record_scratch(arena.bytes(detector_record_bytes(shard.options))),
      probing{.prober_of = arena.make<std::uint32_t>(prober_index_size(shard.options.capacity)),
              .relays = arena.make_zeroed<ProbeRelay>(shard.options.capacity.relays_max)},
      awaited_acks(arena.make_zeroed<AwaitedAck>(AwaitedAck::entries)),
      heartbeats(arena, shard.options.capacity.heartbeat_targets_max,
                 shard.options.capacity.members_max, shard.options.seed),
      deaths{.recent = arena.make_zeroed<Deaths::Death>(Deaths::recent_max),
             .unconfirmed = arena.make_zeroed<bool>(shard.options.capacity.members_max)},
      verdicts{.entries = arena.make_zeroed<HeldVerdict>(HeldVerdicts::entries_max)},
      liveness(arena),
      quorum_probes{
          .entries = arena.make_zeroed<QuorumProbe>(QuorumProbe::probes_max),
          .names = arena.bytes(QuorumProbe::probes_max * shard.options.capacity.name_bytes_max)},
      voters(arena.make_zeroed<Voters>(1).front()),
      address_scan(arena.make_zeroed<AddressScan>(1).front()) {
  if (needs_ring_index(shard.options.capacity))
    successors.index.emplace(arena, shard.options.capacity.members_max);
}

}  // namespace starling
