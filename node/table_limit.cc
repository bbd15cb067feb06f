#include "node/table_limit.h"

#include <utility>

namespace starling::node {

void TableLimit::check(const Stats& stats) {
  const Counters& counted = stats.counters;
  const std::uint64_t comparisons =
      counted.syncs_equal + counted.syncs_completed + counted.push_pulls_succeeded;
  const bool full = stats.members_alive >= members_max_;
  const bool lacked_space = std::exchange(was_full_, full) || full;
  // With failed peers, this member may be cut off, and the refused members may be alive. Reaping
  // the failed peers does not end the isolation.
  const bool has_peers = stats.members_alive != stats.hosted_alive;
  isolated_ = !has_peers && (isolated_ || stats.members_failed > 0);
  const bool tags = std::exchange(tags_refused_, counted.metadata_rejected) < tags_refused_;
  const bool members = std::exchange(members_refused_, counted.members_refused) < members_refused_;
  if (members || (tags && name_.empty())) name_ = members ? "members" : "tags";
  if (members || tags || lacked_space) {
    comparisons_ = comparisons;
  } else if (comparisons > comparisons_ || (!has_peers && !isolated_)) {
    name_ = {};
  }
}

}  // namespace starling::node
