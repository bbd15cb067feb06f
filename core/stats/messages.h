// The messages of core/stats between the shards of a node.
#pragma once

#include "core/api/counters.h"
#include "core/state/shard_queues.h"

namespace starling {

namespace stats_messages {

struct StatsRequest {
  std::uint64_t request = 0;
};

struct StatsPart {
  std::uint64_t request = 0;
  Stats stats;
  static constexpr bool low_priority = true;  // requested again if dropped
};

using Any = std::variant<StatsRequest, StatsPart>;
using Codec = ChannelRecords<Channel::stats, Any>;
Codec records_of(const auto& message);

}  // namespace stats_messages

}  // namespace starling
