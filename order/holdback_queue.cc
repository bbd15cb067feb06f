#include "order/holdback_queue.h"

#include <algorithm>
#include <utility>

#include "wire/base/check.h"

namespace starling::order {

namespace {

constexpr std::size_t recent_max = 16'384;
// A larger jump of the wall clock, in microseconds, counts as a step. Slewing moves it less.
constexpr std::uint64_t clock_steps_min = 1'000'000;

Stamp stamp_of(Bytes raw) {
  const auto stamp = decode_stamp(raw);
  CHECK(stamp);  // validated on receipt
  return *stamp;
}

std::vector<std::byte> copy_of(Bytes bytes) {
  return {bytes.begin(), bytes.end()};
}

}  // namespace

// ---- topics and chains --------------------------------------------------------------------------

HoldbackQueue::Topic& HoldbackQueue::topic_of(std::string_view name) {
  const auto found = topics_.find(name);
  if (found != topics_.end()) return found->second;
  Topic& topic = topics_[std::string(name)];
  topic.name = name;
  topic.number = topics_made_++;
  topic_numbers_[topic.number] = &topic;
  return topic;
}

HoldbackQueue::Chain& HoldbackQueue::chain_for(const Stamp& stamp) {
  const ChainId id = chain_of(stamp);
  const auto found = chains_.find(id);
  if (found != chains_.end()) return found->second;
  if (chains_.size() >= limits_.chains_max) forget_chains();
  Topic& topic = topic_of(stamp.topic);
  ++topic.chains;
  Chain& chain = chains_[id];
  chain.id = id;
  chain.order = stamp.order;
  chain.topic = &topic;
  if (stamp.order != Order::total) chain.sender = stamp.sender;
  return chain;
}

// Evicts the least recently used eighth of the chains in one batch, to amortize the full scan.
void HoldbackQueue::forget_chains() {
  std::vector<std::pair<std::uint64_t, ChainId>> quiet;
  for (const auto& [id, chain] : chains_) {
    if (chain.held.empty()) quiet.emplace_back(chain.used, id);
  }
  const std::size_t count = std::min(quiet.size(), std::max<std::size_t>(chains_.size() / 8, 1));
  const auto end = quiet.begin() + static_cast<std::ptrdiff_t>(count);
  std::ranges::nth_element(quiet, end);
  for (const auto& [used, id] : std::span(quiet).first(count)) {
    const Chain& chain = chains_.at(id);
    if (is_plausible(chain.done)) forgotten_ = std::max(forgotten_, chain.done);
    Topic& topic = *chain.topic;
    topic.frontier.erase(id);
    waiting_for_.erase(id);
    if (chain.order == Order::total) missing_.erase(topic.name);
    chains_.erase(id);
    --topic.chains;
    forget_if_unused(topic);
  }
}

void HoldbackQueue::forget_if_unused(Topic& topic) {
  if (topic.chains > 0 || !topic.by_time.empty()) return;
  topic_numbers_.erase(topic.number);
  topics_.erase(topics_.find(topic.name));
}

// ---- dependencies -------------------------------------------------------------------------------

// Shifts the join time when the wall clock is stepped.
void HoldbackQueue::set_clock(Instant now, Hlc clock) {
  const std::uint64_t since_last =
      static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::microseconds>(now - now_).count());
  const std::uint64_t expected = to_number(clock_) + since_last;
  const std::uint64_t here = to_number(clock);
  const bool was_set = here > expected + clock_steps_min || here + clock_steps_min < expected;
  if (since_ && clock_ != Hlc{} && was_set) since_ = Hlc{to_number(*since_) + here - expected};
  clock_ = clock;
  now_ = now;
}

// Estimates this member's join time on the chain's clock. Events arrive soon after they are
// stamped, so `hlc` approximates that clock. The least delayed event gives the best estimate.
void HoldbackQueue::compare_clocks(Chain& chain, Hlc hlc) const {
  if (!since_ || chain.done != Hlc{}) return;
  const std::uint64_t since = to_number(*since_), there = to_number(hlc), here = to_number(clock_);
  const std::uint64_t joined = there >= here ? since + std::min(there - here, head_lead_max)
                                             : since - std::min(since, here - there);
  chain.joined = std::max(chain.joined, Hlc{joined});
}

