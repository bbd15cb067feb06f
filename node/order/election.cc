#include "node/order/election.h"

#include <utility>

namespace starling::order {

namespace {

using std::chrono::milliseconds;

// A candidate waits this long for a first peer, and then this long for the rest of the member list.
constexpr Duration isolated_start_delay = milliseconds(2'000),
                   peers_settle_time = milliseconds(500);
// Several peers are asked, because some may not receive the query or may be newcomers themselves.
constexpr int query_fanout = 5;
constexpr Duration query_timeout = milliseconds(500), query_validity = 10 * query_timeout;
// A sequencer that started without peers repeats the query this often once it has some.
constexpr int late_queries = 6;
// How long a sequencer that has left or lost its tag may take to return.
constexpr Duration return_time = Directory::tag_grace_time;
constexpr Duration takeover_interval = milliseconds(200);
// A deposed leader waits this long before a takeover, while the members' views converge.
constexpr Duration deposed_wait = milliseconds(2'000);
// A leader asks one peer per interval, and a full sample after a missing response.
constexpr Duration sample_interval = milliseconds(2'000);
constexpr int full_sample = 16, good_sample = 13, poor_samples_max = 2;

}  // namespace

Election::Election(OrderState& state, Sequencer& sequencer)
    : state_(state),
      sequencer_(sequencer),
      journal_(*state.options.journal),
      due_(journal_.shared() ? state.now.at : state.now.at + isolated_start_delay) {}

void Election::on_sequencer_change(std::string_view name, const Directory::Change& change) {
  if (state_.directory.is_alive(name) || state_.directory.has_failed(name))
    sequencer_.reserve_for(change.topics);
  if (change.added && state_.directory.overlaps(name, sequencer_.topics())) {
    state_.host.log(Host::Severity::warning, "sequencer",
                    "Sequencer topic lists overlap: peer=" + std::string(name) +
                        " local_topics=" + sequencer_.topics_text() +
                        "; lists must be identical or disjoint, and these sequencers will not "
                        "replace each other");
  }
  if (change.removed && since_ == 0 && !journal_.shared() &&
      share_topics(change.topics, sequencer_.topics())) {
    phase_ = Phase::waiting;
    due_ = state_.now.at + return_time;
  }
}

void Election::query_peers(int count) {
  queried_at_ = state_.now.at;
  const std::string request = encode_fields(FailedRequest{sequencer_.topics_text()});
  for (int i = 0; i < count; ++i) state_.host.send_to_random_peer(as_bytes(request));
}

void Election::on_failed(const std::vector<Directory::Failed>& failed) {
  if (state_.now.at >= queried_at_ + query_validity) return;
  ++sample_.responses;
  responded_at_ = state_.now.at;
  if (journal_.shared()) return;
  for (const Directory::Failed& other : failed) {
    state_.directory.add_failure_report(other, state_.now.at);
  }
}

Instant Election::poll() {
  const Instant due = journal_.shared() ? poll_shared() : poll_separate();
  log_state();
  return due;
}

// Counts the responses to the last sample, and starts the next. Returns when that one ends.
Instant Election::sample_peers(bool suspicious) {
  const Instant now = state_.now.at;
  if (now < sample_.ends) return sample_.ends;
  if (now >= sample_.ends + sample_interval) sample_ = {};  // the process was paused, or idle
  const bool poor = 2 * sample_.responses < sample_.asked;
  const bool full = sample_.asked == full_sample;
  const int count = state_.live_peers == state_.live_serf_peers ? 0
                    : suspicious || poor || sample_.poor > 0    ? full_sample
                                                                : 1;
  sample_ = {.asked = count,
             .ends = now + sample_interval,
             .poor = full && poor ? sample_.poor + 1 : 0,
             .good = full && sample_.responses >= good_sample};
  query_peers(count);
  return sample_.ends;
}

Instant Election::poll_shared() {
  const Instant now = state_.now.at;
  const bool serving = sequencer_.is_serving();
  const Instant sample_due = serving ? sample_peers(false) : Instant::max();
  const std::uint32_t seen = state_.live_peers + 1;
  const std::uint32_t reach = serving && sample_.poor >= poor_samples_max ? 0 : seen;
  if (std::exchange(reach_, reach) != reach) journal_.set_reach(reach);
  if (std::exchange(phase_, Phase::open) != Phase::open) {
    state_.host.advertise(sequencer_.topics_text(), 0);
    sequencer_.open();
  }
  if (serving) due_ = now + deposed_wait;
  const Journal::Holder& holder = sequencer_.holder();
  if (holder.name.empty()) return sample_due;
  if (state_.directory.is_alive(holder.name)) {
    if (holder.reach > 0) return Instant::max();
    const Instant due = sample_peers(true);
    if (std::exchange(sample_.good, false)) {
      state_.host.log(Host::Severity::warning, "sequencer",
                      "Replacing a leader that most members do not answer: leader=" + holder.name +
                          "; check its network");
      journal_.take_over(holder);
    }
    return due;
  }
  const bool has_majority = seen > state_.failed_peers;
  const bool sees_more = holder.reach > 0 ? seen > holder.reach : has_majority;
  if (!sees_more && !(has_majority && state_.directory.has_failed(holder.name))) {
    return Instant::max();
  }
  if (now < due_) return due_;
  const bool only_serf_peers = state_.live_peers == state_.live_serf_peers;
  if (only_serf_peers || now < responded_at_ + query_timeout) {
    journal_.take_over(holder);
    return due_ = now + takeover_interval;
  }
  if (now >= queried_at_ + takeover_interval) query_peers(query_fanout);
  return queried_at_ + takeover_interval;
}

Instant Election::poll_separate() {
  if (state_.live_peers > 0 && !std::exchange(had_peers_, true)) {
    if (phase_ == Phase::open) queries_left_ = late_queries;
    due_ = state_.now.at + peers_settle_time;
  }
  if (since_ != 0) {
    if (const auto other = competitor()) step_down(*other);
  }
  if (state_.now.at >= due_) advance();
  return due_;
}

void Election::advance() {
  const Instant now = state_.now.at;
  if (phase_ == Phase::open) {
    query_peers(query_fanout);
    due_ = --queries_left_ > 0 ? now + return_time : Instant::max();
    return;
  }
  if (phase_ == Phase::waiting) {
    predecessors_ = journal_.previous_writers();
    if (const auto other = competitor(); other && !other->reported) return step_down(*other);
    phase_ = Phase::querying;
    due_ = now + query_timeout;
    if (had_peers_) return query_peers(query_fanout);
  }
  if (const auto other = competitor()) return step_down(*other);
  if (phase_ == Phase::querying) {
    phase_ = Phase::claimed;
    since_ = std::max<std::uint64_t>(state_.now.wall_us, 1);
    yields_to_.clear();
    state_.host.advertise(sequencer_.topics_text(), since_);
    // Another member may claim the topics at the same time. Its tag arrives during this wait.
    due_ = now + state_.options.spread_time;
    if (had_peers_) return;
  }
  phase_ = Phase::open;
  due_ = Instant::max();
  sequencer_.open();
}

std::optional<Directory::Competitor> Election::competitor() const {
  return state_.directory.competitor({.topics = sequencer_.topics(),
                                      .name = state_.options.self,
                                      .since = since_,
                                      .predecessors = predecessors_},
                                     state_.now.at);
}

void Election::step_down(const Directory::Competitor& other) {
  if (std::exchange(phase_, Phase::waiting) == Phase::open) sequencer_.close();
  due_ = state_.now.at + return_time;
  if (std::exchange(since_, 0) != 0) state_.host.advertise("", 0);
  if (yields_to_ == other.name && yields_to_live_ == other.alive) return;
  yields_to_ = other.name;
  yields_to_live_ = other.alive;
  const std::string& topics = sequencer_.topics_text();
  const std::string why =
      other.alive ? " is active for topics " + topics + "; failover needs an etcd journal"
                  : " owns topics " + topics +
                        " and has failed, but may only be partitioned; run 'starling force-leave " +
                        yields_to_ + "' if it will not return";
  state_.host.log(Host::Severity::warning, "sequencer",
                  "Not starting sequencer: " + yields_to_ + why);
}

SequencerState Election::sequencer_state() const {
  if (!sequencer_.error().empty()) return SequencerState::failing;
  if (sequencer_.is_serving()) return SequencerState::serving;
  return detail().empty() ? SequencerState::starting : SequencerState::standby;
}

const std::string& Election::detail() const {
  if (!sequencer_.error().empty()) return sequencer_.error();
  return yields_to_.empty() ? sequencer_.holder().name : yields_to_;
}

void Election::log_state() {
  const SequencerState current = sequencer_state();
  if (logged_.first == current && logged_.second == detail()) return;
  logged_ = {current, detail()};
  const bool failing = current == SequencerState::failing;
  std::string line = "Sequencer state changed: topics=" + sequencer_.topics_text() +
                     " state=" + std::string(to_text(current));
  if (!detail().empty()) line += (failing ? " reason=" : " leader=") + detail();
  state_.host.log(failing ? Host::Severity::error : Host::Severity::info, "sequencer", line);
}

}  // namespace starling::order
