#include "core/membership/incarnation.h"

#include <algorithm>

namespace starling {

namespace {

// Leaves room for the updates of a member that starts at earlier_incarnation_max.
constexpr std::uint32_t incarnation_limit_min = earlier_incarnation_max + (1u << 20);

std::uint32_t incarnation_clock(const ShardState& shard, Instant now) {
  const auto uptime = std::max(now - shard.created, Duration::zero()) / std::chrono::seconds(1);
  return to_number(shard.options.clock_incarnation) + static_cast<std::uint32_t>(uptime);
}

}  // namespace

Incarnation incarnation_floor(const ShardState& shard, Instant now) {
  const Incarnation earlier = shard.options.earlier_incarnation;
  if (shard.options.clock_incarnation == Incarnation{0}) return earlier;
  return std::max(earlier, Incarnation{incarnation_clock(shard, now)});
}

bool admit_incarnation(ShardState& shard, Instant now, std::string_view name, Incarnation claimed) {
  if (to_number(claimed) <= incarnation_limit_min ||
      to_number(claimed) - incarnation_limit_min <= incarnation_clock(shard, now)) {
    return true;
  }
  ++shard.counters.incarnations_rejected;
  shard.report.trace(
      now, TraceKind::alive_ignored,
      {.name = name, .number = to_number(claimed), .text = "incarnation is above the limit"},
      shard.counters);
  return false;
}

}  // namespace starling
