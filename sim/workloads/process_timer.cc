#include "sim/workloads/process_timer.h"

#include <algorithm>

namespace starling::sim {

namespace {
constexpr Duration paused_application_interval = std::chrono::milliseconds(100);
}  // namespace

ProcessTimer::ProcessTimer(World& world, NodeId node, std::function<void()> on_wake)
    : world_(world),
      node_(node),
      generation_(world.generation(node)),
      on_wake_(std::move(on_wake)) {}

void ProcessTimer::wake_at(Instant when) {
  when = std::max(when, world_.now());
  if (when >= *wake_time_) return;
  *wake_time_ = when;
  world_.at_instant(when, [this, when, weak = std::weak_ptr(wake_time_)] {
    if (const auto alarm = weak.lock(); alarm && *alarm == when) on_timer();
  });
}

void ProcessTimer::on_timer() {
  *wake_time_ = Instant::max();
  if (!running()) return;
  if (world_.paused(node_)) return wake_at(world_.now() + paused_application_interval);
  on_wake_();
}

}  // namespace starling::sim
