#include "core/node/urgent_queue.h"

#include "core/node/broadcast.h"

namespace starling {

DetectTime detect_time(const ShardState& shard, Slot slot) {
  const DetectTime own = detect_time_of(shard.members.meta(slot));
  return own ? own : shard.options.swim.detect_others;
}

void make_urgent(ShardState& shard, Instant now, Subject subject) {
  constexpr Duration a_moment = std::chrono::seconds(1);
  constexpr std::uint32_t often = 3;
  Urgency& urgency = shard.urgency;
  // On a collision the newer subject takes the entry, so only a flapping member is rate limited.
  auto& said = urgency.said[static_cast<std::uint32_t>(subject) % urgency.said.size()];
  if (said.subject != subject || now - said.since >= a_moment) said = {subject, now, 0};
  if (++said.times > often) return;
  const unsigned peers = std::max(1u, shard.options.swim.gossip_nodes);
  urgency.at_once = true;
  urgency.rounds = membership_transmits(shard) / peers + 1;
  if (urgency.count < urgency.news.size()) urgency.news[urgency.count++] = subject;
}

void meet_soon(ShardState& shard, Slot slot, bool came) {
  SuccessorState& following = shard.following;
  if (following.looks_left_out == 0 || following.count == following.newcomers.size()) return;
  const DetectTime time = detect_time_of(shard.members.meta(slot));
  if (!time || shard.is_self(slot)) return;
  const NameHash hash = shard.members.hash(slot);
  if (to_number(hash) - to_number(shard.hosted.at(0).hash) > following.reach) return;
  HeartbeatTarget* const row = shard.heartbeats.find(slot);
  if (row != nullptr && came) row->counted = false;  // its address may have changed
  if (row != nullptr && row->hash == hash && row->counted && row->time == time) return;
  following.newcomers[following.count++] = slot;
}

void watch_again(ShardState& shard, Instant now, Slot slot) {
  // The host is reachable after all, so its remaining members are not declared dead.
  for (HostFailure& place : shard.host_failures.entries) {
    if (place.phase == HostFailure::Phase::gone && place.at == shard.members.endpoint(slot))
      place = {};
  }
  HeartbeatTarget* const row = shard.heartbeats.find(slot);
  if (row == nullptr) return;
  row->sent = row->failed_attempts = row->acks_while_dead = 0;
  if (!row->time || row->judged) return;
  row->due = now;
  shard.wheel.arm(shard.heartbeat_timer(shard.heartbeats.place_of(*row)), now);
}

}  // namespace starling
