#include "core/state/local_health.h"

#include "core/state/route.h"

namespace starling {

void change_health(ShardState& shard, Instant now, Hosted& member, int delta) {
  if (!shard.at_home(member)) {
    post(shard, shard.home(member), shard_messages::Health{.id = member.id, .change = delta});
    return;
  }
  const auto before = member.awareness.score();
  member.awareness.apply(delta);
  const auto after = member.awareness.score();
  if (before == after) return;
  shard.view->set_score(to_number(member.id), after);
  shard.report.trace(
      now, TraceKind::health_changed,
      {.name = shard.hosted.name(member), .number = static_cast<std::uint64_t>(after)},
      shard.counters);
}

}  // namespace starling
