#include "sim/world/convergence.h"

namespace starling::sim {

namespace {
bool is_active(const World& world, NodeId node) {
  if (world.is_hosted_member(node)) {
    const std::optional<NodeId> host = world.host_of(node);
    return host && is_active(world, *host);
  }
  return world.running(node) && !world.leaving(node);
}
}  // namespace

std::optional<std::string> disagreement(const World& world) {
  const SerfChecker& serf = world.checkers().serf();
  for (const NodeId observer : world.all_nodes()) {
    if (!is_active(world, observer)) continue;
    for (const NodeId subject : world.all_members()) {
      const MemberRow& row = serf.row(observer, subject);
      const bool shown_live =
          row.status == MemberStatus::alive || row.status == MemberStatus::leaving;
      const auto prefix = [&] { return name_of(observer) + " about " + name_of(subject) + ": "; };
      if (world.waits_for_host(subject)) return name_of(subject) + " is not hosted yet";
      if (!is_active(world, subject)) {
        if (shown_live) return prefix() + "shown as alive or leaving, but it is gone";
        continue;
      }
      if (row.status != MemberStatus::alive) return prefix() + "not shown as alive";
      if (row.meta != serf.meta(subject)) return prefix() + "old metadata";
      if (row.endpoint != serf.endpoint(subject)) return prefix() + "old address";
    }
  }
  return std::nullopt;
}

bool settled(const World& world) {
  for (const NodeId observer : world.all_nodes()) {
    if (is_active(world, observer) && world.checkers().swim().suspects(observer) > 0) return false;
  }
  return !disagreement(world).has_value();
}

bool all_show(const World& world, NodeId subject, MemberStatus status) {
  for (const NodeId observer : world.all_nodes()) {
    if (observer == subject || !is_active(world, observer)) continue;
    if (world.checkers().serf().row(observer, subject).status != status) return false;
  }
  return true;
}

bool all_gone(const World& world, NodeId subject) {
  for (const NodeId observer : world.all_nodes()) {
    if (observer == subject || !is_active(world, observer)) continue;
    const MemberStatus status = world.checkers().serf().row(observer, subject).status;
    if (status == MemberStatus::alive || status == MemberStatus::leaving) return false;
  }
  return true;
}

}  // namespace starling::sim
