#include "core/node/overload.h"

#include <algorithm>

#include "core/node/broadcast.h"
#include "core/swim/scaling.h"

namespace starling {

void note_turn(ShardState& shard, Instant now) {
  shard.overload.poll_start = now;
  if (shard.overload.turn_due < now) note_delay(shard, now, shard.overload.turn_due);
}

void note_delay(ShardState& shard, Instant now, Instant due) {
  const Duration timeout = shard.options.swim.probe_timeout;
  if (now - due <= timeout / 2) return;
  shard.counters.overload_episodes += now >= shard.overload.late_until;
  shard.overload.late_until = now + timeout;
}

bool keeps_up(const ShardState& shard, Instant now) {
  return now >= shard.overload.late_until && !shard.is_overloaded();
}

bool news_drain(const ShardState& shard) {
  const Dissemination& news = shard.broadcasts;
  const SwimOptions& swim = shard.options.swim;
  // In a full queue, each new update evicts another.
  if (news.bytes() > shard.options.capacity.queue_slab_bytes / 2) return false;
  const std::size_t tick_bytes = swim.gossip_nodes * swim.udp_buffer_bytes;
  if (news.bytes() <= tick_bytes || swim.gossip_interval <= Duration::zero()) return true;
  const auto seconds = [](Duration time) { return std::chrono::duration<double>(time).count(); };
  const double of_ticks = static_cast<double>(tick_bytes) / seconds(swim.gossip_interval);
  const double rate =
      shard.is_overloaded()
          ? of_ticks
          : std::max(of_ticks, static_cast<double>(swim.gossip_bytes_per_second_max));
  const double waiting = static_cast<double>(news.bytes()) * membership_transmits(shard);
  return waiting / rate <
         seconds(suspicion_timeout(swim.suspicion_mult, shard.nodes(), swim.probe_interval));
}

}  // namespace starling
