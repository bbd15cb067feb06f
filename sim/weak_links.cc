#include "sim/weak_links.h"

#include <algorithm>
#include <map>

#include "sim/probe.h"

namespace starling::sim {

namespace {

void weaken(World& world, const std::vector<NodeId>& nodes, const WeakLinkOptions& options,
            Instant end, bool bad) {
  for (const NodeId node : nodes) world.network().set_loss_to(node, bad ? options.loss : 0);
  if (options.bad <= Duration::zero() || world.now() + options.bad >= end) return;
  world.at_instant(world.now() + options.bad, [&world, nodes, &options, end, bad] {
    weaken(world, nodes, options, end, !bad);
  });
}

}  // namespace

WeakLinkReports run_weak_links(const WeakLinkOptions& options) {
  Random random = Random(options.seed).fork("weak");
  World world(probed_world({.nodes = options.nodes, .within = options.within}, options.seed));
  settle(world, random);
  std::vector<NodeId> weak = world.all_nodes();
  random.shuffle(std::span(weak));
  weak.resize(std::min(options.weak, weak.size()));
  const auto is_weak = [&](std::string_view name) {
    return std::ranges::any_of(weak, [&](NodeId node) { return name_of(node) == name; });
  };

  const Instant begin = world.now();
  const Instant end = begin + options.length;
  WeakLinkReports reports;
  std::map<std::pair<NodeId, std::string>, Instant> failed_since;
  std::uint64_t changes = 0;
  Duration failed_for{};
  world.set_event_hook([&](Instant now, NodeId observer, const Event& event) {
    const auto* const member = event.as<events::Member>();
    if (member == nullptr || !member->change || is_weak(name_of(observer))) return;
    const bool failed = *member->change == MemberEventKind::failed;
    if (!is_weak(member->name)) {
      reports.healthy_failed += failed;
      return;
    }
    if (!failed && *member->change != MemberEventKind::join) return;
    ++changes;
    const std::pair key(observer, std::string(member->name));
    if (failed) {
      failed_since[key] = now;
    } else if (const auto since = failed_since.find(key); since != failed_since.end()) {
      failed_for += now - since->second;
      failed_since.erase(since);
    }
  });
  weaken(world, weak, options, end, true);
  world.run_until(end);
  world.set_event_hook({});
  for (const auto& [key, since] : failed_since) failed_for += end - since;

  const double views = static_cast<double>((options.nodes - weak.size()) * weak.size());
  const auto seconds = [](Duration time) { return std::chrono::duration<double>(time).count(); };
  reports.weak_shown_failed = seconds(failed_for) / seconds(options.length) / views;
  reports.changes_per_minute =
      static_cast<double>(changes) / views / (seconds(options.length) / 60);
  return reports;
}

}  // namespace starling::sim