bool HoldbackQueue::surely_before_us(const Chain& chain, Hlc hlc) const {
  return since_ && to_number(hlc) + hlc_lead_max < to_number(chain.joined);
}
bool HoldbackQueue::maybe_before_us(const Chain& chain, Hlc hlc) const {
  return !since_ || to_number(hlc) < to_number(std::max(*since_, chain.joined)) + hlc_lead_max;
}

HoldbackQueue::Wait HoldbackQueue::wait_of(const Chain& chain, const Stamp& stamp) const {
  Wait wait;
  const auto lacks = [&](Hlc done, Hlc hlc) {
    if (hlc <= done) return false;
    if (done == Hlc{} && (hlc <= forgotten_ || surely_before_us(chain, hlc))) return false;
    wait.any = true;
    wait.surely_sent |= done != Hlc{} || !maybe_before_us(chain, hlc);
    return true;
  };
  lacks(chain.done, stamp.before);
  for (const Dependency& dependency : stamp.dependencies()) {
    if (wait.surely_sent) break;
    if (dependency.chain == chain.id) continue;
    const auto other = chains_.find(dependency.chain);
    const bool first = !wait.any;
    const Hlc done = other == chains_.end() ? Hlc{} : other->second.done;
    if (lacks(done, dependency.hlc) && first) wait.other = dependency.chain;
  }
  return wait;
}

void HoldbackQueue::hold(Instant now, Chain& chain, const OrderedEvent& event, const Wait& wait) {
  Held held{.raw_stamp = copy_of(event.raw_stamp),
            .name = std::string(event.name),
            .payload = copy_of(event.payload),
            .time = event.time,
            .already_delivered = event.already_delivered,
            .due = now + limits_.settle_time};
  if (wait.surely_sent) {
    held.due = chain.order == Order::total ? Instant::max() : now + limits_.gap_time;
  }
  held_bytes_ += held.bytes();
  dues_.insert({held.due, chain.id, event.stamp.hlc});
  if (wait.other) wait_for(*wait.other, chain);
  chain.held.emplace(event.stamp.hlc, std::move(held));
}

void HoldbackQueue::wait_for(ChainId other, Chain& chain) {
  stop_waiting(chain);
  waiting_for_[other].insert(chain.id);
  chain.waits_for = other;
}

void HoldbackQueue::stop_waiting(Chain& chain) {
  if (!chain.waits_for) return;
  const auto others = waiting_for_.find(*std::exchange(chain.waits_for, std::nullopt));
  if (others == waiting_for_.end()) return;
  others->second.erase(chain.id);
  if (others->second.empty()) waiting_for_.erase(others);
}

void HoldbackQueue::release(Chain& chain, std::map<Hlc, Held>::iterator at) {
  if (at == chain.held.begin()) stop_waiting(chain);
  held_bytes_ -= at->second.bytes();
  dues_.erase({at->second.due, chain.id, at->first});
  chain.held.erase(at);
}

// ---- delivery -----------------------------------------------------------------------------------

void HoldbackQueue::take(Instant now, Hlc clock, const OrderedEvent& event) {
  set_clock(now, clock);
  const Stamp& stamp = event.stamp;
  Chain& chain = chain_for(stamp);
  chain.used = ++events_;
  if (stamp.order == Order::time) return take_by_time(now, clock, chain, event);
  compare_clocks(chain, stamp.hlc);
  // The sequencer would return all retained events. A new member needs only those since it joined.
  if (stamp.order == Order::total && chain.seen == Hlc{} && !maybe_before_us(chain, stamp.before)) {
    chain.done = std::min(stamp.before, std::max({*since_, chain.joined, forgotten_}));
  }
  chain.seen = std::max(chain.seen, stamp.hlc);
  if (chain.held.contains(stamp.hlc)) return;
  // The range reported as lost reaches into the future and includes this newer event. Reopen it.
  if (chain.lost_after && !is_plausible(chain.done) && stamp.hlc > *chain.lost_after &&
      stamp.hlc <= chain.done) {
    chain.done = *std::exchange(chain.lost_after, std::nullopt);
  }
  if (stamp.hlc <= chain.done) {
    // The event was skipped without a gap and arrived too late.
    if (stamp.hlc <= chain.silent && !delivered_before(stamp)) {
      deliver_gap(chain, stamp.before, Hlc{to_number(stamp.hlc) + 1});
    }
    return;
  }
  const Wait wait = wait_of(chain, stamp);
  if (wait.any) {
    hold(now, chain, event, wait);
    update_missing(chain);
    return make_space();
  }
  deliver(chain, event);
  update_missing(chain);
  const auto others = waiting_for_.find(chain.id);
  if (!chain.held.empty() || others != waiting_for_.end()) advance(chain.id);
}

