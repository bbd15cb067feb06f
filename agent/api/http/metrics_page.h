// GET /metrics: the agent's metrics in the Prometheus text format, version 0.0.4.
//
// Every line of core/api/counters.def becomes a series `starling_NAME_total` with that line's help
// text, so a new counter needs no code here. Nanosecond sums become summaries in seconds, and probe
// durations become a histogram. Only incident_metrics() puts member names in labels. The page is
// built from the latest reading, so a scrape puts no load on the shards. Pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "agent/host/requests.h"
#include "agent/status/metrics.h"
#include "core/api/counters.h"
#include "core/serf/member_event.h"
#include "io/transport.h"
#include "node/incidents/incident.h"

namespace starling::agent {

// Counts the member events that this agent has seen, indexed by MemberEventKind.
struct MemberChanges {
  std::array<std::uint64_t, 5> times{};
  void count(MemberEventKind kind) { ++times.at(static_cast<std::size_t>(kind)); }
};

struct MetricsProperties {
  std::string_view version, io;
  unsigned shards = 1;
  std::uint64_t members_max = 0;
  std::uint64_t memory_reserved = 0;  // bytes
};

std::string metrics_page(const starling::Stats& stats, const MemberChanges& changes,
                         const MetricsProperties& facts);
std::string incident_metrics(std::span<const incidents::Incident> open);
// The events that reached this agent but not one of its consumers.
struct MissedEvents {
  std::uint64_t by_streams = 0, by_handlers = 0;
};
std::string missed_event_metrics(const MissedEvents& missed);
// Returns the series of the losses and the link state of the transport.
std::string transport_metrics(const io::TransportStats& stats);
// Returns the series for the output of Cells::add_stats(), or "" if `stats` is empty.
std::string cell_metrics(Tags stats);
// Returns the standard process metrics: resident memory, CPU time, open files and start time.
std::string process_metrics();
// Returns the agent's statsd metrics under the names that the Prometheus statsd exporter would give
// them, for use with existing Serf dashboards.
std::string serf_metrics_page(const Metrics& metrics);

// Appends the "# HELP" and "# TYPE" lines of a series. The caller appends the samples.
void append_series(std::string& page, std::string_view name, std::string_view type,
                   std::string_view help);
// Appends a series with one sample.
void append_scalar(std::string& page, std::string_view name, std::string_view type,
                   std::string_view help, double value);
// Escapes `text` for use as a label value.
std::string label_value(std::string_view text);
// Also escapes bytes that are not valid UTF-8, for which Prometheus would reject the whole page.
std::string untrusted_label_value(std::string_view text);

// Returns the series of the policy of signed commands.
std::string policy_metrics(std::uint64_t denied);

}  // namespace starling::agent
