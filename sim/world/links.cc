#include "sim/world/links.h"

#include <algorithm>
#include <cmath>

namespace starling::sim {

void Links::split(std::uint32_t number, std::vector<std::uint8_t> group_of_node) {
  CHECK(group_of_node.size() == nodes_);
  partitions_.push_back({number, std::move(group_of_node)});
}

void Links::add_rule(std::uint32_t number, LinkRule rule) {
  rules_.emplace_back(number, std::move(rule));
}

void Links::heal(std::uint32_t number) {
  std::erase_if(rules_, [&](const auto& each) { return each.first == number; });
  std::erase_if(partitions_, [&](const Partition& each) { return each.number == number; });
}

void Links::open_again(NodeId from, NodeId to) {
  const auto closed = blocked_.find(at(from, to));
  if (closed != blocked_.end()) blocked_.erase(closed);  // heal_all() may have removed it
}

void Links::heal_all() {
  partitions_.clear();
  rules_.clear();
  blocked_.clear();
}

bool Links::partitioned(NodeId a, NodeId b) const {
  return std::any_of(partitions_.begin(), partitions_.end(), [&](const Partition& each) {
    return each.group_of_node[index_of(a)] != each.group_of_node[index_of(b)];
  });
}

LinkAction Links::action(NodeId from, NodeId to, LinkProtocol protocol) const {
  for (const auto& [number, rule] : rules_) {
    const LinkAction action = rule.action ? rule.action(from, to, protocol) : LinkAction::pass;
    if (action != LinkAction::pass) return action;
  }
  return LinkAction::pass;
}

Duration Links::propagation(NodeId from, NodeId to) const {
  if (model_.plane_side == Duration::zero()) return Duration::zero();
  Random one = Random(seed_).fork("place", index_of(from));
  Random other = Random(seed_).fork("place", index_of(to));
  const double x = one.unit() - other.unit();
  const double y = one.unit() - other.unit();
  const double side = static_cast<double>(model_.plane_side.count());
  return Duration(static_cast<Duration::rep>(std::hypot(x, y) * side));
}

Duration Links::floor(NodeId from, NodeId to) const {
  Random link = Random(seed_).fork("floor", at(from, to));
  return link.between(model_.floor_min, model_.floor_max) + propagation(from, to);
}

Duration Links::latency(NodeId from, NodeId to, Random& random) const {
  Duration delay{};
  for (const auto& [number, rule] : rules_) {
    if (rule.delay) delay += rule.delay(from, to);
  }
  if (model_.sampler) return delay + model_.sampler(from, to, random);
  const double unit = random.unit();
  return delay + floor(from, to) +
         Duration(static_cast<Duration::rep>(unit * unit * unit *
                                             static_cast<double>(model_.jitter_max.count())));
}

}  // namespace starling::sim
