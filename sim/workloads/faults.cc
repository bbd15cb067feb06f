#include "sim/workloads/faults.h"

#include <algorithm>
#include <array>
#include <cstdio>

namespace starling::sim {

namespace {

constexpr std::array<std::string_view, fault_kinds> fault_names = {"loss",
                                                                   "duplicate",
                                                                   "reorder",
                                                                   "corrupt",
                                                                   "one_way",
                                                                   "partition",
                                                                   "crash",
                                                                   "power_loss",
                                                                   "pause",
                                                                   "stall",
                                                                   "slow_streams",
                                                                   "stream_loss",
                                                                   "leave",
                                                                   "set_meta",
                                                                   "user_event",
                                                                   "force_leave",
                                                                   "query",
                                                                   "move",
                                                                   "host",
                                                                   "rotate_keys",
                                                                   "name_conflict",
                                                                   "invalid_message",
                                                                   "slow_application",
                                                                   "zone_cut",
                                                                   "latency_step",
                                                                   "reject",
                                                                   "udp_blocked",
                                                                   "mass_failure"};

// Returns the label that seeds the random stream of a kind. Changing it changes every seed's plan.
constexpr std::string_view seed_label(FaultKind kind) {
  if (kind == FaultKind::name_conflict) return "claim";
  if (kind == FaultKind::invalid_message) return "odd_message";
  if (kind == FaultKind::slow_application) return "slow_owner";
  return fault_names[static_cast<std::size_t>(kind)];
}

constexpr bool ends(FaultKind kind) {
  switch (kind) {
    case FaultKind::set_meta:
    case FaultKind::user_event:
    case FaultKind::force_leave:
    case FaultKind::query:
    case FaultKind::host:
    case FaultKind::rotate_keys:
    case FaultKind::name_conflict:
    case FaultKind::invalid_message:
      return false;
    default:
      return true;
  }
}

// Returns the maximum number of faults of this kind in one run.
constexpr std::size_t episodes_max(FaultKind kind) {
  switch (kind) {
    case FaultKind::user_event:
    case FaultKind::set_meta:
    case FaultKind::query:
    case FaultKind::name_conflict:
    case FaultKind::invalid_message:
      return 8;
    case FaultKind::crash:
    case FaultKind::pause:
    case FaultKind::stall:
    case FaultKind::one_way:
      return 5;
    case FaultKind::mass_failure:
      return 1;
    default:
      return 3;
  }
}

double scale_amount(FaultKind kind, double unit) {
  switch (kind) {
    case FaultKind::loss:
      return 0.4 * unit;
    case FaultKind::duplicate:
    case FaultKind::reorder:
    case FaultKind::corrupt:
      return 0.3 * unit;
    case FaultKind::stream_loss:
      return 0.2 * unit;
    case FaultKind::latency_step:
      return 4 * unit * unit;
    case FaultKind::slow_streams:
      return 500.0 + 20'000.0 * unit;
    default:
      return unit;
  }
}

// Consumes the same random numbers for every kind of fault.
Fault sample_fault(FaultKind kind, Random& random, std::size_t nodes, Duration length) {
  Fault fault;
  fault.kind = kind;
  fault.begin = random.between(Duration::zero(), length);
  const Duration lasts = random.across(std::chrono::milliseconds(50), length);
  fault.end = ends(kind) ? std::min(fault.begin + lasts, length) : fault.begin;
  fault.node = node_id(random.below(nodes));
  // Pick a different node: one of the following ones, wrapping around.
  fault.other = NodeId{
      static_cast<std::uint32_t>((index_of(fault.node) + 1 + random.below(nodes - 1)) % nodes)};
  fault.amount = scale_amount(kind, random.unit());
  const std::uint64_t groups = random.between(kind == FaultKind::zone_cut ? 3 : 2, 3);
  const bool isolated =
      random.chance(0.3) && kind != FaultKind::zone_cut && kind != FaultKind::mass_failure;
  for (std::size_t i = 0; i < nodes; ++i) {
    const auto group = static_cast<std::uint8_t>(random.below(groups));
    if (!has_groups(kind)) continue;
    fault.group_of_node.push_back(isolated ? (i == index_of(fault.node) ? 1 : 0) : group);
  }
  return fault;
}

}  // namespace

std::string_view to_text(FaultKind kind) {
  return fault_names[static_cast<std::size_t>(kind)];
}

bool has_groups(FaultKind kind) {
  return kind == FaultKind::partition || kind == FaultKind::zone_cut ||
         kind == FaultKind::latency_step || kind == FaultKind::reject ||
         kind == FaultKind::udp_blocked || kind == FaultKind::mass_failure;
}

std::optional<FaultKind> fault_kind_from(std::string_view text) {
  const auto found = std::find(fault_names.begin(), fault_names.end(), text);
  if (found == fault_names.end()) return std::nullopt;
  return static_cast<FaultKind>(found - fault_names.begin());
}

std::string to_text(const Fault& fault) {
  const auto seconds = [](Duration time) {
    char text[32];
    std::snprintf(text, sizeof text, "%.3fs", std::chrono::duration<double>(time).count());
    return std::string(text);
  };
  std::string text(to_text(fault.kind));
  if (has_groups(fault.kind)) text += " ";
  for (const std::uint8_t group : fault.group_of_node) text += std::to_string(group);
  switch (fault.kind) {
    case FaultKind::one_way:
    case FaultKind::force_leave:
    case FaultKind::name_conflict:
    case FaultKind::invalid_message:
      text += " " + name_of(fault.node) + ">" + name_of(fault.other);
      break;
    case FaultKind::partition:
    case FaultKind::zone_cut:
    case FaultKind::reject:
    case FaultKind::udp_blocked:
      break;
    case FaultKind::latency_step:
    case FaultKind::mass_failure:
    case FaultKind::loss:
    case FaultKind::duplicate:
    case FaultKind::reorder:
    case FaultKind::corrupt:
    case FaultKind::slow_streams:
    case FaultKind::stream_loss:
      text += " " + std::to_string(fault.amount);
      break;
    case FaultKind::rotate_keys:
      break;
    default:
      text += " " + name_of(fault.node);
      break;
  }
  text += " " + seconds(fault.begin);
  if (ends(fault.kind)) text += ".." + seconds(fault.end);
  return text;
}

std::vector<FaultPlan::Change> FaultPlan::changes() const {
  std::vector<Change> changes;
  for (std::uint32_t i = 0; i < faults.size(); ++i) {
    changes.push_back({faults[i].begin, i, true});
    if (ends(faults[i].kind)) changes.push_back({faults[i].end, i, false});
  }
  std::stable_sort(changes.begin(), changes.end(),
                   [](const Change& a, const Change& b) { return a.at < b.at; });
  return changes;
}

FaultPlan sample_plan(Random random, std::size_t nodes, Duration length, FaultMask without,
                      bool every_kind) {
  FaultPlan plan;
  for (std::size_t i = 0; i < fault_kinds; ++i) {
    const auto kind = static_cast<FaultKind>(i);
    Random own = random.fork(seed_label(kind));
    const bool on = own.chance(0.55) || every_kind;
    const std::uint64_t episodes = own.between(1, episodes_max(kind));
    for (std::uint64_t episode = 0; episode < episodes; ++episode) {
      Fault fault = sample_fault(kind, own, nodes, length);
      if (on && !without[i]) plan.faults.push_back(std::move(fault));
    }
  }
  return plan;
}

}  // namespace starling::sim
