#include "core/messaging/delegate.h"

namespace starling {

namespace {

MemberlistOptions delegate_limits(const EngineOptions& options) {
  if (options.plain_memberlist()) return options.memberlist;
  return {.state_bytes_max = 0, .broadcasts_max = 0};
}

}  // namespace

MemberlistDelegate::MemberlistDelegate(Arena& arena, ShardState& shard)
    : shard_(shard),
      state_(arena.bytes(delegate_limits(shard.options).state_bytes_max)),
      keys_(arena.make<NameHash>(delegate_limits(shard.options).broadcasts_max)) {}

std::size_t MemberlistDelegate::footprint(const EngineOptions& options) {
  Footprint need;
  need.bytes(delegate_limits(options).state_bytes_max);
  need.make<NameHash>(delegate_limits(options).broadcasts_max);
  return need.total();
}

std::optional<Subject> MemberlistDelegate::subject_for(std::string_view key) {
  const Dissemination& queue = shard_.intent_queue;
  const bool full = queue.size() == keys_.size();
  if (key.empty()) return full ? std::nullopt : std::optional(no_subject);
  const NameHash hash = hash_name(key);
  std::uint32_t unused = keys_used_;
  for (std::uint32_t i = 0; i < keys_used_; ++i) {
    if (!queue.contains(Subject{i})) {
      unused = i;
    } else if (keys_[i] == hash) {
      return Subject{i};
    }
  }
  if (full) return std::nullopt;
  if (unused == keys_used_) ++keys_used_;
  keys_[unused] = hash;
  return Subject{unused};
}

void MemberlistDelegate::broadcast(Instant now, std::uint64_t request_id,
                                   const commands::Broadcast& command) {
  Dissemination& queue = shard_.intent_queue;
  const std::size_t limit =
      std::min<std::size_t>(queue.message_bytes_max(), shard_.options.messages.bytes_max);
  if (command.payload.size() > limit) {
    return shard_.report.done(now, request_id, CommandResult::too_large, limit,
                              "broadcast exceeds the size limit");
  }
  const std::optional<Subject> subject = subject_for(command.key);
  if (!subject) {
    return shard_.report.done(now, request_id, CommandResult::no_capacity, 0,
                              "broadcast queue is full");
  }
  queue.enqueue(*subject, command.payload, 0);
  shard_.report.done(now, request_id, CommandResult::ok);
}

void MemberlistDelegate::set_state(Instant now, std::uint64_t request_id,
                                   const commands::SetLocalState& command) {
  if (command.content().size() > state_.size()) {
    return shard_.report.done(now, request_id, CommandResult::too_large, state_.size(),
                              "state exceeds the size limit");
  }
  Writer(state_).put(command.content());
  state_bytes_ = command.content().size();
  shard_.report.done(now, request_id, CommandResult::ok);
}

}  // namespace starling
