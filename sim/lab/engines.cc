#include "sim/lab/engines.h"

#include <algorithm>
#include <cmath>
#include <unordered_map>

#include "sim/lab/tree.h"
#include "sim/lab/wire_sizes.h"
#include "sim/world/bounds.h"
#include "sim/world/convergence.h"
#include "sim/world/probe.h"
#include "wire/envelope.h"
#include "wire/extension.h"
#include "wire/log_messages.h"
#include "wire/serf_messages.h"

namespace starling::sim::lab {
namespace {

constexpr std::uint32_t event_bytes_max = 1'000;  // a larger event does not fit into a datagram
constexpr std::uint32_t probes_waited_for = 60;   // probe intervals until a member counts as missed
constexpr EnvelopeLimits limits{.inflated_bytes_max = 1 << 12, .nesting_max = 2, .parts_max = 128};

// Counts the traffic that one event causes.
class Tally {
 public:
  explicit Tally(std::size_t members)
      : workspace_(EnvelopeDecoder::workspace_bytes(limits)),
        envelope_decoder_(limits, workspace_),
        by_probe_(members, false) {}

  void packet(NodeId from, NodeId to, Bytes datagram) {
    envelope_decoder_.reset();
    const auto parts = std::span(parts_).first(
        envelope_decoder_.decode_envelope(datagram, {}, cipher_, parts_).parts);
    std::size_t bytes = 0;
    std::size_t messages = 0;
    for (const Bytes part : parts) {
      if (!take({from, to}, part)) continue;
      ++messages;
      bytes += part.size() + compound_part_overhead_bytes;
    }
    if (messages == 0) return;
    // If the packet also carries unrelated messages, it would have been sent anyway, so count only
    // the event's bytes.
    const bool alone = messages == parts.size();
    outcome_.packets += alone ? 1 : 0;
    outcome_.bytes += alone ? packet_bytes(static_cast<std::uint32_t>(datagram.size())) : bytes;
  }

  void arrival(NodeId at, Duration after) {
    const auto us = std::chrono::duration_cast<std::chrono::microseconds>(after);
    outcome_.arrivals_us.push_back(static_cast<std::uint32_t>(us.count()));
    if (by_probe_[index_of(at)]) ++outcome_.repaired;
  }
  std::size_t arrivals() const { return outcome_.arrivals_us.size(); }

  Outcome outcome(std::uint32_t eligible) && {
    outcome_.eligible = eligible;
    std::ranges::sort(outcome_.arrivals_us);
    return std::move(outcome_);
  }

 private:
  struct Route {
    NodeId from, to;
    std::uint32_t number() const {
      return static_cast<std::uint32_t>(from) << 16 | static_cast<std::uint32_t>(to);
    }
    Route back() const { return {to, from}; }
  };
  // Why a response is expected: because of the stop rule, or because a probe started a repair.
  enum class Cause : std::uint8_t { nothing, by_rule, by_probe };

  // Counts a message. Returns false if it is unrelated to the event.
  bool take(Route route, Bytes message) {
    if (message[0] == std::byte{extension_message_type}) {
      const auto extension = decode_extension(message.subspan(1));
      CHECK(extension.has_value());
      return std::visit([&](const auto& body) { return on(route, body); }, extension->body);
    }
    if (message[0] == std::byte{log_message_type}) {
      const Decoded<LogMessage> decoded = decode_log_message(message.subspan(1));
      CHECK(decoded.has_value());
      return on_log(route, *decoded);
    }
    const bool event = message.size() > 1 &&
                       message[0] == std::byte{static_cast<std::uint8_t>(MessageType::user)} &&
                       message[1] == std::byte{static_cast<std::uint8_t>(SerfType::user_event)};
    if (!event) return false;
    ++outcome_.copies;
    if (take_cause(route) == Cause::nothing) count_push(route, Cause::by_rule, 1);
    return true;
  }
  bool on_log(Route route, const LogMessage& message) {
    if (const auto* const data = std::get_if<LogData>(&message)) {
      ++outcome_.copies;
      count_push(route, data->repair ? Cause::by_probe : Cause::by_rule, 1);
    }
    return true;
  }
  // Counts an event or id that was sent without a request for the event.
  void count_push(Route route, Cause why, std::size_t count) {
    if (why != Cause::by_probe) outcome_.pushed += count;
    by_probe_[index_of(route.to)] = why == Cause::by_probe;
  }
  Cause take_cause(Route route) {
    const auto entry = expected_.find(route.number());
    if (entry == expected_.end()) return Cause::nothing;
    return std::exchange(entry->second, Cause::nothing);
  }

