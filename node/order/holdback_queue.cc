#include "node/order/holdback_queue.h"
#include "core/api/cluster_time.h"

#include <algorithm>

namespace starling::order {

namespace {

using std::chrono::milliseconds;

// A timestamp further ahead does not advance the clock, so one wrong clock cannot move all others.
constexpr std::uint64_t timestamp_lead_max_us = 10'000'000;
constexpr auto clock_error_us = static_cast<std::uint64_t>(clock_tolerance.count());
// A dependency's age omits the time in transit. One that seems to follow the join by less than this
// may precede it, so it is awaited only this long, and its absence is no gap.
constexpr Duration join_margin = milliseconds(2'000);
// Stands in the frontier for the events that were delivered between a checkpoint and a crash.
constexpr std::uint64_t unknown_causes = 0;
constexpr std::uint64_t dependency_age_max_ms = std::uint64_t{1} << 40;
// Shorter than the hold of time order events, which must not overtake their sender's gap.
constexpr Duration topics_timeout = milliseconds(1'000), topics_retry_interval = milliseconds(250);

LocalEventPtr gap_event(std::string_view sender, std::uint64_t missed) {
  Delivery gap;
  gap.kind = Delivery::Kind::gap;
  gap.order = Order::fifo;
  gap.sender = sender;
  gap.missed = missed;
  return std::make_shared<LocalEvent>(gap);
}

}  // namespace

HoldbackQueue::HoldbackQueue(OrderState& state, LocalLog& log)
    : state_(state), log_(log), started_at_(state.now.at), joined_at_(state.now.at) {
  if (!state.options.resumed) return;
  joined_at_ = state.options.resumed->joined_at.value_or(joined_at_);
  std::tie(after_missing_, last_causal_) = state.options.resumed->late_below;
  for (const SavedOrder::Run& run : state.options.resumed->runs) {
    run_for(run.id).delivered = run.number;
    if (run.in_frontier) frontier_[run.id] = {run.number, *run.in_frontier};
    saved_.insert(run.id);
  }
  if (state.options.resumed->trails) frontier_[unknown_causes] = {0, state.now.at};
}

std::uint64_t HoldbackQueue::passed() const {
  std::uint64_t first = time_due_.empty() ? accepted_ + 1 : std::get<2>(time_due_.front());
  for (const auto& [sender, queue] : queues_) first = std::min(first, queue.front().arrival);
  return first - 1;
}

void HoldbackQueue::note_change(std::uint64_t run) {
  if (!state_.options.tracks_changes) return;
  runs_.contains(run) || saved_.contains(run) ? void(changed_.insert(run))
                                              : void(changed_.erase(run));
}

std::vector<SavedOrder::Run> HoldbackQueue::take_changes() {
  std::vector<SavedOrder::Run> changes;
  for (const std::uint64_t id : std::exchange(changed_, {})) {
    SavedOrder::Run& change = changes.emplace_back(id);
    if (const auto run = runs_.find(id); run != runs_.end()) change.number = run->second.delivered;
    if (const auto last = frontier_.find(id); last != frontier_.end())
      change.in_frontier = last->second.second;
    change.number != 0 ? void(saved_.insert(id)) : void(saved_.erase(id));
  }
  return changes;
}

// No timestamp is kept beyond the lead, so one that exceeds it shows that the clock was set back.
void HoldbackQueue::forget_future() {
  const std::uint64_t limit = state_.now.wall_us + timestamp_lead_max_us + clock_error_us;
  for (std::uint64_t* const highest : {&timestamp_, &after_missing_, &last_causal_}) {
    if (*highest > limit) *highest = 0;
  }
  if (released_timestamps_.of_subscription("") > limit) released_timestamps_ = {};
}

std::uint64_t HoldbackQueue::next_timestamp() {
  forget_future();
  return timestamp_ = std::max(state_.now.wall_us, timestamp_ + 1);
}

std::pmr::string HoldbackQueue::take_dependencies() {
  std::pmr::vector<Dependency> all(&state_.memory);
  for (const auto& [run, newest] : frontier_) {
    const auto age = std::max(state_.now.at - newest.second, Duration::zero()) / milliseconds(1);
    note_change(run);
    all.push_back({run, newest.first, static_cast<std::uint64_t>(age)});
  }
  frontier_.clear();
  if (all.size() > dependencies_max) {
    state_.host.log(Host::Severity::warning, "order-dependencies",
                    "Causal event omits its oldest dependencies: senders=" +
                        std::to_string(all.size()) + " limit=" + std::to_string(dependencies_max));
    std::ranges::sort(all, {}, &Dependency::age_ms);
    all.resize(dependencies_max);
  }
  std::pmr::string buffer(&state_.memory);
  for (const Dependency& dependency : all) append_fields(dependency, buffer);
  return buffer;
}

void HoldbackQueue::add(const Stamp& stamp, const events::User& event) {
  if (stamp.timestamp <= state_.now.wall_us + timestamp_lead_max_us) {
    timestamp_ = std::max(timestamp_, stamp.timestamp);
  }
  auto local =
      state_.make_shared<LocalEvent>(Delivery{.order = Order{std::to_underlying(stamp.kind)},
                                              .topic = stamp.topic,
                                              .sender = stamp.sender,
                                              .name = event.name,
                                              .payload = event.payload,
                                              .time = event.time,
                                              .timestamp = stamp.timestamp,
                                              .tentative_id = stamp.fallback ? stamp.timestamp : 0,
                                              .already_delivered = event.repeated},
                                     &state_.memory, state_.take_payload(event.payload));
  local->run = stamp.run;
  if (stamp.kind == StampKind::time) {
    const TimeKey key{stamp.timestamp, stamp.run};
    held_bytes_ += local->bytes();
    ++held_count_;
    by_time_.emplace(key, std::move(local));
    time_due_.emplace_back(state_.now.at + state_.options.time_delay, key, ++accepted_);
    return;
  }
  Held held{.event = std::move(local),
            .number = stamp.number,
            .received_at = state_.now.at,
            .sent_at = std::min(event.appended_at, state_.now.at),
            .dependencies = std::pmr::vector<Dependency>(&state_.memory)};
  stamp.dependencies.for_each([&](const Dependency& each) { held.dependencies.push_back(each); });
  hold(event.sender, std::move(held));
}

void HoldbackQueue::add_gap(const events::Gap& gap) {
  if (gap.sender == 0) return;  // gossip carries no ordered events
  Held held{.event = gap_event(gap.name, gap.sender == events::Gap::any_sender ? 0 : gap.count),
            .received_at = state_.now.at};
  if (gap.origin && (!gap.name.empty() || gap.origin->at.port != 0)) {
    held.request = {state_.rng.next(), gap.origin->run, gap.origin->event, gap.count};
    held.request_to = gap.origin->at;
  }
  hold(gap.sender, std::move(held));
}

void HoldbackQueue::on_topics(const TopicsResponse& response) {
  for (auto& [sender, queue] : queues_) {
    Held& held = queue.front();
    if (!held.request || held.request->id != response.id) continue;
    held.request.reset();
    held_bytes_ -= held.bytes();
    if (response.known) held.event->lost_topics = response.topics;
    held_bytes_ += held.bytes();
  }
}

// Returns like wait_for_dependencies().
Instant HoldbackQueue::wait_for_topics(Held& held) {
  const Instant now = state_.now.at;
  if (is_full()) return Instant::min();
  if (now < held.request_at) return held.request_at;
  // A gap that has waited behind a causal event still gets one attempt.
  if (held.request_at >= held.received_at + topics_timeout) return Instant::min();
  const std::string request = encode_fields(*held.request);
  held.request_to.port != 0
      ? state_.reply({.at = held.request_to, .fleet = true}, as_bytes(request))
      : state_.send(held.event->delivery.sender, as_bytes(request));
  return held.request_at = now + topics_retry_interval;
}

void HoldbackQueue::hold(std::uint64_t sender, Held held) {
  held.arrival = ++accepted_;
  held.sender = sender;
  if (held.dependencies.empty() && !held.request && !queues_.contains(sender)) return deliver(held);
  held_bytes_ += held.bytes();
  ++held_count_;
  queues_[sender].push_back(std::move(held));
}

HoldbackQueue::Run& HoldbackQueue::run_for(std::uint64_t id) {
  if (runs_.size() >= runs_max && !runs_.contains(id)) {
    // Evicts the older half at once, so that the cost per run is constant.
    std::vector<std::pair<Instant, std::uint64_t>> by_age;
    for (const auto& [other, run] : runs_) by_age.emplace_back(run.used_at, other);
    std::ranges::sort(by_age);
    for (const auto& [used_at, other] : std::span(by_age).first(runs_max / 2)) {
      runs_.erase(other);
      frontier_.erase(other);
      note_change(other);
    }
    state_.host.log(
        Host::Severity::warning, "limit:order_senders",
        "Too many senders of FIFO and causal events, forgetting the older half: limit=" +
            std::to_string(runs_max) + "; causal events may wait for order_gap_time");
  }
  Run& run = runs_[id];
  run.used_at = state_.now.at;
  return run;
}

void HoldbackQueue::note_loss(const Held& gap) {
  if (losses_.size() >= runs_max) losses_.erase(losses_.begin());
  Loss& loss = losses_[sender_in(gap.sender)];
  loss = {gap.sender, loss.events + gap.event->delivery.missed, gap.received_at};
}

// Returns true if a delivered gap covers the event. At the end of a log, no later event shows that.
bool HoldbackQueue::is_lost(const Dependency& dependency, const Run& run,
                            Instant sent_before) const {
  const auto found = losses_.find(sender_in(dependency.run));
  if (found == losses_.end()) return false;
  const Loss& loss = found->second;
  const auto held = queues_.find(loss.sender);
  return sent_before <= loss.at &&
         dependency.number - run.delivered <=
             loss.events - std::min(loss.events, run.lost_before) &&
         (held == queues_.end() || held->second.front().event->run != dependency.run);
}

// Returns Instant::min() if the event may be delivered, and otherwise the end of its wait.
Instant HoldbackQueue::wait_for_dependencies(Held& held) {
  for (; held.satisfied < held.dependencies.size(); ++held.satisfied) {
    const Dependency& dependency = held.dependencies[held.satisfied];
    if (dependency.number == 0) {
      raise_timestamp(after_missing_, held);
      continue;
    }
    const Instant sent_before =
        held.sent_at - milliseconds(std::min(dependency.age_ms, dependency_age_max_ms));
    Run& run = run_for(dependency.run);
    if (dependency.number <= std::max(run.delivered, run.skipped)) continue;
    if (sent_before < joined_at_) {
      skip_early(held, dependency);
      continue;
    }
    if (is_lost(dependency, run, sent_before)) {
      run.skipped = dependency.number;
      raise_timestamp(after_missing_, held);
      continue;
    }
    const auto holds_it = [&](const auto& queue) {
      const Held& first = queue.second.front();
      // It may also wait behind a gap or an earlier run.
      return first.event->run == dependency.run ? first.number <= dependency.number
                                                : queue.second.back().event->run == dependency.run;
    };
    const bool may_precede_join =
        run.delivered == 0 && sent_before < joined_at_ + join_margin &&
        (state_.now.at < held.received_at + join_margin ? !is_full()
                                                        : std::ranges::none_of(queues_, holds_it));
    const Instant until =
        held.received_at + (may_precede_join ? join_margin : state_.options.gap_time);
    if (state_.now.at < until && !is_full()) return until;
    // That queue's wait ends too. The timestamps prevent a cycle.
    const auto precedes = [&](const auto& queue) {
      return holds_it(queue) &&
             queue.second.front().event->delivery.timestamp < held.event->delivery.timestamp;
    };
    if (std::ranges::any_of(queues_, precedes)) return Instant::max();
    // The dependency may be among the postponed events.
    if ((postponed_ || resumes_) && !released_) return state_.now.at;
    skip_early(held, dependency);
    if (may_precede_join) continue;
    raise_timestamp(after_missing_, held);
    log_.append(gap_event("", 0));
  }
  return Instant::min();
}

// The engine may still deliver a dependency that seems to precede the join. While it replays the
// events of a downtime, it may also deliver that one's causes, which have lower timestamps.
void HoldbackQueue::skip_early(const Held& held, const Dependency& dependency) {
  run_for(dependency.run).skipped = dependency.number;
  if (held.sent_at >= started_at_) return;
  const std::uint64_t effect = std::min(held.event->delivery.timestamp, state_.now.wall_us);
  after_missing_ =
      std::max(after_missing_, effect - std::min(effect / 1'000, dependency.age_ms) * 1'000);
}

void HoldbackQueue::raise_timestamp(std::uint64_t& highest, const Held& held) const {
  highest = std::max(highest, std::min(held.event->delivery.timestamp,
                                       state_.now.wall_us + timestamp_lead_max_us));
}

// The sender's log is in order, so its earlier events will not arrive any more.
void HoldbackQueue::pass_earlier(const Held& held) {
  const std::uint64_t last = std::exchange(run_for(held.event->run).delivered, held.number - 1);
  // Without a loss, a missing event precedes the join.
  if (!losses_.empty() && last != held.number - 1) raise_timestamp(after_missing_, held);
}

void HoldbackQueue::deliver(const Held& held) {
  if (held.event->lost_topics && held.event->lost_topics->empty()) return;
  if (held.number == 0) {
    note_loss(held);
  } else {
    pass_earlier(held);
    Run& run = run_for(held.event->run);
    Delivery& delivery = held.event->delivery;
    delivery.late =
        held.number <= run.skipped || delivery.timestamp < std::min(after_missing_, last_causal_);
    if (delivery.order == Order::causal) raise_timestamp(last_causal_, held);
    run.delivered = held.number;
    if (const auto loss = losses_.find(sender_in(held.sender)); loss != losses_.end())
      run.lost_before = loss->second.events;
    note_change(held.event->run);
  }
  // Members that never receive the event must not wait for it as a dependency.
  if (held.number != 0 && state_.host.reaches_all_members(held.event->delivery.sender)) {
    for (const Dependency& covered : held.dependencies) {
      const auto known = frontier_.find(covered.run);
      if (known == frontier_.end() || covered.number == 0 || known->second.first > covered.number)
        continue;
      frontier_.erase(known);
      note_change(covered.run);
    }
    if (held.event->run != state_.run) frontier_[held.event->run] = {held.number, held.sent_at};
  }
  log_.append(held.event);
}

// Returns true if the verification of a due event has to wait for a later poll. A full queue waits
// too, because the host passes no further events meanwhile.
bool HoldbackQueue::postpones(const LocalEvent& event) {
  if (!state_.options.authorize || released_) return false;
  // The host can keep no digest of a large payload without an owner.
  const Bytes payload = event.delivery.payload;
  if ((needs_digest(payload) && !event.payload_owner) ||
      state_.host.may_read_entry(event.payload_owner, payload, true))
    return false;
  postponed_ = true;
  return true;
}

Instant HoldbackQueue::drain(std::pmr::deque<Held>& queue) {
  for (; !queue.empty(); queue.pop_front()) {
    Held& held = queue.front();
    if (held.number != 0) pass_earlier(held);
    const Instant until = held.request ? wait_for_topics(held) : wait_for_dependencies(held);
    if (until != Instant::min()) return until;
    if (postpones(*held.event)) return state_.now.at;
    held_bytes_ -= held.bytes();
    --held_count_;
    deliver(held);
  }
  return Instant::max();
}

Instant HoldbackQueue::release_by_time() {
  forget_future();
  for (; !time_due_.empty(); time_due_.pop_front()) {
    const auto& [due, key, arrival] = time_due_.front();
    if (!by_time_.contains(key)) continue;
    if (due > state_.now.at && !is_full()) return due;
    while (!by_time_.empty() && by_time_.begin()->first <= key) {
      if (postpones(*by_time_.begin()->second)) return state_.now.at;
      LocalEventPtr event = std::move(by_time_.extract(by_time_.begin()).mapped());
      Delivery& delivery = event->delivery;
      delivery.late = delivery.timestamp < released_timestamps_.of(hash_topic(delivery.topic));
      released_timestamps_.raise(
          hash_topic(delivery.topic),
          std::min(delivery.timestamp, state_.now.wall_us + timestamp_lead_max_us));
      held_bytes_ -= event->bytes();
      --held_count_;
      log_.append(std::move(event));
    }
  }
  return Instant::max();
}

Instant HoldbackQueue::poll() {
  resumes_ = std::exchange(postponed_, false);
  const Instant time_due = release_by_time();
  // A pass can satisfy the dependencies of a sender that it has already visited, so the loop ends
  // after a pass that follows one without a delivery.
  Instant due = Instant::max();
  for (int quiet_passes = 0; quiet_passes < 2 && !queues_.empty();) {
    const std::size_t before = held_count_;
    due = Instant::max();
    for (auto at = queues_.begin(); at != queues_.end();) {
      due = std::min(due, drain(at->second));
      at = at->second.empty() ? queues_.erase(at) : std::next(at);
    }
    quiet_passes = held_count_ == before ? quiet_passes + 1 : 0;
  }
  return std::min(time_due, due);
}

}  // namespace starling::order
