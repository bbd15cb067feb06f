#include "core/exchange/reconnect.h"

#include <algorithm>

#include "core/exchange/digest_sync.h"
#include "core/node/route.h"

namespace starling {

void reconnect_tick(ShardState& shard, Instant now) {
  shard.wheel.arm(timer(FixedTimer::reconnect), now + shard.options.serf.reconnect_interval);
  if (!shard.any_hosted_staying()) return;
  // Each shard tries its own failed members, with a probability proportional to its share of the
  // live members. The total rate then equals that of a single shard. If no peer is alive, every
  // shard tries.
  const std::uint32_t others = shard.alone() ? 0 : shard.view->live_others();
  if (others > 0 && shard.rng.below(others) >= std::max(1u, shard.serf.counts().alive)) return;
  const std::optional<Slot> candidate = shard.serf.reconnect_candidate(shard.rng);
  if (!candidate) return;
  const Endpoint at = shard.members.endpoint(*candidate);
  shard.report.trace(now, TraceKind::reconnect,
                     {.name = shard.members.name(*candidate), .endpoint = at}, shard.counters);
  dial_again(shard, now, at);
}

void dial_again(ShardState& shard, Instant now, const Endpoint& at) {
  if (shard.id == shard_zero) return dial_join(shard, now, at, {.join = true});
  post(shard, shard_zero, shard_messages::Dial{.at = at});
}

}  // namespace starling