  bool on(Route route, const EventIHave& message) {
    outcome_.ids += message.ids.size();
    count_push(route, take_cause(route), message.ids.size());
    return true;
  }
  bool on(Route route, const EventIWant&) {
    expected_[route.back().number()] = Cause::by_rule;
    return true;
  }
  bool on(Route route, const ComparisonMessage& message) {
    const bool of_events = message.set == ComparisonMessage::Set::events;
    if (const auto* const probe = std::get_if<SetProbe>(&message.body)) {
      outcome_.ids += probe->wants_reply;
      outcome_.pushed += probe->wants_reply;
      probed_by_rule_[route.number()] = probe->wants_reply;
      return of_events;  // members probe the log heads regardless of the event
    }
    const auto* const step = std::get_if<PullStep>(&message.body);
    const auto* const page = step ? std::get_if<PageResponse>(&step->body) : nullptr;
    if (of_events && page != nullptr && !page->entries.empty()) {
      ++outcome_.copies;
      by_probe_[index_of(route.to)] = !probed_by_rule_[route.number()];
    }
    return true;
  }
  template <class Other>
  bool on(Route, const Other&) {
    return false;
  }

  std::vector<std::byte> workspace_;
  EnvelopeDecoder envelope_decoder_;
  Cipher cipher_{Keyring{}};
  std::array<Bytes, limits.parts_max> parts_;
  std::unordered_map<std::uint32_t, Cause> expected_;       // by the route of the response
  std::unordered_map<std::uint32_t, bool> probed_by_rule_;  // by route: the last probe
  std::vector<bool> by_probe_;  // by node: a probe caused the last announcement
  Outcome outcome_;
};

// Advances the seed until the number of Serf peers matches the configured share exactly.
void match_serf_share(WorldOptions& options) {
  const auto target = std::lround(options.serf_share * static_cast<double>(options.nodes));
  const auto count = [&] {
    long serf_peers = 0;
    for (std::size_t i = 0; i < options.nodes; ++i) {
      serf_peers += is_serf_peer(options, node_id(i)) ? 1 : 0;
    }
    return serf_peers;
  };
  while (count() != target) ++options.seed;
}

WorldOptions world_options(const Experiment& experiment, std::uint64_t seed) {
  const Timing& timing = experiment.timing;
  const bool wan = timing.probe_interval >= Timing::of(Profile::wan).probe_interval;
  WorldOptions options = probed_world(
      {.nodes = experiment.members, .profile = wan ? Profile::wan : Profile::lan}, seed);
  options.swim.gossip_interval = timing.gossip_interval;
  options.swim.gossip_nodes = timing.gossip_nodes;
  options.swim.probe_interval = timing.probe_interval;
  options.serf.user_event_bytes_max =
      std::max<std::size_t>(options.serf.user_event_bytes_max, experiment.event_bytes);
  options.short_polls = 0;
  options.compress = false;  // the repetitive payload would compress unrealistically well
  options.serf_share = experiment.rule.kind == StopKind::count ? 1 : experiment.serf_share;
  options.latency.sampler = [latency = experiment.latency](NodeId from, NodeId to, Random& random) {
    return latency.sample(static_cast<std::uint32_t>(from), static_cast<std::uint32_t>(to), random);
  };
  match_serf_share(options);
  return options;
}

}  // namespace

std::optional<std::string> validate_for_engines(const Experiment& experiment) {
  if (experiment.members > checked_nodes_max) {
    return "engines support at most " + std::to_string(checked_nodes_max) + " members";
  }
  if (experiment.event_bytes > event_bytes_max) {
    return "engines support events of at most " + std::to_string(event_bytes_max) + " bytes";
  }
  if (experiment.churn > 0) return "engines do not support -churn";
  if (experiment.busy) return "engines do not support -busy";
  const bool counts = experiment.rule.kind == StopKind::count;
  if (!experiment.repair && !counts) return "engines support -no-repair only with the rule count";
  return std::nullopt;
}

std::uint64_t engines_memory(const Experiment& experiment) {
  // Measured: the resident memory of an engine, and of one member row including the checkers' copy.
  constexpr std::uint64_t engine_bytes = 2u << 20;
  constexpr std::uint64_t row_bytes = 500;
  return experiment.members * (engine_bytes + row_bytes * experiment.members);
}

EngineCluster::EngineCluster(const Experiment& experiment, std::uint64_t seed)
    : experiment_(experiment),
      random_(Random(seed).fork("engines")),
      world_(world_options(experiment, seed)) {
  CHECK(!validate_for_engines(experiment));
  start();
  make_history();
  world_.network().conditions().loss = experiment.loss;
}

// Like settle() in sim/world/probe.h, but checks convergence only periodically. A check after every
// change would be too slow for thousands of members.
void EngineCluster::start() {
  constexpr Duration together = std::chrono::seconds(1);
  for (const NodeId node : world_.all_nodes()) {
    world_.at_instant(world_.now() + random_.between(Duration::zero(), together),
                      [this, node] { world_.start(node); });
  }
  world_.run_until(world_.now() + together);
  wait_for_agreement();
}

void EngineCluster::wait_for_agreement() {
  constexpr Duration check_interval = std::chrono::milliseconds(200);
  const Instant end = world_.now() + delivery(world_.options().swim, experiment_.members);
  while (disagreement(world_)) {
    CHECK(world_.now() < end);
    world_.run_until(world_.now() + check_interval);
  }
  // Let the membership updates drain from the queues.
  world_.run_until(world_.now() + std::chrono::seconds(10));
}

void EngineCluster::send(NodeId sender, std::string_view name, std::string_view payload,
                         StopRule rule) {
  CHECK(world_.send_user_event(sender, name, payload, rule, experiment_.id_gossip));
}

std::vector<NodeId> EngineCluster::power_off_dead(NodeId sender) {
  if (experiment_.dead_members() == 0) return {};
  std::vector<NodeId> dead = world_.all_nodes();
  std::erase(dead, sender);
  random_.shuffle(std::span(dead));
  dead.resize(experiment_.dead_members());
  for (const NodeId node : dead) world_.stop(node, true);
  return dead;
}

// Sends enough events to give comparisons their usual size.
void EngineCluster::make_history() {
  for (std::uint32_t i = 0; i < listed_events; ++i) {
    send(pick_sender(), "earlier-" + std::to_string(i), "", {});
    world_.run_until(world_.now() + experiment_.timing.event_interval / 2);
  }
  world_.run_until(world_.now() + stop_rounds_max * experiment_.timing.event_interval);
}

// Returns the maximum time for which a member gossips an event after receiving it.
Duration EngineCluster::gossip_duration_max(StopRule rule) const {
  const Timing& timing = experiment_.timing;
  if (rule.kind == StopKind::automatic && !experiment_.id_gossip) {
    return 2 * tree_ack_timeout(2 * experiment_.latency.high(), tree_attempts_max);
  }
  const bool counts = rule.kind == StopKind::count;
  GossipProgress progress;
  while (!next_step(rule, progress, experiment_.members, 0).done) {
    ++progress.rounds;
    if (counts) progress.sent = static_cast<std::uint8_t>(progress.sent + timing.gossip_nodes);
  }
  return (progress.rounds + 2) * (counts ? timing.gossip_interval : timing.event_interval);
}

NodeId EngineCluster::pick_sender() {
  std::vector<NodeId> nodes = world_.all_nodes();
  random_.shuffle(std::span(nodes));
  const auto ours = std::ranges::find_if(
      nodes, [&](NodeId node) { return !is_serf_peer(world_.options(), node); });
  return ours == nodes.end() ? nodes.front() : *ours;
}

Outcome EngineCluster::run(StopRule rule) {
  const Timing& timing = experiment_.timing;
  // Vary the phase of the nodes' timers between runs.
  world_.run_until(world_.now() + random_.between(Duration::zero(),
                                                  timing.probe_interval + timing.gossip_interval));
  Tally tally(experiment_.members);
  const Instant begin = world_.now();
  const std::string name = std::to_string(++sent_);
  const std::string payload(
      experiment_.event_bytes - std::min<std::size_t>(name.size(), experiment_.event_bytes), 'x');
  world_.set_event_hook([&](Instant now, NodeId node, const Event& event) {
    const auto* const user = event.as<events::User>();
    if (user != nullptr && user->name == name) tally.arrival(node, now - begin);
  });
  world_.set_packet_hook([&](NodeId from, const Endpoint& to, Bytes bytes) {
    if (const auto node = node_at(to, experiment_.members)) tally.packet(from, *node, bytes);
  });
  const NodeId sender = pick_sender();
  const std::vector<NodeId> dead = power_off_dead(sender);
  const std::uint32_t eligible = experiment_.members - experiment_.dead_members();
  send(sender, name, payload, rule);
  if (experiment_.rule.kind != StopKind::count) {
    world_.run_until(begin + probes_waited_for * timing.probe_interval,
                     [&] { return tally.arrivals() == eligible; });
  }
  // A Serf peer that gossip missed gets the event only from a much later push/pull. Do not wait for
  // that; wait only until gossip has ended.
  const bool both = experiment_.serf_share > 0;
  world_.run_until(world_.now() + std::max(gossip_duration_max(rule),
                                           both ? gossip_duration_max({.kind = StopKind::count})
                                                : Duration::zero()));
  world_.set_event_hook({});
  world_.set_packet_hook({});
  for (const NodeId node : dead) world_.start(node);
  if (!dead.empty()) wait_for_agreement();
  return std::move(tally).outcome(eligible);
}

}  // namespace starling::sim::lab
