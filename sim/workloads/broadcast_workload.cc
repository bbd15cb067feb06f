#include "sim/workloads/broadcast_workload.h"

#include <algorithm>
#include <cstring>

namespace starling::sim {

namespace {

constexpr std::size_t copied_bytes_max = 4'000;  // larger payloads are borrowed
constexpr Duration submit_delay = std::chrono::microseconds(100);

std::vector<bool> serf_peer_flags(const World& world) {
  std::vector<bool> flags;
  for (const NodeId node : world.all_nodes()) flags.push_back(is_serf_peer(world.options(), node));
  return flags;
}

// Returns bytes that differ for each event and offset, so that a misplaced packet is detected.
std::vector<std::byte> random_payload(Random random, std::size_t bytes) {
  std::vector<std::byte> payload(bytes);
  for (std::size_t at = 0; at < bytes; at += sizeof(std::uint64_t)) {
    const std::uint64_t word = random.next();
    std::memcpy(&payload[at], &word, std::min(sizeof word, bytes - at));
  }
  return payload;
}

// Each process numbers its own commands.
std::uint64_t unique_request(ProcessId process, std::uint64_t request_id) {
  return request_id + (index_of(process.node) << 36) + (std::uint64_t{process.generation} << 26);
}

}  // namespace

BroadcastWorkload::BroadcastWorkload(World& world, Random random)
    : world_(world),
      random_(random),
      checker_(serf_peer_flags(world), world.options().serf.event_slots),
      senders_(world.options().nodes) {
  for (const NodeId node : world.all_nodes()) {
    if (is_serf_peer(world.options(), node)) serf_peers_.push_back(node);
  }
  world.add_listener([this](Instant, NodeId node, const Event& event) { on_event(node, event); });
  world.set_command_hook([this](NodeId node, const Command& command) {
    if (const auto* const event = std::get_if<commands::UserEvent>(&command.what)) {
      checker_.on_submitted(world_.now(), process_of(node),
                            unique_request(process_of(node), command.request_id), *event);
    }
  });
}

void BroadcastWorkload::send(NodeId node, const Burst& burst) {
  if (!world_.running(node)) return;
  Sender& sender = senders_[index_of(node)];
  if (sender.generation != world_.generation(node))
    sender = {.generation = world_.generation(node)};
  world_.trace().note(world_.now(), name_of(node) + " sends " + std::to_string(burst.events) +
                                        " events of " + std::to_string(burst.payload_bytes) +
                                        " bytes from number " + std::to_string(submitted_));
  sender.bursts.push_back(burst);
  submit(node);
}

// Fills the command ring. The next completion triggers another call.
void BroadcastWorkload::submit(NodeId node) {
  Sender& sender = senders_[index_of(node)];
  if (sender.generation != world_.generation(node)) return;
  while (!sender.bursts.empty()) {
    Burst& burst = sender.bursts.front();
    const std::string name = std::string(workload_event_prefix) + std::to_string(submitted_);
    std::vector<std::byte> payload =
        random_payload(random_.fork("payload", submitted_), burst.payload_bytes);
    const bool borrowed = payload.size() > copied_bytes_max;
    commands::UserEvent event{.name = name, .gossip = burst.gossip, .starling_only = true};
    (borrowed ? event.borrowed_payload : event.payload) = payload;
    if (!world_.command(node, event)) return;
    std::vector<std::byte>& kept = sender.pending[world_.last_request_id()];
    if (borrowed) kept = std::move(payload);
    ++submitted_;
    world_.report().add(borrowed ? Count::large_events_sent : Count::small_events_sent);
    if (--burst.events == 0) sender.bursts.pop_front();
  }
}

BroadcastWorkload::Burst BroadcastWorkload::pick_burst(NodeId node) {
  const std::uint64_t roll = random_.below(20);
  if (roll < 11 || is_serf_peer(world_.options(), node)) {
    return {.events = 1, .payload_bytes = random_.below(300)};
  }
  if (roll < 14) return {.events = random_.between(2, 60), .payload_bytes = random_.below(3'000)};
  if (roll < 17) {
    return {.events = random_.between(300, 3'000), .payload_bytes = random_.below(130)};
  }
  return {.events = random_.between(1, 2), .payload_bytes = random_.between(5'000, 400'000)};
}

void BroadcastWorkload::schedule_for(Duration length) {
  const auto pick_node = [&] { return node_id(random_.below(senders_.size())); };
  std::vector<NodeId> senders(random_.between(1, 4));
  std::ranges::generate(senders, pick_node);
  const Instant begin = world_.now();
  std::vector<Instant> times;
  for (std::uint64_t left = random_.between(4, 14); left > 0; --left) {
    const NodeId node = senders[random_.below(senders.size())];
    // Some bursts start together, so that they compete for windows and for the store.
    const bool together = !times.empty() && random_.chance(0.3);
    times.push_back(together ? times.back() : begin + random_.between(Duration::zero(), length));
    world_.at_instant(times.back(), [this, node, burst = pick_burst(node)] { send(node, burst); });
  }
  if (faultless_) return;
  // Random faults rarely hit a burst, which lasts only milliseconds. These faults are aimed at one.
  for (std::uint64_t left = random_.below(4); left > 0; --left) {
    const Instant burst = times[random_.below(times.size())];
    // Separate statements, because compilers evaluate the operands of an expression in any order.
    const Duration earlier = std::chrono::milliseconds(random_.below(2));
    const Duration later = random_.across(std::chrono::microseconds(10), std::chrono::seconds(1));
    const Instant from = std::min(burst + later - earlier, begin + length);
    const Instant until =
        std::min(from + random_.across(std::chrono::milliseconds(5), length), begin + length);
    const NodeId node = random_.chance(0.3) ? senders.front() : pick_node();
    if (random_.chance(0.6)) {
      world_.at_instant(from, [this, node] {
        world_.report().add(Count::slow_consumers);
        world_.pause_logs(node, true);
      });
      world_.at_instant(until, [this, node] { world_.pause_logs(node, false); });
    } else {
      world_.at_instant(from,
                        [this, node, dark = random_.chance(0.5)] { world_.stop(node, dark); });
      world_.at_instant(until, [this, node] { world_.start(node); });
    }
  }
}

bool BroadcastWorkload::knows_serf_member(NodeId node) const {
  return std::ranges::any_of(serf_peers_, [&](NodeId peer) {
    return world_.checkers().serf().row(node, peer).status == MemberStatus::alive;
  });
}

void BroadcastWorkload::on_event(NodeId node, const Event& event) {
  if (world_.joined(node)) checker_.on_founded(world_.now(), process_of(node));
  if (const auto* const user = event.as<events::User>()) {
    checker_.on_user(world_.now(), process_of(node), *user);
  } else if (const auto* const gap = event.as<events::Gap>()) {
    world_.report().add(Count::event_gaps);
    checker_.on_gap(world_.now(), process_of(node), *gap);
  } else if (const auto* const done = event.as<events::Done>()) {
    events::Done unique = *done;
    unique.request_id = unique_request(process_of(node), done->request_id);
    checker_.on_done(event.at, unique, knows_serf_member(node));
    Sender& sender = senders_[index_of(node)];
    if (sender.pending.erase(done->request_id) == 1 && done->result != CommandResult::ok &&
        !world_.leaving(node)) {
      world_.checkers().violations().add(Rule::unexpected_completion, world_.now(), node,
                                         "user event: " + std::string(to_text(done->result)));
    }
    if (sender.bursts.empty() || std::exchange(sender.retry_scheduled, true)) return;
    world_.at_instant(world_.now() + submit_delay, [this, node] {
      senders_[index_of(node)].retry_scheduled = false;
      submit(node);
    });
  } else if (const auto* const member = event.as<events::Member>()) {
    if (!faultless_ || member->change != MemberEventKind::failed) return;
    world_.checkers().violations().add(Rule::false_failure, world_.now(), node,
                                       std::string(member->name));
  }
}

std::size_t BroadcastWorkload::unacknowledged() const {
  std::size_t count = 0;
  for (const NodeId node : world_.all_nodes()) {
    const Sender& sender = senders_[index_of(node)];
    if (!world_.running(node) || sender.generation != world_.generation(node)) continue;
    count += sender.pending.size();
    for (const Burst& burst : sender.bursts) count += burst.events;
  }
  return count;
}

void BroadcastWorkload::expect_all(Duration bound) {
  std::vector<ProcessId> running;
  for (const NodeId node : world_.all_nodes()) {
    if (world_.running(node)) running.push_back(process_of(node));
  }
  const Instant end = world_.now() + bound;
  Violations& violations = world_.checkers().violations();
  if (!world_.run_until(end, [&] { return unacknowledged() == 0; })) {
    violations.add(Rule::completion_missing, world_.now(), NodeId{0},
                   std::to_string(unacknowledged()) + " user events");
  }
  BroadcastChecker::Verdict verdict;
  // A verdict reads the whole history, so the intervals between verdicts double.
  for (Duration step = std::chrono::milliseconds(500);; step *= 2) {
    world_.run_until(std::min(world_.now() + step, end));
    verdict = checker_.judge(world_.now(), running, !faultless_);
    if (verdict.missing.empty() || world_.now() >= end) break;
  }
  for (const std::vector<Violation>* const list : {&verdict.wrong, &verdict.missing}) {
    for (const Violation& each : *list)
      violations.add(each.rule, each.at, each.observer, each.text);
  }
  faultless_ = false;
}

}  // namespace starling::sim
