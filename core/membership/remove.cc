#include "core/membership/remove.h"

#include "core/coordinates/coordinates.h"
#include "core/state/freshness.h"
#include "core/state/row_digest.h"

namespace starling {

void erase_member(MembershipState& membership, Instant now, Slot slot) {
  ShardState& shard = membership.shard;
  const RowDigest digest(shard, slot);
  shard.report.member(now, shard.members, shard.serf, slot, MemberEventKind::reap, shard.counters);
  forget_coordinate(membership.coordinates, shard.members.name(slot));
  shard.serf.erase(slot);
  release_row(membership, slot);
}

void unlist_member(MembershipState& membership, Instant now, Slot slot) {
  ShardState& shard = membership.shard;
  shard.report.trace(now, TraceKind::member_reaped, {.name = shard.members.name(slot)},
                     shard.counters);
  shard.members.listed(slot) = false;
  if (shard.view->known) shard.view->known->forget(shard.members.hash(slot));
  release_row(membership, slot);
}

void release_row(MembershipState& membership, Slot slot) {
  ShardState& shard = membership.shard;
  if (shard.members.listed(slot) || shard.serf.contains(slot) || shard.report.pending(slot)) return;
  forget_member_envelope(shard, slot);
  shard.members.erase(slot);
  membership.table_full_reported = membership.metadata_full_reported = false;
}

Duration prune_delay(const ShardState& shard) {
  return shard.options.serf.broadcast_timeout + shard.options.serf.leave_propagate_delay;
}

void prune_later(MembershipState& membership, Instant now, Slot slot) {
  ShardState& shard = membership.shard;
  for (std::uint32_t index = 0; index < Reaping::prunes_max; ++index) {
    if (shard.wheel.armed(membership.prune_timer(index))) continue;
    membership.reaping.prunes[index] = slot;
    shard.wheel.arm(membership.prune_timer(index), now + prune_delay(shard));
    return;
  }
  // All prune timers are in use. The reaper removes the member on its next tick.
}

void prune_due(MembershipState& membership, Instant now, std::uint32_t index) {
  ShardState& shard = membership.shard;
  const Slot slot = membership.reaping.prunes[index];
  if (!shard.members.occupied(slot) || !shard.serf.contains(slot)) return;
  if (shard.serf.prune_due(slot)) erase_member(membership, now, slot);
}

}  // namespace starling
