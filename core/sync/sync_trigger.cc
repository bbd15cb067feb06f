#include "core/sync/sync_trigger.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/base/backoff.h"

namespace starling {

namespace {

constexpr Duration sync_backoff_max = std::chrono::hours(1);

}  // namespace

bool SyncTrigger::on_ack(Instant now, const Roots& roots) {
  const bool changed = std::exchange(ours_, roots.ours) != roots.ours;
  if (changed) backoff_ = {};
  if (roots.ours == roots.theirs || options_.push_pull_interval <= Duration::zero()) {
    since_.reset();
    return false;
  }
  if (changed || !since_) since_ = now;
  const std::uint32_t members = std::max(roots.ours.count, roots.theirs.count);
  const int intervals = members <= small_cluster_members_max ? 0 : std::bit_width(members);
  const bool is_far_behind =
      roots.theirs.count >= std::uint64_t{roots.ours.count} + missing_rows_min;
  const Instant due = is_far_behind ? triggered_at_ + std::max(options_.probe_interval, backoff_)
                                    : *since_ + options_.probe_interval * intervals + backoff_;
  if (now < due) return false;

  const Duration cost = options_.push_pull_interval * options_.shards;
  const std::uint32_t share = std::max(burst / options_.shards, 1u);
  if (paid_until_ > now + cost * (share - 1)) return false;
  paid_until_ = std::max(paid_until_, now) + cost;
  since_ = triggered_at_ = now;
  backoff_ = Backoff{options_.probe_interval / 2, sync_backoff_max}.after(backoff_);
  return true;
}

}  // namespace starling
