#include "sim/world/member_host.h"

#include <algorithm>

namespace starling::sim {

MemberHost::MemberHost(World& world, NodeId node, const EngineOptions& options,
                       member::MemberOptions member_options)
    : world_(world),
      node_(node),
      engine_(world.start_application(node, options, [this] { poll(); })),
      member_(engine_, options, mirror, *this, member_options) {
  for (const HostedMember& each : options.hosted) hosted_.push_back(each.name);
}

std::size_t MemberHost::logged(std::string_view text) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(lines, [&](const std::string& line) { return line.contains(text); }));
}

std::uint64_t MemberHost::wall_us() {
  return simulated_wall_us(&world_.clock_error(node_), now());
}

void MemberHost::log(member::LogLevel, std::string_view text) {
  world_.trace().log(now(), node_, text);
  lines.emplace_back(text);
}

// The engine's checkers see each event before the member does.
void MemberHost::poll() {
  if (wake_at_ <= now()) wake_at_ = Instant::max();
  constexpr std::size_t events_max = 1024;
  const std::size_t drained = engine_.events().drain(events_max, [this](const Event& event) {
    world_.on_event(node_, event);
    member_.route(event);
  });
  member_.commands().resume();
  const Instant due = member_.run_timers();
  request_poll(drained == events_max ? now() : due);
}

void MemberHost::request_poll(Instant due) {
  if (due >= wake_at_) return;
  wake_at_ = due;
  // The action may outlive this object.
  world_.at_instant(due, [&world = world_, node = node_] { world.wake(node); });
}

void MemberHost::resolve(member::Lookup lookup) {
  const std::optional<NodeId> node = node_with_name(lookup.target, world_.options().nodes);
  if (!node) return lookup.done(std::unexpected("no such host"));
  lookup.done(
      member::JoinTarget{.text = lookup.target, .endpoints = {world_.links().endpoint(*node)}});
}

std::expected<std::unique_ptr<member::Runner>, std::string> MemberHost::start_engine(
    EngineOptions options, member::MemberOptions member_options) {
  if (!second_node) return Host::start_engine(std::move(options), member_options);
  const EngineOptions machine = world_.engine_options(*second_node);
  options.advertise = machine.advertise;
  options.seed = machine.seed;
  options.entropy = machine.entropy;
  options.capacity = machine.capacity;
  options.clock_incarnation = incarnation_at(wall_us());
  return std::make_unique<MemberHost>(world_, *second_node, options, member_options);
}

bool MemberHost::hosts(std::string_view name) {
  return std::ranges::find(hosted_, name) != hosted_.end();
}

}  // namespace starling::sim
