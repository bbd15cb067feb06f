// Reports the losses and the link state of the agent's transports, for `info`, /metrics and the
// log.
//
// Owned by the agent; control thread only.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/log/log.h"
#include "agent/base/metric_sink.h"
#include "io/transport.h"
#include "node/member/mirror/info.h"

namespace starling::agent {

// One number of io::TransportStats.
struct TransportStatistic {
  std::uint64_t io::TransportStats::*field;
  std::string_view name, help;
  bool loss = true;  // an increase causes a warning
};
std::span<const TransportStatistic> transport_statistics();

class TransportMonitor {
 public:
  // The minimum time between two warnings about losses.
  static constexpr Duration warning_interval = std::chrono::minutes(1);

  // Adds the transport of one shard. It must exist during every later call.
  void add(const io::Transport& transport) { transports_.push_back(&transport); }
  // Returns the current sum over all shards.
  io::TransportStats total() const;
  void collect(MetricSink& sink) const;
  // Logs a change of the link state, and the losses since the last warning. Call it once per
  // second.
  void check(Instant now, Log& log);

 private:
  std::vector<const io::Transport*> transports_;
  io::TransportStats logged_;
  Instant next_warning_ = Instant::min();
};

}  // namespace starling::agent
