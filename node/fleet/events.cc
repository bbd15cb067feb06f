#include "node/fleet/events.h"

#include <algorithm>

namespace starling::fleet {

namespace {

constexpr Duration event_rate_burst = std::chrono::milliseconds(50);
constexpr Duration event_rate_debt_max = std::chrono::seconds(1);
constexpr Duration sender_window = std::chrono::seconds(5);
// Counts an event's CPU time towards the rate limit.
constexpr std::size_t event_overhead_bytes = 200;
// A smaller share of the rate than this is not guaranteed.
constexpr std::size_t counted_senders_max = 16'384;
// Serf members accept this many Lamport times.
constexpr std::uint64_t serf_times_max = 512;
// Serf's gossip needs about as long to spread a time within a cluster.
constexpr Duration clock_announcement_interval = std::chrono::milliseconds(200);

}  // namespace

Events::Events(Topology& topology)
    : topology_(topology),
      context_(topology.cell().context()),
      self_(to_number(hash_name(topology.cell().name()))),
      resume_(context_,
              [this] {
                // Rotating the list lets a different sender start each time.
                waiting_.splice(waiting_.end(), waiting_, waiting_.begin());
                for (const auto& sender : std::exchange(waiting_, {})) sender->on_space();
                context_.commands.flush();
              }),
      announce_(context_, [this] { announce_clock(); }),
      roles_(topology.role_changes.add([this] { announce_clock(); })) {}

bool Events::submit(commands::UserEvent event, const std::shared_ptr<member::EventSender>& sender) {
  topology_.end_start_delay();
  event.gossip = {};
  event.bypass_log = false;
  event.fleet = true;
  event.starling_only = true;  // the sender cannot know the Serf members of all cells
  if (!may_send(sender) || !context_.commands.user_events().submit(event, sender)) return false;
  const std::size_t bytes = event.stamp.size() + event.name.size() + event.content().size();
  if (bytes > event_bytes_upper) return true;  // the engine rejects it
  // Each sender may use an equal share of the rate, even while the others exhaust the rest.
  const Duration pause =
      spend(bytes) * static_cast<Duration::rep>(std::max({senders_.size(), senders_before_, 1uz}));
  next_turn_ = std::min(spent_until_, std::max(next_turn_, now() - event_rate_burst) + pause);
  return true;
}

bool Events::may_send(const std::shared_ptr<member::EventSender>& sender) {
  const Instant allowed_at = std::min(spent_until_ - event_rate_burst, next_turn_);
  if (now() >= allowed_at && waiting_.empty()) return true;
  if (std::ranges::count(waiting_, sender) == 0) waiting_.push_back(sender);
  resume_.at(allowed_at + std::chrono::milliseconds(2));  // long enough to fill packets
  return false;
}

Duration Events::spend(std::size_t bytes) {
  const std::uint64_t nanoseconds = (bytes + event_overhead_bytes) * std::uint64_t{1'000'000'000} /
                                    topology_.options().event_rate;
  // The bound keeps the backlog of a partition from delaying this agent's events for long.
  spent_until_ =
      std::clamp(spent_until_, now(), now() + event_rate_debt_max) + Duration(nanoseconds);
  return Duration(nanoseconds);
}

void Events::on_event(const events::User& event) {
  if (!event.log_only) latest_time_ = std::max(latest_time_, to_number(event.time));
  if (!event.fleet) {
    // A fleet event that equals a gossiped one, even in its time, would be taken for its copy.
    if (!event.log_only && !event.benchmark && (event.sender == 0 || topology_.options().serf))
      cell_time_ = std::max(cell_time_, to_number(event.time));
    return announce_clock();
  }
  if (now() >= senders_since_ + sender_window) {
    senders_before_ = std::exchange(senders_, {}).size();
    senders_since_ = now();
  }
  if (senders_.size() < counted_senders_max) senders_.insert(event.sender);
  if (event.sender == self_) return;
  spend(event.stamp.size() + event.name.size() + event.payload.size());
  const bool outdated = to_number(event.time) + serf_times_max <= latest_time_;
  if ((event.log_only || outdated) && !event.auxiliary && topology_.has_serf_members() &&
      topology_.is_first_bridge()) {
    context_.log.refused("fleet event")
        .warn(
            "fleet: Serf members miss an event of the fleet: name={}; it exceeds their limit on "
            "size, rate or age",
            event.name);
  }
}

// Serf members refuse an event whose time precedes their join or is far behind, and they coalesce
// by time. Other cells learn this cell's time from any of its fleet logs.
void Events::announce_clock() {
  const bool due = announced_time_ ? *announced_time_ < cell_time_
                                   : cell_time_ > 0 || topology_.has_serf_members();
  if (!due || !topology_.is_first_bridge()) return;
  if (now() < next_announcement_) return announce_.at(next_announcement_);
  announced_time_ = cell_time_;
  next_announcement_ = now() + clock_announcement_interval;
  const std::array stamp{static_cast<std::byte>(StampKind::clock)};
  context_.commands.send(commands::UserEvent{.stamp = stamp, .auxiliary = true, .fleet = true}, {});
}

}  // namespace starling::fleet
