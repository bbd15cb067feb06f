#include "core/node/urgent_queue.h"

#include "core/node/broadcast.h"

namespace starling {

DetectTime detect_time(const ShardState& shard, Slot slot) {
  const DetectTime own = detect_time_of(shard.members.meta(slot));
  return own ? own : shard.options.swim.detect_others;
}

void make_urgent(ShardState& shard, Instant now, Subject subject) {
  constexpr Duration rate_window = std::chrono::seconds(1);
  constexpr std::uint32_t urgent_per_window_max = 3;
  Urgency& urgency = shard.urgency;
  // If two subjects share an entry, the newer one resets it. A collision therefore never rate
  // limits a member that is not flapping.
  auto& recent_subjects =
      urgency.recent_subjects[static_cast<std::uint32_t>(subject) % urgency.recent_subjects.size()];
  if (recent_subjects.subject != subject || now - recent_subjects.since >= rate_window)
    recent_subjects = {subject, now, 0};
  if (++recent_subjects.times > urgent_per_window_max) return;
  const unsigned peers = std::max(1u, shard.options.swim.gossip_nodes);
  urgency.immediate = true;
  urgency.rounds = membership_transmits(shard) / peers + 1;
  if (urgency.count < urgency.updates.size()) urgency.updates[urgency.count++] = subject;
}

void queue_successor_check(ShardState& shard, Slot slot, bool joined) {
  SuccessorState& successor_state = shard.successor_state;
  if (successor_state.scans_to_skip == 0 ||
      successor_state.count == successor_state.newcomers.size())
    return;
  const DetectTime time = detect_time_of(shard.members.meta(slot));
  if (!time || shard.is_self(slot)) return;
  const NameHash hash = shard.members.hash(slot);
  if (to_number(hash) - to_number(shard.hosted.at(0).hash) > successor_state.reach) return;
  HeartbeatTarget* const row = shard.heartbeats.find(slot);
  if (row != nullptr && joined) row->counted = false;  // its address may have changed
  if (row != nullptr && row->hash == hash && row->counted && row->time == time) return;
  successor_state.newcomers[successor_state.count++] = slot;
}

void resume_heartbeats(ShardState& shard, Instant now, Slot slot) {
  // The host is reachable after all, so its remaining members are not declared dead.
  for (HostFailure& failure : shard.host_failures.entries) {
    if (failure.phase == HostFailure::Phase::gone && failure.at == shard.members.endpoint(slot))
      failure = {};
  }
  HeartbeatTarget* const row = shard.heartbeats.find(slot);
  if (row == nullptr) return;
  row->sent = row->failed_attempts = row->acks_while_dead = 0;
  if (!row->time || row->quorum_running) return;
  row->due = now;
  shard.wheel.arm(shard.heartbeat_timer(shard.heartbeats.index_of_row(*row)), now);
}

}  // namespace starling
