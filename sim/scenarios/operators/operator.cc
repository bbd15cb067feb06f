#include "sim/scenarios/operators/operator.h"

#include "sim/world/forger.h"

namespace starling::sim {

using namespace std::chrono_literals;

namespace {

// A lone seed of a fleet waits one retry_interval, and then its store settles.
constexpr Duration ready_time_max = 45s;
// SWIM's detection time, and one push/pull for a member that gossip has missed.
constexpr Duration agreement_time_max = 2min;
// After a partition, Serf's reconnect tries a random failed member every 30 s.
constexpr Duration recovery_time_max = 10min;

}  // namespace

Operator::Operator(Site& site, Random random) : site_(site), random_(random) {
  rotation_.on_failure = [this](NodeId node, Instant began, const std::string& reason) {
    if (site_.settled(began)) world_.violate(Rule::key_change_failed, node, reason);
  };
}

void Operator::note(const std::string& text, const Nodes& nodes) {
  if (failed()) return;
  std::string line = text;
  for (const NodeId node : nodes) line += " " + name_of(node);
  world_.trace().note(world_.now(), "operator: " + line);
  history_.push_back(
      member::format_text("{} ms: {}", (world_.now() - world_.start_of_time()) / 1ms, line));
}

void Operator::wait(Duration time) {
  world_.run_until(world_.now() + time, [this] { return failed(); });
}

void Operator::expect(Duration limit, const std::function<std::optional<Violation>()>& problem) {
  const Instant began = world_.now();
  while (!failed()) {
    const std::optional<Violation> found = problem();
    if (!found) return;
    if (world_.now() > began + limit) world_.violate(found->rule, found->observer, found->text);
    wait(std::min<Duration>(1ms + (world_.now() - began) / 8, 1s));
  }
}

void Operator::await_readiness() {
  expect(site_.calm(world_.now()) ? ready_time_max : recovery_time_max,
         [this]() -> std::optional<Violation> {
           for (const NodeId node : world_.running_nodes()) {
             if (!site_.serves(node))
               return Violation{
                   Rule::never_ready, {}, node, world_.host(node)->node.status().not_ready};
           }
           return std::nullopt;
         });
}

void Operator::await_settled() {
  expect(site_.calm(world_.now()) ? agreement_time_max : recovery_time_max,
         [this]() -> std::optional<Violation> {
           if (site_.settled(world_.now() - Site::check_interval)) return std::nullopt;
           return site_.disagreement().value_or(
               Violation{Rule::not_converged, {}, {}, "it keeps changing"});
         });
}

// Prefers the node of the current fault, because most defects need two causes in one place.
NodeId Operator::any_node() {
  if (random_.chance(0.5) && site_.has_active_fault() && world_.running(afflicted_))
    return afflicted_;
  const Nodes nodes = world_.running_nodes();
  return nodes[random_.below(nodes.size())];
}

Operator::Nodes Operator::any_rack() {
  Nodes nodes = world_.running_nodes();
  const std::size_t zone = site_.zone_of(any_node());
  std::erase_if(nodes, [&](NodeId node) { return site_.zone_of(node) != zone; });
  return nodes;
}

// ---- processes ----------------------------------------------------------------------------------

void Operator::start(Nodes nodes, Duration apart_max) {
  random_.shuffle(std::span(nodes));
  for (const NodeId node : nodes) {
    wait(random_.across(1ms, apart_max) + (site_.has(Feature::simultaneous_starts) ? 0ms : 250ms));
    if (site_.run(node).exit == Exit::power_loss) spared_until_[node] = world_.now() + 2min;
    spared_until_[node] = std::max(spared_until_[node], world_.now() + 3s);
    note("start", {node});
    if (!world_.running(node)) world_.start(node, {.kv = false});
  }
}

void Operator::exit(const Nodes& nodes, Exit how) {
  for (const NodeId node : nodes) {
    if (how != Exit::leave && site_.has(Feature::detect) && !site_.has(Feature::crash_loop))
      wait(spared_until_[node] - world_.now());
    if (how == Exit::power_loss && site_.has(Feature::detect) && site_.resumed_at.contains(node))
      wait(site_.resumed_at[node] + 2min - world_.now());
  }
  if (failed()) return;
  constexpr std::array names{"leave", "stop", "", "crash", "power loss"};
  note(names[std::to_underlying(how)], nodes);
  const bool peer_stays = std::ranges::any_of(world_.running_nodes(), [&](NodeId peer) {
    return peer != nodes.front() && !is_serf_peer(world_.options(), peer);
  });
  const bool must_succeed =
      site_.settled(world_.now() + Site::settling_time) && nodes.size() == 1 && peer_stays;
  site_.unsettle();
  for (const NodeId node : nodes) {
    if (how >= Exit::crash) {
      afflicted_ = node;
      world_.stop(node, how == Exit::power_loss);
      continue;
    }
    site_.departures.notify(node);
    world_.begin_exit(node, how, [=, this, began = world_.now()](const Error& error) {
      if (error.empty()) return;
      note("an error ends", {node});
      if (error.text.contains("journal") && site_.journal_faults_until() >= began) return;
      if (must_succeed && site_.calm(began)) world_.violate(Rule::exit_failed, node, error.text);
    });
    site_.departures.notify(node);
  }
  expect(2min, [&]() -> std::optional<Violation> {
    const auto hangs = std::ranges::find_if(nodes, std::bind_front(&World::running, &world_));
    if (hangs == nodes.end()) return std::nullopt;
    return Violation{Rule::exit_failed, {}, *hangs, "the process hangs"};
  });
}

void Operator::restart(const Nodes& nodes, Exit how, Duration down_max) {
  exit(nodes, how);
  wait(random_.chance(0.2) ? down_max : random_.across(1ms, down_max));
  start(nodes, 3s);
  await_readiness();
}

// ---- the network --------------------------------------------------------------------------------

void Operator::shape_network() {
  NetworkConditions& conditions = world_.network().conditions();
  if (site_.has(Feature::loss)) conditions.loss = world_.streams().conditions().loss = 0.01;
  if (site_.has(Feature::jitter)) {
    conditions.duplicate = 0.01;
    world_.links().add_rule(++link_rules_, {.delay = [this](NodeId from, NodeId to) {
      return site_.zone_of(from) == site_.zone_of(to) ? 0ms : jitter_.between(10ms, 20ms);
    }});
  }
  set_uplinks(false);
}

// The zones share a link of 50 Mbit/s in each direction, with a buffer of 100 ms.
void Operator::set_uplinks(bool transfer) {
  world_.network().clear_bottlenecks();
  for (const bool upward : {false, true}) {
    const auto carries = [=, this](NodeId from, NodeId to) {
      return site_.zone_of(upward ? from : to) < site_.zone_of(upward ? to : from);
    };
    world_.network().add_bottleneck({.carries = carries,
                                     .bytes_per_second = 6'250'000,
                                     .queue_bytes = 625'000,
                                     .competitor_period = transfer ? 4s : 0s,
                                     .mtu = site_.has(Feature::small_mtu) ? 1'280 : SIZE_MAX});
  }
  if (!site_.has(Feature::competing_traffic)) return;
  world_.at_instant(world_.now() + jitter_.between(1s, transfer ? 30s : 10s),
                    [=, this] { set_uplinks(!transfer); });
}

void Operator::inject(Feature fault, const Nodes& nodes, Duration length) {
  note(member::format_text("{} for {} ms:", Features{fault}.text(), length / 1ms), nodes);
  if (fault == Feature::partition && site_.settled(world_.now()) &&
      2 * nodes.size() < world_.running_nodes().size()) {
    site_.minority = {nodes.begin(), nodes.end()};
    site_.minority_since = world_.now();
  }
  // A probe over TCP has 500 ms for two round trips, which a full link buffer can exceed.
  const bool reachable = fault == Feature::udp_blocked && !site_.has(Feature::competing_traffic);
  site_.begin_fault(fault, reachable ? Nodes{} : nodes);
  const auto inside = [this, nodes](NodeId port) {
    return std::ranges::count(nodes, world_.machine_of(port)) > 0;
  };
  const auto action = [=, this](NodeId from, NodeId to, LinkProtocol protocol) {
    const bool affected = fault == Feature::partition ||
                          (fault == Feature::udp_blocked && protocol == LinkProtocol::udp) ||
                          (fault == Feature::backbone_blocked && to != world_.machine_of(to));
    return affected && inside(from) != inside(to) ? LinkAction::drop : LinkAction::pass;
  };
  world_.links().add_rule(++link_rules_, {.action = action});
  const NodeId first = afflicted_ = nodes.front();
  if (fault == Feature::pause) world_.pause(first);
  if (fault == Feature::slow_consumer) world_.pause_logs(first, true);
  world_.at_instant(world_.now() + length, [=, this, rule = link_rules_] {
    world_.links().heal(rule);
    if (fault == Feature::pause) world_.resume(first);
    if (fault == Feature::slow_consumer) world_.pause_logs(first, false);
    site_.end_fault();
  });
}

// ---- steps --------------------------------------------------------------------------------------

void Operator::boot() {
  shape_network();
  Nodes nodes = world_.all_nodes();
  nodes.resize(site_.machines);
  start(nodes, 1s);
  await_readiness();
  await_settled();
}

void Operator::take_step(const std::function<void()>& before) {
  const Features faults =
      site_.features & Features::between(Feature::partition, Feature::slow_consumer);
  const Features steps =
      site_.features & Features::between(Feature::rolling_restart, Feature::reverted_vm);
  random_ = Random(steps_.next());
  const Random step_random = random_.fork("step");
  if (random_.chance(0.7)) await_settled();
  wait(random_.between(10ms, 6s));
  if (failed()) return;
  if (!faults.empty() && random_.chance(0.5)) {
    const Feature fault = faults.pick(random_);
    const Nodes nodes =
        fault < Feature::pause && random_.chance(0.6) ? any_rack() : Nodes{any_node()};
    const Duration length =
        random_.chance(0.5) ? random_.across(1s, 60s) : random_.between(1s, 60s);
    inject(fault, nodes, length);
    wait(random_.between(0s, length));
    if (!site_.has(Feature::steps_in_faults)) await_settled();
  }
  before();
  wait(random_.across(10ms, 6s));
  random_ = step_random;
  if (!steps.empty() && !failed()) take(steps.pick(random_));
  await_readiness();
}

void Operator::repeat_failure() {
  if (!site_.has(Feature::detect) || !world_.running(afflicted_) ||
      world_.generation(afflicted_) < 2 || random_.chance(0.6))
    return;
  exit({afflicted_}, Exit::power_loss);
  wait(3s);
}

void Operator::take(Feature step) {
  using enum Feature;
  note(Features{step}.text());
  const Exit graceful = any_exit(), abrupt = random_.chance(0.5) ? Exit::crash : Exit::power_loss;
  switch (step) {
    case rolling_restart:
      for (const NodeId node : world_.running_nodes()) restart({node}, graceful, 10s);
      return;
    case rack_restart:
      return restart(any_rack(), graceful, 10s);
    case parallel_restart:
      return restart(world_.running_nodes(), graceful, 10s);
    case power_cut:
      return restart(world_.running_nodes(), Exit::power_loss, 10s);
    case crash:
      return restart({any_node()}, abrupt, 100s);
    case rack_loss:
      return restart(any_rack(), abrupt, 100s);
    case repeated_join: {
      const Nodes pair{any_node(), any_node()};
      note("join", pair);
      return world_.host(pair[0])->node.join({name_of(pair[1])}, false, [](auto, const Error&) {});
    }
    case reinstall_seed:
      return reinstall_seeds();
    case scale:
      return add_or_remove_node();
    case forced_leave:
      return remove_failed_node();
    case unseeded_start:
      start_without_seeds(Exit::leave);
      return start_without_seeds(Exit::stop);
    case empty_zone:
      return remove_rack();
    case key_rotation:
      return rotate_keys();
    case leave_in_outage:
      return leave_while_cut_off();
    case split_without_seeds:
      return split_while_seeds_are_down();
    case flapping_link:
      return flap_link();
    case new_address:
      return change_address(random_.chance(0.5) ? graceful : abrupt);
    case disk_fault:
      return fail_disk();
    case crash_loop:
      return loop_crashes();
    case wrong_clock:
      return set_wrong_clock();
    default:
      return return_to_earlier_state(step == reverted_vm);
  }
}

void Operator::reinstall_seeds() {
  Nodes seeds = world_.running_nodes();
  if (seeds.size() < 2) return;
  seeds.resize(random_.between(1, std::min(site_.seeds, seeds.size() - 1)));
  for (const NodeId seed : seeds) {
    exit({seed}, any_exit());
    world_.restore(seed, {});
  }
  wait(random_.across(1ms, 1min));
  start(seeds, 3s);
}

void Operator::add_or_remove_node() {
  const NodeId node = node_id(random_.between(site_.seeds, site_.machines + 3));
  if (!world_.running(node)) return start({node}, 2ms);
  exit({node}, Exit::leave);
}

// A node rejoins the peers in its data directory, unless it has left them.
void Operator::start_without_seeds(Exit how) {
  await_settled();
  const NodeId node = world_.running_nodes().back();
  if (site_.is_seed(node) || !site_.has(Feature::data_dir)) return;
  // The last restart would otherwise wait while the node is outside the cluster.
  if (site_.has(Feature::detect)) wait(spared_until_[node] - world_.now());
  exit({node}, how);
  site_.unseeded = node;
  start({node}, 3s);
  wait(5s);
  const bool rejoins = how == Exit::stop || site_.has(Feature::rejoin);
  const NodeId seed = node_id(0);
  if (failed()) return;
  if ((site_.same_cell(node, seed) ? site_.lists_alive(node, seed)
                                   : site_.lists_alive(seed, node)) != rejoins)
    world_.violate(Rule::state_lost, node, rejoins ? "its peers" : "its leave");
  site_.unseeded.reset();
  restart({node}, Exit::stop, 1s);
}

void Operator::remove_failed_node() {
  const NodeId node = world_.running_nodes().back();
  if (site_.is_seed(node)) return;
  exit({node}, Exit::power_loss);
  await_settled();
  if (failed()) return;
  const NodeId client = any_node();
  const bool prune = random_.chance(0.5);
  note(prune ? "force-leave -prune" : "force-leave", {client, node});
  if (prune) site_.pruned.insert(node);
  world_.host(client)->node.force_leave(name_of(node), prune, [](const Error&) {});
  site_.unsettle();
  const bool vanishes = prune || site_.has(Feature::early_reaping);
  expect(agreement_time_max, [&]() -> std::optional<Violation> {
    for (const NodeId observer : world_.running_nodes()) {
      const auto row = world_.host(observer)->members().find(name_of(node));
      if (row && (vanishes || row->status != MemberStatus::left))
        return Violation{Rule::not_converged, {}, observer, "it ignores the forced leave"};
    }
    return std::nullopt;
  });
}

void Operator::remove_rack() {
  Nodes nodes = any_rack();
  std::erase_if(nodes, [this](NodeId node) { return site_.is_seed(node); });
  for (const NodeId node : nodes) {
    exit({node}, random_.chance(0.3) ? Exit::crash : Exit::leave);
    wait(random_.across(10ms, 10s));
  }
}

void Operator::rotate_keys() {
  const NodeId outsider = node_id(Site::machines_max - 1);
  Forger holder_of_old_key(world_.engine_options(outsider));
  rotation_.rotate();
  expect(recovery_time_max, [this]() -> std::optional<Violation> {
    if (!rotation_.rotating()) return std::nullopt;
    return Violation{Rule::key_change_failed, {}, {}, "the rotation does not end"};
  });
  // MemberClients reports the name if a node accepts it.
  world_.network().send_immediately(world_.now(), outsider, any_node(),
                                    holder_of_old_key.claim("removed-key", endpoint_of(outsider)));
}

void Operator::leave_while_cut_off() {
  const Nodes nodes = random_.chance(0.5) ? any_rack() : Nodes{any_node()};
  const Duration before = random_.across(100ms, 3s), length = before + random_.across(500ms, 20s);
  const Instant end = world_.now() + length;
  inject(Feature::partition, nodes, length);
  wait(before);
  exit(nodes, Exit::leave);
  wait(end - world_.now());
  start(nodes, 3s);
}

// Only the members' memory of each other can heal this partition.
void Operator::split_while_seeds_are_down() {
  await_settled();
  Nodes seeds = world_.running_nodes();
  if (seeds.size() < site_.seeds + 2) return;
  seeds.resize(site_.seeds);
  for (const NodeId seed : seeds) exit({seed}, Exit::leave);
  await_settled();
  // The sides forget each other after twice the reconnect timeout.
  const Duration longest = site_.has(Feature::early_reaping) ? Site::early_reaping_time : 2min;
  inject(Feature::partition, any_rack(), random_.between(10s, longest));
  await_settled();
  start(seeds, 3s);
}

// The cuts last about as long as a suspicion, so that verdicts are in flight when they end.
void Operator::flap_link() {
  await_settled();
  Nodes nodes = world_.running_nodes();
  random_.shuffle(std::span(nodes));
  nodes.resize(random_.between(1, (nodes.size() + 1) / 2));
  for (int cut = 0; cut < 4; ++cut) {
    const Duration length = random_.across(3s, 30s);
    inject(Feature::partition, nodes, length);
    wait(length + random_.between(1s, 8s));
  }
  await_settled();
}

void Operator::change_address(Exit how) {
  const NodeId node = any_node();
  if (world_.running_nodes().size() < 2) return;
  exit({node}, how);
  await_settled();  // a name is taken while peers list it as alive
  world_.move(node);
  start({node}, 10s);
}

void Operator::fail_disk() {
  await_settled();
  const NodeId node = any_node();
  Disk& disk = world_.disk(node);
  const node::Node& inner = world_.host(node)->node;
  note("the disk fails:", {node});
  (random_.chance(0.5) ? disk.full : disk.frozen) = true;
  wait(random_.across(100ms, 20s));
  if (const std::string reason = inner.status().not_ready;
      !reason.empty() && inner.service_fault().empty())
    world_.violate(Rule::disk_fault, node, reason);
  disk.full = disk.frozen = false;
  disk.latency = random_.across(1ms, 300ms);
  wait(1s);
  expect(15s, [&]() -> std::optional<Violation> {
    if (inner.storage_fault().empty()) return std::nullopt;
    return Violation{Rule::disk_fault, {}, node, inner.storage_fault()};
  });
}

void Operator::loop_crashes() {
  const NodeId node = any_node();
  const Duration up = random_.across(50ms, 3s), down = random_.between(1s, 6s);
  for (std::uint64_t left = random_.between(2, 8); left > 0; --left) {
    exit({node}, Exit::crash);
    wait(down);
    start({node}, 2ms);
    wait(up);
  }
}

void Operator::set_wrong_clock() {
  const NodeId node = any_node();
  const Duration error = random_.across(1s, 24h * 3650);
  site_.begin_fault(Feature::wrong_clock);
  world_.clock_error(node) = random_.chance(0.7) ? error : -error;
  note(member::format_text("the clock is {} s ahead:", world_.clock_error(node) / 1s), {node});
  if (random_.chance(0.3)) restart({node}, Exit::stop, 1s);
  wait(random_.between(1s, 20s));
  note("the clock is correct:", {node});
  world_.clock_error(node) = {};
  site_.end_fault();
}

void Operator::return_to_earlier_state(bool memory) {
  const NodeId node = any_node();
  if (memory) restart({node}, Exit::stop, 1s);
  const Disk::Backup backup = world_.disk(node).backup();
  wait(random_.between(1s, 20s));
  exit({node}, Exit::power_loss);
  world_.restore(node, backup, memory);
  start({node}, 10s);
  if (memory) site_.resumed_at[node] = world_.now();
}

}  // namespace starling::sim