// Returns whether any event was delivered.
bool HoldbackQueue::deliver_ready(Chain& chain) {
  bool delivered = false;
  while (!chain.held.empty()) {
    const auto at = chain.held.begin();
    const Held& held = at->second;
    if (at->first > chain.done) {
      const Stamp stamp = stamp_of(held.raw_stamp);
      const Wait wait = wait_of(chain, stamp);
      if (wait.any && !held.forced) {
        if (wait.other) wait_for(*wait.other, chain);
        return delivered;
      }
      if (wait.surely_sent) {
        deliver_gap(chain, chain.done, stamp.hlc);
      } else if (wait.any) {
        chain.silent = stamp.before;
      }
      deliver(chain, {.raw_stamp = held.raw_stamp,
                      .stamp = stamp,
                      .time = held.time,
                      .name = held.name,
                      .payload = held.payload,
                      .already_delivered = held.already_delivered});
      delivered = true;
    }
    release(chain, at);
  }
  return delivered;
}

// Delivers the ready events of this chain, then of the chains that it was blocking.
void HoldbackQueue::advance(ChainId first) {
  std::vector<ChainId> work{first};
  bool moved = true;  // the caller has advanced the first chain
  while (!work.empty()) {
    const ChainId id = work.back();
    work.pop_back();
    const auto chain = chains_.find(id);
    if (chain == chains_.end()) continue;
    moved = deliver_ready(chain->second) || moved;
    update_missing(chain->second);
    if (!std::exchange(moved, false)) continue;
    if (const auto others = waiting_for_.extract(id)) {
      work.insert(work.end(), others.mapped().begin(), others.mapped().end());
    }
  }
}

void HoldbackQueue::deliver_gap(const Chain& chain, Hlc after, Hlc before) {
  ++chain.topic->gaps;
  reader_.on_gap({.order = chain.order,
                  .topic = chain.topic->name,
                  .sender = chain.sender,
                  .after = after,
                  .before = before});
}

void HoldbackQueue::deliver(Chain& chain, const OrderedEvent& event) {
  Topic& topic = *chain.topic;
  const Stamp& stamp = event.stamp;
  chain.done = std::max(chain.done, stamp.hlc);
  chain.lost_after.reset();
  if (is_plausible(stamp.hlc)) topic.greatest = std::max(topic.greatest, stamp.hlc);
  if (stamp.order == Order::causal) {
    for (const Dependency& named : stamp.dependencies()) {
      if (!is_plausible(stamp.hlc)) break;  // new events cannot name it, so keep its dependencies
      const auto known = topic.frontier.find(named.chain);
      if (known != topic.frontier.end() && known->second <= named.hlc) topic.frontier.erase(known);
    }
    topic.frontier[chain.id] = stamp.hlc;
  }
  if (delivered_before(stamp)) return;
  topic.last = stamp.hlc;
  ++topic.delivered;
  reader_.on_event(event);
}

bool HoldbackQueue::delivered(std::string_view topic, std::string_view sender,
                              Hlc submitted) const {
  return recent_.contains(identity_of(topic, sender, submitted));
}

bool HoldbackQueue::delivered_before(const Stamp& stamp) {
  const std::uint64_t identity = identity_of(stamp.topic, stamp.sender, submitted_hlc(stamp));
  if (!recent_.insert(identity).second) return true;
  const Recent now{.identity = identity,
                   .chain = stamp.order == Order::time ? chain_of(stamp) : ChainId{},
                   .hlc = stamp.hlc};
  if (recent_ring_.size() < recent_max) {
    recent_ring_.push_back(now);
    return false;
  }
  const Recent oldest = std::exchange(recent_ring_[recent_next_], now);
  recent_next_ = (recent_next_ + 1) % recent_max;
  recent_.erase(oldest.identity);
  if (oldest.chain == ChainId{}) return false;
  const auto chain = chains_.find(oldest.chain);
  if (chain != chains_.end()) chain->second.old = std::max(chain->second.old, oldest.hlc);
  return false;
}

