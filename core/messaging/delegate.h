// MemberlistDelegate holds the data that memberlist requests from its delegate: the application's
// broadcasts and its push/pull state. Used on shard 0, with ClusterProtocol::memberlist only.
//
// Without Serf there are no intents, so the broadcasts use the queue of the intents.
#pragma once

#include "core/api/commands.h"
#include "core/state/shard_state.h"

namespace starling {

class MemberlistDelegate {
 public:
  MemberlistDelegate(Arena& arena, ShardState& shard);
  static std::size_t footprint(const EngineOptions& options);

  void broadcast(Instant now, std::uint64_t request_id, const commands::Broadcast& command);
  void set_state(Instant now, std::uint64_t request_id, const commands::SetLocalState& command);
  Bytes state() const { return state_.first(state_bytes_); }

 private:
  // Returns the subject under which to queue a broadcast, or nullopt if the queue is full.
  std::optional<Subject> subject_for(std::string_view key);

  ShardState& shard_;
  MutableBytes state_;
  std::size_t state_bytes_ = 0;
  std::span<NameHash> keys_;  // by subject; valid while the queue has a broadcast for the subject
  std::uint32_t keys_used_ = 0;
};

}  // namespace starling
