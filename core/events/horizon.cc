#include "core/events/horizon.h"

#include <algorithm>

#include "core/events/heads.h"
#include "core/events/messages.h"

namespace starling {

namespace {

constexpr Duration horizon_gap_interval = std::chrono::seconds(10);
constexpr Duration horizon_retry_interval = std::chrono::milliseconds(20);

// Members that see the sign in the same period name the same log. Returns false if a queue is full.
bool announce_gap(LogState& state, Instant now) {
  const std::uint64_t period = time_us_at(now, state.shard.view->clock.lead()) /
                               (head_spread_time / std::chrono::microseconds(1));
  const std::uint32_t run = static_cast<std::uint32_t>(period) & ~LogId::fleet_bit;
  const LogHead head{
      {events::Gap::any_sender, state.in_fleet() ? run | LogId::fleet_bit : run}, 0, {1, 1}};
  const ShardId owner = state.owner(head.log.sender);
  if (owner != state.shard.id)
    return post_log_message(state, owner, log_shard_messages::Head{head});
  apply_log_head(state, now, head);
  return true;
}

}  // namespace

void Horizon::on_news(Instant now, Instant appended_at) {
  const Duration reach = 2 * (now - appended_at);
  if (reach > head_spread_time) on_outage(now, now - reach);
  oldest_news_ = std::min(oldest_news_, appended_at);
}

void Horizon::on_restart(Instant now, Instant stopped_at) {
  const Instant spread_until = stopped_at - head_spread_time;
  if (spread_until_ && spread_until + age_error_max > *spread_until_) return;
  spread_until_ = spread_until;
  on_outage(now, spread_until);
}

void Horizon::on_outage(Instant now, Instant from) {
  outage_seen_at_ = now;
  outage_from_ = std::min(outage_from_, from);
  // The table may yet fill, and the horizons of the peers are from before the outage.
  outage_rounds_left_ = static_cast<std::uint32_t>(2 * peers_.size());
}

void Horizon::on_round(Instant now, Instant peer) {
  std::shift_right(peers_.begin(), peers_.end(), 1);
  peers_.front() = peer;
  peers_earliest_ = std::ranges::min(peers_);
  outage_rounds_left_ -= outage_rounds_left_ > 0;
  if (outage_rounds_left_ == 0 && now > outage_seen_at_ + head_spread_time)
    outage_from_ = Instant::max();
}

bool Horizon::continue_search(LogState& state, Instant now) {
  const Instant horizon = state.logs.horizon(), middle = now - (now - horizon) / 2;
  Slice slice(state.shard.walks);
  for (std::uint32_t& index = *search_next_; index < state.logs.size(); ++index) {
    if (!slice.take(row_cost::read)) return false;
    const SenderLog& log = state.logs.at(index);
    if (log.id.is_fleet() && log.head_at >= horizon && log.head_at <= middle) break;
  }
  if (std::exchange(search_next_, std::nullopt) == state.logs.size())
    on_outage(now, now - log_head_lifetime);
  return true;
}

Instant Horizon::report(LogState& state, Instant now) {
  if (search_next_ && !continue_search(state, now)) return now;
  // Pairs with the store in HeadComparison::on_probe().
  const Instant latest{Duration(state.shared().peers_horizon.load(std::memory_order_relaxed))};
  const Instant horizon =
      std::max(state.logs.horizon(), latest > outage_from_ ? latest : peers_earliest_);
  if (horizon > std::min(now - head_spread_time, outage_from_) && horizon > state.joined()) {
    const bool downtime =
        oldest_news_ >= spread_until_ && outage_seen_at_ < state.shard.created + head_spread_time;
    if (horizon <= outage_from_ || downtime) {
      lost_at_ = std::max(lost_at_, horizon);
    } else if (!announce_gap(state, now)) {
      return now + horizon_retry_interval;
    }
    outage_from_ = Instant::max();
  }
  if (lost_at_ <= reported_at_) return Instant::max();
  if (now < reported_at_ + horizon_gap_interval) return reported_at_ + horizon_gap_interval;
  const log_records::Skipped gap{.log = {events::Gap::any_sender, 0}, .events = 1};
  if (!LogRecords::send(state.ring, now, gap)) return now + horizon_retry_interval;
  state.ring_written = true;
  // The downtime of a move is no sign of a limit.
  if (!state.shard.options.events.downtime_lost || lost_at_ != state.shard.created)
    ++state.shard.counters.log_events_missed;
  reported_at_ = now;
  return Instant::max();
}

}  // namespace starling
