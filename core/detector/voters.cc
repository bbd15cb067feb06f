#include "core/detector/voters.h"

#include <bit>
#include <cstring>

#include "core/state/route.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

constexpr Duration voters_request_interval = std::chrono::milliseconds(50);
// A refresh that no probe has continued for this long holds outdated samples and starts again.
constexpr Duration voters_refresh_timeout = std::chrono::seconds(1);

// Returns how long a voter table stays current. Scanning a row takes about 10 ns, so refreshes use
// less than 1 % of a core.
Duration voters_lifetime(const ShardState& shard) {
  return std::max<Duration>(std::chrono::milliseconds(100),
                            shard.nodes() * std::chrono::microseconds(2));
}

Duration unconfirmed_period(const ShardState& shard) {
  return 2 * shard.options.swim.gossip_to_the_dead_time;
}

bool counts_as_member(const DetectorState& detector, Slot slot, Instant unconfirmed_since) {
  const ShardState& shard = detector.shard;
  if (!shard.members.occupied(slot) || shard.is_self(slot)) return false;
  const MemberState state = shard.members.state(slot);
  if (state != MemberState::dead) return is_exposed(state);
  return detector.deaths.unconfirmed[index_of(slot)] &&
         shard.serf.status(slot) == MemberStatus::failed &&
         shard.members.state_changed(slot) >= unconfirmed_since;
}

}  // namespace

void refresh_voters(DetectorState& detector, Instant now) {
  const ShardState& shard = detector.shard;
  Voters& voters = detector.voters;
  if (voters_are_current(detector, now)) return;
  if (voters.missing != 0 && now - voters.requested < voters_request_interval) return;
  if (voters.missing == 0 || now - voters.requested > voters_refresh_timeout) {
    ++voters.number;
    voters.missing = ~std::uint32_t{0} >> (shards_max - shard.shards);
    voters.merged.clear();
    voters.refresh_began = now;
  }
  voters.requested = now;
  const bool period_over = now - voters.unconfirmed_last > unconfirmed_period(shard);
  const detector_messages::VotersRequest request{
      .number = voters.number,
      .unconfirmed_since = period_over ? voters.refresh_began : voters.unconfirmed_since};
  for (std::uint32_t left = voters.missing; left != 0; left &= left - 1) {
    send_to_shard(detector, now, ShardId{static_cast<std::uint8_t>(std::countr_zero(left))},
                  request);
  }
}

bool voters_are_current(const DetectorState& detector, Instant began) {
  const Instant listed_at = detector.voters.listed_at;
  return listed_at != Instant{} && began - listed_at < voters_lifetime(detector.shard);
}

void merge_voters(DetectorState& detector, ShardId from, const detector_messages::Voters& sample) {
  Voters& voters = detector.voters;
  const std::uint32_t bit = 1u << static_cast<unsigned>(from);
  if (sample.number != voters.number || (voters.missing & bit) == 0) return;
  for (Bytes rest = sample.addresses; !rest.empty(); rest = rest.subspan(sizeof(RankedAddress))) {
    RankedAddress address;
    std::memcpy(&address, rest.data(), sizeof address);
    voters.merged.add(address);
  }
  if (sample.sampled) voters.merged.set_sampled();
  voters.missing &= ~bit;
  if (voters.missing != 0) return;
  voters.listed_at = voters.refresh_began;
  const VoterSet removed = voters.table.load(voters.merged);
  for (QuorumProbe& probe : detector.quorum_probes.entries) {
    if (!probe.running) continue;
    probe.asked.erase(removed);
    probe.replied.erase(removed);
  }
}

void extend_unconfirmed_period(DetectorState& detector, Instant at) {
  Voters& voters = detector.voters;
  const bool period_over = at - voters.unconfirmed_last > unconfirmed_period(detector.shard);
  voters.unconfirmed_since = period_over ? at : std::min(voters.unconfirmed_since, at);
  voters.unconfirmed_last = std::max(voters.unconfirmed_last, at);
}

void sample_own_addresses(DetectorState& detector, Instant now,
                          const detector_messages::VotersRequest& request) {
  AddressScan& scan = detector.address_scan;
  if (request.number != scan.request.number) {
    scan.request = request;
    scan.sample.clear();
    scan.next = Slot{0};
  }
  address_scan_due(detector, now);
}

void address_scan_due(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  AddressScan& scan = detector.address_scan;
  const std::uint64_t own_rank = rank_of(shard.options.advertise, shard.options.seed);
  const std::uint32_t end = to_number(shard.members.slots_end());
  std::uint32_t row = to_number(scan.next);
  Slice slice(shard.walks);
  for (; row < end && slice.take(row_cost::read); ++row) {
    if (!counts_as_member(detector, Slot{row}, scan.request.unconfirmed_since)) continue;
    const Endpoint& at = shard.members.endpoint(Slot{row});
    const std::uint64_t rank = rank_of(at, shard.options.seed);
    if (rank != own_rank) scan.sample.add({rank, at});
  }
  scan.next = Slot{row};
  const TimerId again = detector.timer(DetectorTimer::address_scan);
  if (row < end) return shard.resume_walk(again, slice, now);
  shard.walks.cancel(again);
  shard.wheel.cancel(again);
  send_to_shard(detector, now, shard_zero,
                detector_messages::Voters{.number = scan.request.number,
                                          .sampled = scan.sample.sampled(),
                                          .addresses = std::as_bytes(scan.sample.addresses())});
}

}  // namespace starling
