#include "core/state/overload.h"

#include <algorithm>

#include "core/state/broadcast.h"
#include "core/state/shard_state.h"
#include "core/swim/scaling.h"

namespace starling {

void record_poll_start(ShardState& shard, Instant now) {
  shard.overload.poll_start = now;
  if (shard.overload.poll_due < now) record_delay(shard, now, shard.overload.poll_due);
}

void record_delay(ShardState& shard, Instant now, Instant due) {
  const Duration timeout = shard.options.swim.probe_timeout;
  if (now - due <= timeout / 2) return;
  shard.counters.overload_episodes += now >= shard.overload.overloaded_until;
  shard.overload.overloaded_until = now + timeout;
}

bool is_keeping_up(const ShardState& shard, Instant now) {
  return now >= shard.overload.overloaded_until && !shard.is_overloaded();
}

bool gossip_queue_drains(const ShardState& shard) {
  const Dissemination& queue = shard.broadcasts;
  const SwimOptions& swim = shard.options.swim;
  // A queue this full may never drain, because each new update can evict another.
  if (queue.bytes() > shard.options.capacity.queue_slab_bytes / 2) return false;
  const std::size_t tick_bytes = swim.gossip_nodes * swim.udp_buffer_bytes;
  if (queue.bytes() <= tick_bytes || swim.gossip_interval <= Duration::zero()) return true;
  const auto seconds = [](Duration time) { return std::chrono::duration<double>(time).count(); };
  const double tick_rate = static_cast<double>(tick_bytes) / seconds(swim.gossip_interval);
  const double rate =
      shard.is_overloaded()
          ? tick_rate
          : std::max(tick_rate, static_cast<double>(swim.gossip_bytes_per_second_max));
  const double waiting = static_cast<double>(queue.bytes()) * membership_transmits(shard);
  return waiting / rate <
         seconds(suspicion_timeout(swim.suspicion_mult, shard.nodes(), swim.probe_interval));
}

}  // namespace starling
