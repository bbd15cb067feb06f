#include "sim/world/hosted_members.h"

#include <algorithm>

#include "sim/world/world.h"

namespace starling::sim {

namespace {
constexpr Duration host_retry_delay = std::chrono::seconds(1);
}  // namespace

SimHostedMembers::SimHostedMembers(World& world, std::size_t nodes, std::size_t count)
    : world_(world), nodes_(nodes), hosted_members_(count) {
  for (std::size_t i = 0; i < count; ++i) {
    hosted_members_[i].home = node_id(i % nodes);
  }
}

std::optional<NodeId> SimHostedMembers::host_of(NodeId hosted_member) const {
  const SimHostedMember& of = hosted_members_[index_of(hosted_member) - nodes_];
  return of.hosted ? std::optional(of.home) : std::nullopt;
}

std::vector<std::string> SimHostedMembers::names_at(NodeId node) const {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < count(); ++i) {
    if (host_of(member(i)) == node) names.push_back(name_of(member(i)));
  }
  return names;
}

bool SimHostedMembers::waits(NodeId hosted_member) const {
  const SimHostedMember& of = hosted_members_[index_of(hosted_member) - nodes_];
  return !of.hosted && world_.running(of.home) && !world_.leaving(of.home);
}

void SimHostedMembers::move(NodeId hosted_member, NodeId node) {
  SimHostedMember& moved = of(hosted_member);
  if (moved.home == node) return;
  if (world_.running(moved.home)) {
    const std::string name = name_of(hosted_member);
    // If the command ring is full, the member stays where it is.
    if (!world_.command(moved.home, commands::Abandon{.name = name})) return;
  }
  moved = {.home = node};
  try_host(index_of(hosted_member) - nodes_);
}

void SimHostedMembers::on_start(NodeId node) {
  for (std::size_t i = 0; i < hosted_members_.size(); ++i) {
    if (hosted_members_[i].home == node) try_host(i);
  }
}

void SimHostedMembers::on_stop(NodeId node) {
  for (SimHostedMember& hosted_member : hosted_members_) {
    if (hosted_member.home == node) hosted_member = {.home = node};
  }
}

void SimHostedMembers::try_host(std::size_t number) {
  SimHostedMember& hosted_member = hosted_members_[number];
  hosted_member.request_id = 0;
  if (hosted_member.hosted || !world_.running(hosted_member.home) ||
      world_.leaving(hosted_member.home))
    return;
  const NodeId id = member(number);
  const std::string name = name_of(id), meta = hosted_meta(world_.options());
  const Endpoint endpoint = world_.links().endpoint(hosted_member.home);
  // The engine reports the member before it completes the command.
  if (world_.options().checked) world_.checkers().on_hosted(id, hosted_member.home, endpoint, meta);
  const commands::Host host{.advertise = endpoint, .name = name, .meta = as_bytes(meta)};
  if (!world_.command(hosted_member.home, host)) return retry_later(number);
  hosted_member.request_id = world_.last_request_id();
}

void SimHostedMembers::retry_later(std::size_t number) {
  world_.at_instant(world_.now() + host_retry_delay, [this, number] {
    if (hosted_members_[number].request_id == 0) try_host(number);
  });
}

void SimHostedMembers::on_done(NodeId node, std::uint64_t request_id, CommandResult result) {
  for (std::size_t i = 0; i < hosted_members_.size(); ++i) {
    if (hosted_members_[i].request_id != request_id || hosted_members_[i].home != node) continue;
    hosted_members_[i].request_id = 0;
    hosted_members_[i].hosted = result == CommandResult::ok;
    if (!hosted_members_[i].hosted) return retry_later(i);
    world_.report().add(Count::hosted_members_admitted);
  }
}

}  // namespace starling::sim
