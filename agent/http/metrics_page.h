// GET /metrics: what the agent counts, as Prometheus reads it (text format 0.0.4).
//
// The rule: every line of core/api/counters.def is a series `starling_NAME_total` with its own
// help, so that a new counter needs no code here. Nanoseconds that were added up become seconds
// beside their count, and probes a histogram. No label ever has a member's name. Written from the
// last reading, so a scrape costs no shard anything. Pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "agent/metrics/metrics.h"
#include "core/api/counters.h"
#include "core/serf/member_event.h"

namespace starling::agent {

// Changes of members that this agent has seen, by MemberEventKind.
struct MemberChanges {
  std::array<std::uint64_t, 5> times{};
  void count(MemberEventKind kind) { ++times.at(static_cast<std::size_t>(kind)); }
};

struct MetricsFacts {
  std::string_view version, io;
  unsigned shards = 1;
  std::uint64_t members_max = 0;
  std::uint64_t memory_reserved = 0;  // bytes
};

std::string metrics_page(const starling::Stats& stats, const MemberChanges& changes,
                         const MetricsFacts& facts);
// Resident memory, processor time, open files and the start of this process, with the names that
// every exporter gives them.
std::string process_metrics();
// What the agent sends to statsd, with the names that Prometheus' statsd exporter makes of it: for
// dashboards of Serf's metrics.
std::string serf_metrics_page(const Metrics& metrics);

// For others that have series of their own: "# HELP" and "# TYPE", then lines.
void append_series(std::string& page, std::string_view name, std::string_view type,
                   std::string_view help);
// The value of a label, without what would end it.
std::string label_value(std::string_view text);

}  // namespace starling::agent
