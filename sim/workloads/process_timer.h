// ProcessTimer: a timer of one simulated process. It waits while the process is paused, and never
// fires after its exit. Single-threaded.
#pragma once

#include <functional>
#include <memory>

#include "sim/world/world.h"

namespace starling::sim {

class ProcessTimer {
 public:
  // Binds to the process that runs or starts on `node`.
  ProcessTimer(World& world, NodeId node, std::function<void()> on_wake);
  ProcessTimer(const ProcessTimer&) = delete;
  ProcessTimer& operator=(const ProcessTimer&) = delete;

  bool running() const { return world_.running(node_) && world_.generation(node_) == generation_; }
  // Schedules one call of `on_wake` for `when`, unless an earlier one is scheduled.
  void wake_at(Instant when);

 private:
  void on_timer();

  World& world_;
  const NodeId node_;
  const std::uint32_t generation_;
  std::function<void()> on_wake_;
  // The time of the next callback. The world cannot cancel scheduled actions, so each action holds
  // a weak pointer to this value and does nothing if the value has changed or been destroyed.
  std::shared_ptr<Instant> wake_time_ = std::make_shared<Instant>(Instant::max());
};

}  // namespace starling::sim
