#include "sim/lab/model.h"

#include <algorithm>
#include <cmath>

#include "sim/lab/model_run.h"
#include "wire/log_messages.h"
#include "wire/sync.h"

namespace starling::sim::lab {
namespace {

constexpr std::uint32_t requests_max = 8;  // consecutive requests; the next id resets the count
// Probes are generated for one slice of the members at a time.
constexpr std::uint32_t slices = 64;
// A stopped member returns after this many probe intervals.
constexpr std::uint32_t away_intervals = 5;
// Time limit of a run: over an hour with wan timing, yet below 2^32 microseconds.
constexpr std::uint32_t timeout_intervals = 800;

std::uint32_t starling_peers_of(const Experiment& experiment) {
  const double serf_peers = experiment.serf_share * experiment.members;
  return experiment.members - static_cast<std::uint32_t>(std::lround(serf_peers));
}

Duration tick_of(const Experiment& experiment) {
  return std::clamp<Duration>(experiment.latency.low() / 10, std::chrono::microseconds(10),
                              std::chrono::milliseconds(1));
}

Duration farthest(const Experiment& experiment) {
  const Timing& timing = experiment.timing;
  const Duration last_timeout = tree_ack_timeout(2 * experiment.latency.mean(), tree_attempts_max);
  return std::max({experiment.uses_tree() ? last_timeout : Duration::zero(),
                   experiment.latency.high(), timing.gossip_interval, timing.event_interval,
                   timing.ask_again, timing.probe_interval / slices});
}

}  // namespace

Model::Model(const Experiment& experiment, std::uint64_t seed)
    : experiment_(experiment),
      tick_(tick_of(experiment)),
      members_(experiment.members),
      starling_peers_(starling_peers_of(experiment)),
      rule_(completed(experiment.rule, starling_peers_)),
      fanout_(std::min<std::uint32_t>(rule_.fanout, std::max(starling_peers_, 1u) - 1)),
      window_(ticks(experiment.timing.probe_interval / slices)),
      counts_duplicates_(rule_.kind == StopKind::saturate),
      gossips_(rule_.kind == StopKind::count || starling_peers_ < members_),
      sizes_(wire_sizes(experiment.rule, experiment.event_bytes)),
      walks_(members_, seed),
      tree_(experiment.uses_tree() ? starling_peers_ : 0, Random(seed).fork("tree")),
      random_(seed),
      calendar_(ticks(farthest(experiment)) + 2),
      flags_(members_),
      states_(members_) {
  for (std::size_t sent = 0; sent < queue_.size(); ++sent) {
    queue_[sent] = next_step({.kind = StopKind::count}, {.sent = static_cast<std::uint8_t>(sent)},
                             members_, 0);
  }
  arrivals_.reserve(members_);
  missing_ = starling_peers_;
}

// Returns the ticks until a periodic round, whose phase is random unless rounds are synchronous.
std::uint32_t Model::until_round(std::uint32_t interval) {
  if (experiment_.in_step) {
    return interval - static_cast<std::uint32_t>(calendar_.now() % interval);
  }
  return 1 + static_cast<std::uint32_t>(random_.below(interval));
}

void Model::pick_targets(Member member, std::uint32_t limit, std::uint32_t count) {
  targets_.clear();
  const std::uint32_t others = count - (member < count ? 1 : 0);
  if (limit >= others) {
    for (Member other = 0; other < count; ++other) {
      if (other != member) targets_.push_back(other);
    }
    return;
  }
  while (targets_.size() < limit) {
    const Member other = other_of(member, count);
    if (std::ranges::find(targets_, other) == targets_.end()) targets_.push_back(other);
  }
}

std::uint32_t Model::size_of(const Message& message) const {
  const Kind kind = message.kind;
  if (kind == Kind::event) return sizes_.event + (message.pulled ? sizes_.page : 0);
  if (kind == Kind::checksum) return sizes_.checksum;
  if (kind == Kind::equal || kind == Kind::differs) return sizes_.answer;
  const std::uint32_t known =
      experiment_.uses_tree() ? 0 : listed_events * PageRequest::known_bytes;
  return message.pulled ? sizes_.page_request + known : sizes_.id;
}

void Model::send(const Message& message, bool pushed) {
  const bool event = message.kind == Kind::event;
  count_packet(size_of(message) + (pushed && event ? crc_bytes : 0));
  if (pushed) ++outcome_.pushed;
  if (event) ++outcome_.copies;
  if (message.kind == Kind::id || message.kind == Kind::checksum) ++outcome_.ids;
  // Skip delivery to a member that has the event (the usual case), unless duplicates are counted.
  const bool spreads = message.kind == Kind::event || message.kind == Kind::id;
  if (spreads && is(message.to, has) && !counts_duplicates_) return;
  deliver(message);
}

void Model::learn(Member member, std::uint8_t hop) {
  flags_[member] |= has;
  if (!is(member, churned)) {
    const auto us = std::chrono::duration_cast<std::chrono::microseconds>(
        tick_ * static_cast<Duration::rep>(calendar_.now()));
    arrivals_.push_back({static_cast<std::uint32_t>(us.count()), member});
    if (is_starling_peer(member)) --missing_;
  }
  State& state = states_[member];
  if (state.found) ++outcome_.repaired;
  state.progress.hop = hop;
  if (gossips_) {
    later(until_round(ticks(experiment_.timing.gossip_interval)), member, Kind::gossip);
  }
  if (rule_.kind == StopKind::count || experiment_.uses_tree() || !is_starling_peer(member)) return;
  if (experiment_.busy || experiment_.in_step) {
    later(until_round(ticks(experiment_.timing.event_interval)), member, Kind::round);
  } else {
    round(member);
  }
}

void Model::on_event(const Message& message) {
  if (!is(message.to, has)) return learn(message.to, message.hop);
  std::uint8_t& duplicates = states_[message.to].progress.duplicates;
  if (duplicates < 255) ++duplicates;
}

void Model::on_id(const Message& message) {
  if (is(message.to, has)) return;
  State& state = states_[message.to];
  state.announcer = message.from;
  state.found = message.from_probe;
  state.pulls = message.kind == Kind::repair;
  if (state.requests == 0) send_request(message.to);
}

void Model::send_request(Member member) {
  State& state = states_[member];
  ++state.requests;
  send({.to = state.announcer, .from = member, .kind = Kind::request, .pulled = state.pulls});
  later(ticks(experiment_.timing.ask_again), member, Kind::ask_again);
}

void Model::on_ask_again(Member member) {
  if (is(member, has)) return;
  if (states_[member].requests < requests_max) return send_request(member);
  states_[member].requests = 0;
}

void Model::on_request(const Message& message) {
  if (!is(message.to, has)) return;
  State& state = states_[message.to];
  if (experiment_.uses_tree())
    return respond(message, RepairStep::heads, sizes_.page + std::uint32_t{log_head_bytes});
  if (!message.pulled) state.effect = true;
  send({.to = message.from,
        .from = message.to,
        .hop = next_hop(state.progress),
        .pulled = message.pulled});
}

void Model::on_checksum(const Message& message) {
  const Kind answer = is(message.to, has) ? Kind::equal : Kind::differs;
  send({.to = message.from, .from = message.to, .kind = answer});
}

void Model::on_difference(const Message& message) {
  states_[message.to].effect = true;
  respond(message, RepairStep::root, sizes_.root);
}

void Model::on_ping(const Message& message) {
  if (message.piggybacked) on_event(message);
  if (piggyback(message.to, message.from)) {
    deliver(
        {.to = message.from, .from = message.to, .kind = Kind::ack, .hop = 1, .piggybacked = true});
  }
  const bool compared =
      experiment_.repair && is_starling_peer(message.to) && is_starling_peer(message.from);
  if (!compared || is(message.to, has) == is(message.from, has)) return;
  if (is(message.from, away)) return;
  const Message probe{.to = message.to, .from = message.from, .from_probe = true};
  if (experiment_.uses_tree()) return respond(probe, RepairStep::differs, sizes_.answer);
  respond(probe, RepairStep::probe, sizes_.checksum);
}

// Both members pull, unless the recipient lacks the event. The pull of the other is empty.
void Model::on_root(const Message& message) {
  if (is(message.to, has) == is(message.from, has)) return;
  if (is(message.to, has)) {
    count_packet(size_of({.kind = Kind::request, .pulled = true}));
    count_packet(sizes_.page);
    respond(message, RepairStep::root, sizes_.root);
  } else if (states_[message.to].requests == 0) {
    on_id(message);
  }
}

// Counts consecutive rounds in which no peer lacked the event. Some rules stop on that count.
void Model::count_effect(State& state) const {
  const bool compares = rule_.kind == StopKind::compare;
  if (state.progress.rounds == 0) return;
  if (state.effect) {
    state.progress.idle = 0;
  } else if (compares || state.equal >= fanout_) {
    ++state.progress.idle;
  }
  state.effect = false;
  state.equal = 0;
}

void Model::round(Member member) {
  State& state = states_[member];
  GossipProgress& progress = state.progress;
  count_effect(state);
  const auto roll = static_cast<std::uint32_t>(random_.next() >> 32);
  const Step step = next_step(rule_, progress, starling_peers_, roll);
  if (step.done) return;
  if (step.action != GossipAction::nothing) {
    const Kind kind = step.action == GossipAction::event      ? Kind::event
                      : step.action == GossipAction::checksum ? Kind::checksum
                                                              : Kind::id;
    pick_targets(member, fanout_, starling_peers_);
    for (const Member target : targets_) {
      send({.to = target, .from = member, .kind = kind, .hop = next_hop(progress)}, true);
    }
    progress.sent = static_cast<std::uint8_t>(std::min(progress.sent + fanout_, 255u));
  }
  ++progress.rounds;
  // Some rules end after one round. An ended rule never resumes.
  if (progress.rounds == 1 && next_step(rule_, progress, starling_peers_, 0).done) return;
  later(ticks(experiment_.timing.event_interval), member, Kind::round);
}

// Takes one transmission from memberlist's queue. Returns false if none is left, or if both members
// are starling peers and the event spreads between them by a rule other than `count`.
bool Model::fetch(Member from, Member to) {
  if (!queued(from)) return false;
  ++states_[from].gossiped;
  return rule_.kind == StopKind::count || !is_starling_peer(from) || !is_starling_peer(to);
}

void Model::gossip(Member member) {
  const std::uint32_t first = states_[member].gossiped;
  const std::uint32_t packets = std::min(experiment_.timing.gossip_nodes, members_ - 1);
  // The textbook model picks new targets in each round.
  if (experiment_.in_step) pick_targets(member, packets, members_);
  for (std::uint32_t i = 0; i < packets && queued(member); ++i) {
    const Member target = experiment_.in_step ? targets_[i] : walks_.target(member, first + i);
    if (fetch(member, target)) send({.to = target, .from = member, .hop = 1}, true);
  }
  if (queued(member)) later(ticks(experiment_.timing.gossip_interval), member, Kind::gossip);
}

bool Model::piggyback(Member from, Member to) {
  if (!fetch(from, to)) return false;
  ++outcome_.pushed;
  ++outcome_.copies;
  outcome_.bytes += sizes_.event + part_bytes;
  return true;
}

void Model::on_probe(const Message& message) {
  const Member prober = message.to;
  const Member target = message.from;
  const bool piggybacked = piggyback(prober, target);
  deliver({.to = target, .from = prober, .kind = Kind::ping, .hop = 1, .piggybacked = piggybacked});
}

// Schedules the next slice's probes, except those that can neither spread nor repair the event.
void Model::sweep() {
  if (experiment_.churn > 0) apply_churn();
  slice_ = (slice_ + 1) % slices;
  const Member probers = gossips_ ? members_ : experiment_.repair ? starling_peers_ : 0;
  const auto begin_of = [&](std::uint64_t slice) {
    return static_cast<Member>(slice * probers / slices);
  };
  for (Member prober = begin_of(slice_); prober < begin_of(slice_ + 1); ++prober) {
    const Member target = other_of(prober, members_);
    const bool known = is(prober, has) && is(target, has);
    if (known && !queued(prober) && !queued(target)) continue;
    ++background_;
    calendar_.put(1 + static_cast<std::uint32_t>(random_.below(window_)),
                  {.to = prober, .from = target, .kind = Kind::probe});
  }
  ++background_;
  later(window_, 0, Kind::sweep);
}

void Model::leave(Member member) {
  if (member == arrivals_.front().member || is(member, away)) return;
  if (is_starling_peer(member) && !is(member, churned) && !is(member, has)) --missing_;
  flags_[member] |= away | churned;
  const std::uint64_t length = std::uint64_t{window_} * slices * away_intervals;
  returns_.push_back({.at = calendar_.now() + length, .member = member});
}

// Stops members for the whole run. Their peers still list them as alive.
void Model::pick_dead() {
  for (std::uint32_t left = experiment_.dead_members(); left > 0;) {
    const auto member = static_cast<Member>(random_.below(members_));
    if (is(member, has) || is(member, away)) continue;
    if (is_starling_peer(member)) --missing_;
    flags_[member] |= away | churned;
    --left;
  }
}

// Restarts the members that are due and stops others. A restarted member loses its state. It has
// the event if the random peer of its join push/pull has it.
void Model::apply_churn() {
  while (!returns_.empty() && returns_.front().at <= calendar_.now()) {
    const Member member = returns_.front().member;
    returns_.pop_front();
    flags_[member] = is(other_of(member, members_), has) ? churned | has : churned;
    states_[member] = {};
  }
  leaving_ += experiment_.churn *
              std::chrono::duration<double>(experiment_.timing.probe_interval).count() / slices;
  for (; leaving_ >= 1; --leaving_) leave(static_cast<Member>(random_.below(members_)));
}

void Model::take(const Message& message) {
  if (is_idle(message)) --background_;
  if (message.kind == Kind::sweep) return sweep();
  if (is(message.to, away)) return;
  switch (message.kind) {
    case Kind::event:
    case Kind::ack:
      return on_event(message);
    case Kind::id:
      return on_id(message);
    case Kind::request:
      return on_request(message);
    case Kind::checksum:
      return on_checksum(message);
    case Kind::equal:
      ++states_[message.to].equal;
      return;
    case Kind::differs:
      return on_difference(message);
    case Kind::probe:
      return on_probe(message);
    case Kind::ping:
      return on_ping(message);
    case Kind::packet:
      return on_packet(message);
    case Kind::ack_timeout:
      return on_ack_timeout(message);
    case Kind::repair:
      return on_repair(message);
    case Kind::round:
      return round(message.to);
    case Kind::gossip:
      return gossip(message.to);
    case Kind::ask_again:
      return on_ask_again(message.to);
    case Kind::sweep:
      return;
  }
}

bool Model::over() const {
  if (calendar_.size() == 0) return true;
  const std::uint64_t timeout = std::uint64_t{window_} * slices * timeout_intervals;
  if (calendar_.now() > timeout) return true;
  return calendar_.size() == background_ && (missing_ == 0 || !experiment_.repair);
}

Outcome Model::run() {
  const auto sender =
      static_cast<Member>(random_.below(starling_peers_ > 0 ? starling_peers_ : members_));
  learn(sender, 0);
  pick_dead();
  if (experiment_.churn > 0) {
    // Start in the steady state of churn.
    const double away_s =
        std::chrono::duration<double>(experiment_.timing.probe_interval).count() * away_intervals;
    const auto gone = static_cast<std::uint32_t>(experiment_.churn * away_s);
    for (std::uint32_t i = 0; i < gone; ++i) {
      leave(static_cast<Member>(random_.below(members_)));
    }
    std::uint64_t back = 0;
    for (Return& next : returns_) {
      next.at = std::uint64_t{window_} * slices * away_intervals * ++back / (returns_.size() + 1);
    }
  }
  if (experiment_.uses_tree() && is_starling_peer(sender)) relay(sender, 0);
  slice_ = static_cast<std::uint32_t>(random_.below(slices));
  const bool probes = experiment_.repair || gossips_;
  if (experiment_.churn > 0 || (probes && members_ > 1 && !experiment_.in_step)) sweep();
  while (!over()) {
    calendar_.advance([&](const Message& message) { take(message); });
  }

  outcome_.eligible = static_cast<std::uint32_t>(
      std::ranges::count_if(flags_, [](auto flags) { return (flags & churned) == 0; }));
  outcome_.arrivals_us.reserve(arrivals_.size());
  for (const Arrival& arrival : arrivals_) {
    if (!is(arrival.member, churned)) outcome_.arrivals_us.push_back(arrival.us);
  }
  return std::move(outcome_);
}

Outcome simulate(const Experiment& experiment, std::uint64_t seed) {
  CHECK(experiment.members > 0 && experiment.members <= model_members_max);
  return Model(experiment, seed).run();
}

std::uint64_t memory_needed(const Experiment& experiment) {
  const std::uint64_t fanout = completed(experiment.rule, experiment.members).fanout;
  const std::uint64_t member = sizeof(State) + 1 + 3 * sizeof(std::uint32_t) +
                               (experiment.uses_tree() ? sizeof(TreePosition) : 0);
  // Messages to members that have the event are skipped, so about a quarter are in flight at once.
  return experiment.members * (member + sizeof(Message) * (fanout + 4) / 4) + (8u << 20);
}

// The part of the model that spreads an event along the tree of a sender log and repairs it.

void Model::relay(Member member, std::uint8_t depth) {
  // After a lost ack, a member may receive the packet again and have to cover a larger branch.
  const std::uint8_t covered = states_[member].depth;
  if (depth >= covered) return;
  states_[member].depth = depth;
  tree_.branches_of(member, depth, branches_);
  const Tree::Branch served = tree_.covered_by(member, covered);
  for (const Tree::Branch& branch : branches_) {
    if (branch.begin >= served.begin && branch.end <= served.end) continue;
    const auto child = branch.begin + static_cast<Member>(random_.below(branch.size()));
    send_to_child(
        {.to = child, .from = member, .kind = Kind::packet, .hop = branch.depth, .step = 1});
  }
}

// Decides now whether the ack will arrive, so that only failed attempts need a timer.
void Model::send_to_child(const Message& packet) {
  count_log_packet(sizes_.log_data);
  ++outcome_.copies;
  ++outcome_.pushed;
  if (!random_.chance(experiment_.loss) && !is(packet.to, away)) {
    calendar_.put(ticks(experiment_.latency.sample(packet.from, packet.to, random_)), packet);
    count_log_packet(sizes_.log_ack);
    if (!random_.chance(experiment_.loss)) return;
  }
  if (packet.step == tree_attempts_max) return;
  const Duration timeout = tree_ack_timeout(2 * experiment_.latency.mean(), packet.step);
  calendar_.put(ticks(timeout), {.to = packet.from,
                                 .from = packet.to,
                                 .kind = Kind::ack_timeout,
                                 .hop = packet.hop,
                                 .step = packet.step});
}

void Model::on_packet(const Message& message) {
  if (!is(message.to, has)) learn(message.to, 1);
  relay(message.to, message.hop);
}

// A parent knows as many candidates of a branch as it makes attempts, so it repeats a candidate
// only in a smaller branch.
void Model::on_ack_timeout(const Message& message) {
  const Tree::Branch branch = tree_.covered_by(message.from, message.hop);
  send_to_child({.to = message.from + 1 < branch.end ? message.from + 1 : branch.begin,
                 .from = message.to,
                 .kind = Kind::packet,
                 .hop = message.hop,
                 .step = static_cast<std::uint8_t>(message.step + 1)});
}

void Model::respond(const Message& message, RepairStep step, std::uint32_t bytes) {
  step < RepairStep::request ? count_packet(bytes) : count_log_packet(bytes);
  deliver({.to = message.from,
           .from = message.to,
           .kind = Kind::repair,
           .step = static_cast<std::uint8_t>(step),
           .from_probe = message.from_probe});
}

// The next comparison replaces an exchange that a loss has interrupted.
void Model::on_repair(const Message& message) {
  const bool has_event = is(message.to, has);
  switch (RepairStep{message.step}) {
    case RepairStep::probe:
      if (has_event != is(message.from, has)) respond(message, RepairStep::differs, sizes_.answer);
      return;
    case RepairStep::differs:
      return respond(message, RepairStep::root, sizes_.root);
    case RepairStep::root:
      return on_root(message);
    case RepairStep::heads:
      if (!has_event) respond(message, RepairStep::request, sizes_.log_request);
      return;
    case RepairStep::request:
      ++outcome_.copies;
      count_log_packet(sizes_.log_status);
      return respond(message, RepairStep::data, sizes_.log_data);
    case RepairStep::data:
      if (has_event) return;
      states_[message.to].found = true;
      return learn(message.to, 1);
  }
}

}  // namespace starling::sim::lab
