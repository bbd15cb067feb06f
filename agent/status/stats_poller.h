// Reads the engine's statistics once per second, and passes them to the metrics and their sinks.
// Owned by the agent; control thread only.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "agent/base/dns/resolver.h"
#include "agent/base/log/log.h"
#include "agent/config/config.h"
#include "agent/host/engine_runner.h"
#include "agent/status/meter.h"
#include "agent/status/metrics.h"
#include "agent/status/stats_sink.h"
#include "node/state/snapshot.h"

namespace starling::agent {

class StatsPoller {
 public:
  // All references must outlive the poller.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    Metrics& metrics;
    EngineRunner& engine;
    Resolver& resolver;
    node::Snapshot* snapshot;  // nullptr if not configured
    // Receives the engine's statistics once all shards have responded.
    std::function<void(const starling::Stats&)> on_stats = {};
  };
  explicit StatsPoller(const Parts& parts);
  ~StatsPoller() { parts_.loop.cancel(timer_); }
  StatsPoller(const StatsPoller&) = delete;
  StatsPoller& operator=(const StatsPoller&) = delete;

 private:
  void measure();

  const Parts parts_;
  Meter meter_;
  std::vector<std::unique_ptr<StatsSink>> sinks_;
  EventLoop::TimerId timer_ = 0;
  // True while the corresponding request to the engine is in flight.
  bool measuring_ = false;
};

}  // namespace starling::agent
