#include "core/events/messages.h"

#include "core/state/route.h"

namespace starling {

namespace {

struct NoLogHeader {};
using LogShardRecords = Records<NoLogHeader, log_shard_messages::Any>;

}  // namespace

bool post_log_message(LogState& state, ShardId to, const log_shard_messages::Any& message) {
  ShardState& shard = state.shard;
  const std::size_t bytes = LogShardRecords::bytes(message);
  if (bytes > shard.user_scratch.size() || !shard.queues.has_headroom(to)) {
    ++shard.counters.shard_messages_dropped;
    return false;
  }
  const MutableBytes record = shard.user_scratch.first(bytes);
  LogShardRecords::write(record, {}, message);
  return post(shard, to, shard_messages::Logs{.record = record});
}

log_shard_messages::Any read_log_shard_message(Bytes record) {
  return LogShardRecords::read(record);
}

}  // namespace starling
