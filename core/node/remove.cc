#include "core/node/remove.h"

#include "core/node/coordinate_update.h"
#include "core/node/row_digest.h"

namespace starling {

void erase_member(ShardState& shard, Instant now, Slot slot) {
  const RowDigest digest(shard, slot);
  shard.report.member(now, shard.members, shard.serf, slot, MemberEventKind::reap, shard.counters);
  forget_coordinate(shard, shard.members.name(slot));
  shard.serf.erase(slot);
  release_row(shard, slot);
}

void release_row(ShardState& shard, Slot slot) {
  if (shard.members.listed(slot) || shard.serf.contains(slot) || shard.report.pending(slot)) return;
  shard.members.erase(slot);
  shard.table_full_reported = shard.metadata_full_reported = false;
}

Duration prune_delay(const ShardState& shard) {
  return shard.options.serf.broadcast_timeout + shard.options.serf.leave_propagate_delay;
}

void prune_later(ShardState& shard, Instant now, Slot slot) {
  for (std::uint32_t index = 0; index < Reaping::prunes_max; ++index) {
    if (shard.wheel.armed(shard.prune_timer(index))) continue;
    shard.reaping.prunes[index] = slot;
    shard.wheel.arm(shard.prune_timer(index), now + prune_delay(shard));
    return;
  }
  // All prune timers are in use. The reaper removes the member on its next tick.
}

void prune_due(ShardState& shard, Instant now, std::uint32_t index) {
  const Slot slot = shard.reaping.prunes[index];
  if (!shard.members.occupied(slot) || !shard.serf.contains(slot)) return;
  if (shard.serf.prune_due(slot)) erase_member(shard, now, slot);
}

}  // namespace starling
