#include "agent/status/stats_poller.h"

#include <utility>

#include "agent/base/machine_name.h"

namespace starling::agent {

StatsPoller::StatsPoller(const Parts& parts) : parts_(parts), meter_(parts.metrics) {
  const auto add = [this](StatsSink::Kind kind, const std::string& address) {
    if (address.empty()) return;
    sinks_.push_back(
        std::make_unique<StatsSink>(parts_.loop, parts_.resolver, parts_.log,
                                    StatsSink::Options{.kind = kind, .address = address}));
    parts_.metrics.add_sink(
        [sink = sinks_.back().get()](std::string_view line) { sink->add(line); }, machine_name());
  };
  add(StatsSink::Kind::statsite, parts_.config.statsite_addr);
  add(StatsSink::Kind::statsd, parts_.config.statsd_addr);
  timer_ = parts_.loop.after(Meter::interval, [this] { measure(); });
}

void StatsPoller::measure() {
  timer_ = parts_.loop.after(Meter::interval, [this] { measure(); });
  meter_.read_process();
  if (parts_.snapshot != nullptr) meter_.read_snapshot(parts_.snapshot->timings());
  if (std::exchange(measuring_, true)) return;
  parts_.engine.commands().request_stats([this](const starling::Stats* stats) {
    measuring_ = false;
    if (stats == nullptr) return;
    meter_.read_engine(*stats);
    if (parts_.on_stats) parts_.on_stats(*stats);
  });
}

}  // namespace starling::agent