// ---- timeouts -----------------------------------------------------------------------------------

// Forces delivery up to `up_to`, including held dependencies in other chains. Dependencies have
// lower timestamps, so they are delivered first.
void HoldbackQueue::skip_to(ChainId first, Hlc up_to) {
  std::set<std::pair<Hlc, ChainId>> all;
  std::vector<Dependency> work{{first, up_to}};
  std::unordered_map<ChainId, Hlc> walked;  // the highest id visited in each chain
  while (!work.empty()) {
    const Dependency part = work.back();
    work.pop_back();
    const auto chain = chains_.find(part.chain);
    if (chain == chains_.end()) continue;
    const auto& held = chain->second.held;
    Hlc& begun = walked[part.chain];
    for (auto at = held.upper_bound(begun); at != held.end() && at->first <= part.hlc; ++at) {
      all.insert({at->first, part.chain});
      const Stamp stamp = stamp_of(at->second.raw_stamp);
      work.insert(work.end(), stamp.dependencies().begin(), stamp.dependencies().end());
    }
    begun = std::max(begun, part.hlc);
  }
  for (const auto& [hlc, id] : all) {
    Chain& chain = chains_.at(id);
    const auto held = chain.held.find(hlc);
    if (held == chain.held.end()) continue;
    held->second.forced = true;
    advance(id);
  }
}

// Handles the first events of a total order topic. Predecessors sent since joining are fetched; if
// there are none, the topic starts here.
void HoldbackQueue::begin_topic(Chain& chain) {
  const auto& [hlc, held] = *chain.held.begin();
  const Hlc begin = std::max(chain.joined, forgotten_);
  if (chain.joined == Hlc{} || stamp_of(held.raw_stamp).before <= begin) {
    return skip_to(chain.id, hlc);
  }
  chain.done = begin;
  update_missing(chain);
}

void HoldbackQueue::poll(Instant now, Hlc clock) {
  set_clock(now, clock);
  while (!dues_.empty() && dues_.begin()->at <= now) {
    const Due due = *dues_.begin();
    Chain& chain = chains_.at(due.chain);
    if (chain.order != Order::total) {
      skip_to(due.chain, due.hlc);
    } else if (chain.done == Hlc{}) {
      begin_topic(chain);
    } else {
      // The topic has started, so wait without a timeout and fetch the missing events.
      dues_.erase(dues_.begin());
      dues_.insert({chain.held.at(due.hlc).due = Instant::max(), due.chain, due.hlc});
      update_missing(chain);
    }
  }
  while (!time_dues_.empty() && time_dues_.begin()->at <= now) {
    const TimeDue due = *time_dues_.begin();
    deliver_by_time(*topic_numbers_.at(due.topic), due.sort_key);
  }
}

void HoldbackQueue::make_space() {
  while (held_bytes_ > limits_.held_bytes_max) {
    if (!dues_.empty() && dues_.rbegin()->at == Instant::max()) {
      // Total order: drop the newest event of a chain. It is fetched again later.
      Chain& chain = chains_.at(dues_.rbegin()->chain);
      release(chain, std::prev(chain.held.end()));
    } else if (!dues_.empty()) {
      const Due first = *dues_.begin();
      skip_to(first.chain, first.hlc);
    } else {
      const TimeDue first = *time_dues_.begin();
      deliver_by_time(*topic_numbers_.at(first.topic), first.sort_key);
    }
  }
}

// ---- timestamp order ----------------------------------------------------------------------------

