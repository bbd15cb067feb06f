#include "core/state/urgent_queue.h"

#include "core/state/broadcast.h"
#include "core/state/shard_state.h"

namespace starling {

void make_urgent(ShardState& shard, Instant now, Subject subject) {
  constexpr Duration rate_window = std::chrono::seconds(1);
  constexpr std::uint32_t urgent_per_window_max = 3;
  Urgency& urgency = shard.urgency;
  // If two subjects share an entry, the newer one resets it. A collision therefore never rate
  // limits a member that is not flapping.
  auto& recent_subjects =
      urgency.recent_subjects[static_cast<std::uint32_t>(subject) % urgency.recent_subjects.size()];
  if (recent_subjects.subject != subject || now - recent_subjects.since >= rate_window)
    recent_subjects = {subject, now, 0};
  if (++recent_subjects.times > urgent_per_window_max) return;
  const unsigned peers = std::max(1u, shard.options.swim.gossip_nodes);
  urgency.immediate = true;
  urgency.rounds = membership_transmits(shard) / peers + 1;
  if (urgency.count < urgency.updates.size()) urgency.updates[urgency.count++] = subject;
}

}  // namespace starling
