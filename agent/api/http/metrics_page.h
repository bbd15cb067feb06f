// The metrics of the engine and of the process, for GET /metrics and `starling info`.
//
// Every line of core/api/counters.def becomes a series `starling_NAME_total` with that line's help
// text, so a new counter needs no code here. Nanosecond sums become summaries in seconds, and probe
// durations become a histogram.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "agent/base/metric_sink.h"
#include "agent/host/requests.h"
#include "agent/status/metrics.h"
#include "core/api/counters.h"
#include "core/serf/member_event.h"
#include "node/incidents/incident.h"

namespace starling::agent {

// Counts the member events that this agent has seen, indexed by MemberEventKind.
struct MemberChanges {
  std::array<std::uint64_t, 5> times{};
  void count(MemberEventKind kind) { ++times.at(static_cast<std::size_t>(kind)); }
};

void collect_engine(MetricSink& sink, const starling::Stats& stats);
void collect_changes(MetricSink& sink, const MemberChanges& changes);
void collect_incidents(MetricSink& sink, std::span<const incidents::Incident> open);
// Adds the standard process metrics: resident memory, CPU time, open files and start time.
void collect_process(MetricSink& sink);
// Returns the agent's statsd metrics under the names that the Prometheus statsd exporter would give
// them, for use with existing Serf dashboards.
std::string serf_metrics_page(const Metrics& metrics);

}  // namespace starling::agent
