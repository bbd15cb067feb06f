// Asks the engine for its numbers, again and again, and hands them to those who live by them.
//
// Every second to the metrics, which go to their servers, and to the finder, which wants to know
// whether anybody else is alive; whenever the snapshot asks, its clocks to the snapshot. Owned by
// the agent, control thread only.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "agent/cluster/engine_runner.h"
#include "agent/config/config.h"
#include "agent/dns/resolver.h"
#include "agent/join_manager.h"
#include "agent/log/log.h"
#include "agent/metrics/meter.h"
#include "agent/metrics/metrics.h"
#include "agent/metrics/stats_sink.h"
#include "agent/snapshot/snapshot.h"

namespace starling::agent {

class StatsPoller {
 public:
  // All outlive the pulse.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    Metrics& metrics;
    EngineRunner& engine;
    Resolver& resolver;
    JoinManager& join_manager;
    Snapshot* snapshot;  // nullptr: none is kept
    // What the engine has said; all shards have answered.
    std::function<void(const starling::Stats&)> on_stats = {};
  };
  explicit StatsPoller(const Parts& parts);
  ~StatsPoller() { parts_.loop.cancel(timer_); }
  StatsPoller(const StatsPoller&) = delete;
  StatsPoller& operator=(const StatsPoller&) = delete;

 private:
  void measure();
  void ask_for_snapshot();

  const Parts parts_;
  Meter meter_;
  std::vector<std::unique_ptr<StatsSink>> sinks_;
  EventLoop::TimerId timer_ = 0;
  // The engine has been asked, and has not answered yet.
  bool measuring_ = false, numbers_asked_ = false;
};

}  // namespace starling::agent
