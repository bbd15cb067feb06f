#include "sim/workloads/chaos.h"

#include <algorithm>
#include <array>

namespace starling::sim {

QuerySpec query_of(const Fault& fault, std::uint32_t number) {
  // Each choice below is derived from different digits of the fault's random `amount`.
  const auto digit = [&](unsigned step, unsigned below) {
    return static_cast<unsigned>(fault.amount * step * below) % below;
  };
  QuerySpec query{.name = "chaos-query-" + std::to_string(number),
                  .payload = std::string(digit(101, 400), 'q'),
                  .nodes = {},
                  .tagged = {},
                  .timeout = {},
                  .want_acks = digit(53, 4) != 0,
                  .relay_factor = static_cast<std::uint8_t>(digit(37, 4))};
  constexpr std::array<std::chrono::milliseconds, 4> timeouts{
      std::chrono::milliseconds(0), std::chrono::milliseconds(300), std::chrono::milliseconds(2000),
      std::chrono::milliseconds(10'000)};
  query.timeout = timeouts[digit(71, 4)];
  switch (digit(1, 3)) {
    case 0:
      break;
    case 1:
      query.nodes = {fault.node, fault.other};
      break;
    default:
      query.tagged = fault.other;
      break;
  }
  return query;
}

StopRule pick_stop_rule(Random random) {
  StopRule rule{.kind = StopKind{static_cast<std::uint8_t>(random.below(stop_kinds))}};
  if (random.chance(0.5)) rule.limit = static_cast<std::uint8_t>(random.between(2, 60));
  if (random.chance(0.3)) rule.fanout = static_cast<std::uint8_t>(random.between(1, 6));
  return clamped(rule);
}

namespace {
// Derives a number below 1000 from the random `amount`. Only for kinds of fault in which `amount`
// has no other meaning.
std::uint64_t choice_of(const Fault& fault) {
  return static_cast<std::uint64_t>(fault.amount * 1000);
}

// Returns the rule for a fault of kind zone_cut, latency_step, reject or udp_blocked.
LinkRule link_rule_of(const Fault& fault) {
  const auto group = [groups = fault.group_of_node](NodeId node) { return groups[index_of(node)]; };
  LinkRule rule;
  if (fault.kind == FaultKind::latency_step) {
    const auto one_way =
        std::chrono::duration_cast<Duration>(std::chrono::duration<double>(fault.amount / 2));
    rule.delay = [=](NodeId from, NodeId to) {
      return group(from) != group(to) ? one_way : Duration::zero();
    };
  } else if (fault.kind == FaultKind::udp_blocked) {
    rule.action = [=](NodeId, NodeId to, LinkProtocol protocol) {
      return group(to) == 1 && protocol == LinkProtocol::udp ? LinkAction::drop : LinkAction::pass;
    };
  } else {
    const LinkAction cut = fault.kind == FaultKind::reject ? LinkAction::reject : LinkAction::drop;
    rule.action = [=](NodeId from, NodeId to, LinkProtocol) {
      return group(from) + group(to) == 1 ? cut : LinkAction::pass;
    };
  }
  return rule;
}
}  // namespace

Chaos::Chaos(World& world, QueryWorkload& queries, FaultPlan plan)
    : world_(world), queries_(queries), plan_(std::move(plan)), active_(plan_.faults.size()) {
  for (const FaultPlan::Change& change : plan_.changes()) {
    world_.at_instant(world_.now() + change.at, [this, change] {
      if (over_) return;
      if (change.begins) {
        begin(change.fault);
      } else {
        end(change.fault);
      }
    });
  }
}

void Chaos::begin(std::uint32_t number) {
  const Fault& fault = plan_.faults[number];
  active_[number] = true;
  world_.trace().note(world_.now(), "begin " + to_text(fault));
  Report& report = world_.report();
  switch (fault.kind) {
    case FaultKind::one_way:
      world_.links().close(fault.node, fault.other);
      break;
    case FaultKind::partition:
      report.add(Count::partitions);
      world_.links().split(number, fault.group_of_node);
      world_.streams().on_partition(world_.now());
      break;
    case FaultKind::zone_cut:
    case FaultKind::latency_step:
    case FaultKind::reject:
    case FaultKind::udp_blocked:
      if (fault.kind == FaultKind::zone_cut) report.add(Count::zone_cuts);
      if (fault.kind == FaultKind::latency_step) report.add(Count::latency_steps);
      if (fault.kind == FaultKind::udp_blocked) report.add(Count::udp_blocks);
      world_.links().add_rule(number, link_rule_of(fault));
      break;
    case FaultKind::mass_failure:
      report.add(Count::mass_failures);
      for (const NodeId node : world_.all_nodes()) {
        if (fault.group_of_node[index_of(node)] == 1) world_.stop(node, fault.amount >= 0.5);
      }
      break;
    case FaultKind::crash:
      if (world_.running(fault.node)) report.add(Count::crashes);
      world_.stop(fault.node, false);
      break;
    case FaultKind::power_loss:
      if (world_.running(fault.node)) report.add(Count::power_losses);
      world_.stop(fault.node, true);
      break;
    case FaultKind::pause:
      if (world_.running(fault.node)) report.add(Count::pauses);
      world_.pause(fault.node);
      break;
    case FaultKind::stall:
      if (world_.running(fault.node)) report.add(Count::stalls);
      world_.stall(fault.node);
      break;
    case FaultKind::leave:
      if (!world_.leaving(fault.node)) world_.leave(fault.node);
      break;
    case FaultKind::set_meta:
      if (!world_.leaving(fault.node)) world_.set_meta(fault.node);
      break;
    case FaultKind::force_leave:
      world_.force_leave(fault.node, fault.other);
      break;
    case FaultKind::user_event: {
      SentEvent event{
          .name = "chaos-" + std::to_string(number), .sender = fault.node, .generations = {}};
      for (const NodeId node : world_.all_nodes()) {
        event.generations.push_back(world_.running(node) ? world_.generation(node) : 0);
      }
      const StopRule rule = pick_stop_rule(Random(world_.options().seed).fork("rule", number));
      if (world_.send_user_event(fault.node, event.name, "payload", rule)) sent_.push_back(event);
      break;
    }
    case FaultKind::query:
      if (queries_.send_query(fault.node, query_of(fault, number))) {
        report.add(Count::queries_started);
      }
      break;
    case FaultKind::move:
      world_.stop(fault.node, false);
      break;
    case FaultKind::host: {
      const std::size_t hosted_members = world_.hosted_members().count();
      if (hosted_members == 0) break;
      const auto which =
          static_cast<std::size_t>(fault.amount * static_cast<double>(hosted_members));
      world_.hosted_members().move(world_.hosted_members().member(which), fault.node);
      break;
    }
    case FaultKind::rotate_keys:
      rotation_.rotate();
      break;
    case FaultKind::name_conflict:
      world_.claim(fault.node, fault.other, choice_of(fault) % 2 == 0 ? fault.node : fault.other);
      break;
    case FaultKind::invalid_message:
      world_.send_invalid_message(fault.node, fault.other, choice_of(fault));
      break;
    case FaultKind::slow_application:
      world_.set_application_slow(fault.node, true);
      break;
    case FaultKind::loss:
    case FaultKind::duplicate:
    case FaultKind::reorder:
    case FaultKind::corrupt:
    case FaultKind::slow_streams:
    case FaultKind::stream_loss:
      set_conditions();
      break;
  }
}

void Chaos::end(std::uint32_t number) {
  const Fault& fault = plan_.faults[number];
  active_[number] = false;
  world_.trace().note(world_.now(), "end " + to_text(fault));
  switch (fault.kind) {
    case FaultKind::one_way:
      world_.links().open_again(fault.node, fault.other);
      break;
    case FaultKind::partition:
    case FaultKind::zone_cut:
    case FaultKind::latency_step:
    case FaultKind::reject:
    case FaultKind::udp_blocked:
      world_.links().heal(number);
      break;
    case FaultKind::mass_failure:
      for (const NodeId node : world_.all_nodes()) {
        if (fault.group_of_node[index_of(node)] == 1) world_.start(node);
      }
      break;
    case FaultKind::crash:
    case FaultKind::power_loss:
      world_.start(fault.node);
      break;
    case FaultKind::pause:
      world_.resume(fault.node);
      break;
    case FaultKind::stall:
      world_.unstall(fault.node);
      break;
    case FaultKind::leave:
      if (!world_.leaving(fault.node)) break;  // already restarted
      world_.stop(fault.node, false);
      world_.start(fault.node);
      break;
    case FaultKind::move:
      world_.move(fault.node);
      world_.start(fault.node);
      break;
    case FaultKind::slow_application:
      world_.set_application_slow(fault.node, false);
      break;
    case FaultKind::set_meta:
    case FaultKind::user_event:
    case FaultKind::force_leave:
    case FaultKind::query:
    case FaultKind::host:
    case FaultKind::rotate_keys:
    case FaultKind::name_conflict:
    case FaultKind::invalid_message:
      break;
    case FaultKind::loss:
    case FaultKind::duplicate:
    case FaultKind::reorder:
    case FaultKind::corrupt:
    case FaultKind::slow_streams:
    case FaultKind::stream_loss:
      set_conditions();
      break;
  }
}

// Returns the probability that at least one active fault of this kind takes effect.
double Chaos::combined(FaultKind kind) const {
  double spared = 1;
  for (std::size_t i = 0; i < plan_.faults.size(); ++i) {
    if (active_[i] && plan_.faults[i].kind == kind) spared *= 1 - plan_.faults[i].amount;
  }
  return 1 - spared;
}

void Chaos::set_conditions() {
  NetworkConditions& network = world_.network().conditions();
  network.loss = combined(FaultKind::loss);
  network.duplicate = combined(FaultKind::duplicate);
  network.reorder = combined(FaultKind::reorder);
  network.corrupt = combined(FaultKind::corrupt);
  StreamConditions& streams = world_.streams().conditions();
  streams.loss = combined(FaultKind::stream_loss);
  double slowest = 0;
  for (std::size_t i = 0; i < plan_.faults.size(); ++i) {
    const Fault& fault = plan_.faults[i];
    if (!active_[i] || fault.kind != FaultKind::slow_streams) continue;
    slowest = slowest == 0 ? fault.amount : std::min(slowest, fault.amount);
  }
  streams.bytes_per_s = static_cast<std::uint64_t>(slowest);
}

void Chaos::end_faults() {
  over_ = true;
  world_.trace().note(world_.now(), "faults end");
  std::fill(active_.begin(), active_.end(), false);
  set_conditions();
  world_.links().heal_all();
  for (const NodeId node : world_.all_nodes()) {
    while (world_.paused(node)) world_.resume(node);
    world_.set_application_slow(node, false);
    while (world_.stalled(node)) world_.unstall(node);
    if (world_.leaving(node)) world_.stop(node, false);
    world_.start(node);
  }
}

}  // namespace starling::sim