void HoldbackQueue::take_by_time(Instant now, Hlc clock, Chain& chain, const OrderedEvent& event) {
  Topic& topic = *chain.topic;
  // A duplicate, or so late that its successors have left the deduplication window.
  if (event.stamp.hlc <= chain.old) return;
  const std::pair<Hlc, std::string> sort_key{event.stamp.hlc, event.stamp.sender};
  if (sort_key == topic.last_by_time || topic.by_time.contains(sort_key)) return;
  if (sort_key < topic.last_by_time) {
    OrderedEvent late = event;
    late.late = true;
    return deliver(chain, late);
  }
  // An event from a fast clock is held no longer than the delay.
  const std::uint64_t age =
      to_number(clock) - std::min(to_number(clock), to_number(event.stamp.hlc));
  const Duration gone = std::chrono::microseconds(
      static_cast<std::int64_t>(std::min<std::uint64_t>(age, hlc_lead_max * 1'000)));
  Held held{.raw_stamp = copy_of(event.raw_stamp),
            .name = std::string(event.name),
            .payload = copy_of(event.payload),
            .time = event.time,
            .already_delivered = event.already_delivered,
            .due = now + std::max<Duration>(limits_.time_delay - gone, Duration::zero())};
  held_bytes_ += held.bytes();
  time_dues_.insert({held.due, topic.number, sort_key});
  topic.by_time.emplace(sort_key, std::move(held));
  make_space();
}

void HoldbackQueue::deliver_by_time(Topic& topic, const std::pair<Hlc, std::string>& up_to) {
  while (!topic.by_time.empty() && topic.by_time.begin()->first <= up_to) {
    const auto node = topic.by_time.extract(topic.by_time.begin());
    const Held& held = node.mapped();
    held_bytes_ -= held.bytes();
    time_dues_.erase({held.due, topic.number, node.key()});
    if (is_plausible(node.key().first)) topic.last_by_time = node.key();
    // The event's chain may have been evicted.
    Chain passing{.order = Order::time, .topic = &topic};
    deliver(passing, {.raw_stamp = held.raw_stamp,
                      .stamp = stamp_of(held.raw_stamp),
                      .time = held.time,
                      .name = held.name,
                      .payload = held.payload,
                      .already_delivered = held.already_delivered});
  }
  forget_if_unused(topic);
}

// ---- queries ------------------------------------------------------------------------------------

// A member behind a partition may still lack events older than gap_time, so they are listed too.
// Too many dependencies would make publishing fail, so only the newest that fit are added.
std::vector<Dependency> HoldbackQueue::frontier(std::string_view topic, Hlc clock) const {
  constexpr std::size_t names_with_old_max = 16;
  const auto found = topics_.find(topic);
  if (found == topics_.end()) return {};
  std::vector<Dependency> all, old;
  const auto waits = static_cast<std::uint64_t>(limits_.gap_time / std::chrono::microseconds(1));
  for (const auto& [chain, hlc] : found->second.frontier) {
    (to_number(hlc) + waits >= to_number(clock) ? all : old).push_back({chain, hlc});
  }
  std::ranges::sort(old, std::greater(), &Dependency::hlc);
  for (std::size_t i = 0; i < old.size() && all.size() < names_with_old_max; ++i) {
    all.push_back(old[i]);
  }
  std::ranges::sort(all, {}, &Dependency::chain);  // the order that stamps require
  return all;
}

Hlc HoldbackQueue::greatest(std::string_view topic) const {
  const auto found = topics_.find(topic);
  return found == topics_.end() ? Hlc{} : found->second.greatest;
}

std::vector<HoldbackQueue::TopicState> HoldbackQueue::topics() const {
  std::map<std::string_view, TopicState> states;
  for (const auto& [name, topic] : topics_) {
    states[name] = {.topic = name,
                    .last = topic.last,
                    .delivered = topic.delivered,
                    .gaps = topic.gaps,
                    .held = topic.by_time.size()};
  }
  for (const auto& [id, chain] : chains_) {
    if (chain.held.empty()) continue;
    TopicState& state = states[chain.topic->name];
    state.held += chain.held.size();
    const Stamp first = stamp_of(chain.held.begin()->second.raw_stamp);
    const std::string source = chain.order == Order::total ? "the sequencer" : chain.sender;
    state.waits_for = "events of " + source + " before " + std::to_string(to_number(first.hlc));
  }
  std::vector<TopicState> all;
  for (auto& [name, state] : states) all.push_back(std::move(state));
  return all;
}

}  // namespace starling::order
