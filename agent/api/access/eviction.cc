#include "agent/api/access/eviction.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "core/base/source.h"

namespace starling::agent {

std::optional<int> connection_to_evict(std::span<const EvictableConnection> candidates) {
  if (candidates.empty()) return std::nullopt;
  std::map<IpAddress, int> counts;
  for (const EvictableConnection& each : candidates) {
    if (!each.last_resort) ++counts[source_of(each.from)];
  }
  const auto rank = [&](const EvictableConnection& each) {
    return std::tuple(each.last_resort, -counts[source_of(each.from)], each.idle_since);
  };
  return std::ranges::min_element(candidates, {}, rank)->socket;
}

}  // namespace starling::agent
