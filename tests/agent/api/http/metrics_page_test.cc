#include "agent/api/http/metrics_page.h"

#include <set>
#include <sstream>

#include <gtest/gtest.h>

#include "tests/node/member/path_trace.h"

namespace starling::agent {
namespace {

std::string page_of(const starling::Stats& stats, const MemberChanges& changes = {}) {
  MetricSink sink;
  collect_engine(sink, stats);
  collect_changes(sink, changes);
  collect_process(sink);
  return sink.page();
}

bool has_line(const std::string& page, const std::string& line) {
  return ("\n" + page).find("\n" + line + "\n") != std::string::npos;
}

TEST(MetricsPage, HasASeriesForEachCounter) {
  starling::Stats stats;
  stats.counters.packets_in = 7;
  const std::string page = page_of(stats);
  EXPECT_TRUE(has_line(page, "starling_packets_in_total 7"));
  for (const CounterText& counter : counter_texts) {
    if (counter.name.ends_with("_nanoseconds") || counter.name.starts_with("probes_within_"))
      continue;
    EXPECT_TRUE(has_line(page, "# TYPE starling_" + std::string(counter.name) + "_total counter"));
  }
}

TEST(MetricsPage, ConvertsNanosecondsToSeconds) {
  starling::Stats stats;
  stats.counters.push_pull_nanoseconds = 1'500'000'000;
  stats.counters.push_pulls_ended = 3;
  stats.counters.probes_ended = 4;
  stats.counters.probe_nanoseconds = 2'000'000'000;
  stats.counters.probes_within_1ms = 2;
  stats.counters.probes_within_2500us = 3;
  const std::string page = page_of(stats);
  EXPECT_TRUE(has_line(page, "starling_push_pull_seconds_sum 1.5"));
  EXPECT_TRUE(has_line(page, "starling_push_pull_seconds_count 3"));
  EXPECT_TRUE(has_line(page, "starling_probe_round_trip_seconds_bucket{le=\"0.001\"} 2"));
  EXPECT_TRUE(has_line(page, "starling_probe_round_trip_seconds_bucket{le=\"0.0025\"} 3"));
  EXPECT_TRUE(has_line(page, "starling_probe_round_trip_seconds_bucket{le=\"+Inf\"} 4"));
  EXPECT_TRUE(has_line(page, "starling_probe_round_trip_seconds_sum 2"));
  EXPECT_EQ(page.find("nanoseconds"), std::string::npos);
}

TEST(MetricsPage, ReportsMemberAndQueueState) {
  starling::Stats stats;
  stats.members_alive = 9;
  stats.members_leaving = 2;
  stats.event_age_ms = 1500;
  stats.broadcasts_dropped = 3;
  MemberChanges changes;
  changes.count(MemberEventKind::failed);
  const std::string page = page_of(stats, changes);
  EXPECT_TRUE(has_line(page, "starling_members{status=\"alive\"} 7"));
  EXPECT_TRUE(has_line(page, "starling_members{status=\"leaving\"} 2"));
  EXPECT_TRUE(has_line(page, "starling_queue_age_seconds{queue=\"event\"} 1.5"));
  EXPECT_TRUE(has_line(page, "starling_member_changes_total{change=\"failed\"} 1"));
  EXPECT_TRUE(has_line(page, "starling_broadcasts_dropped_total 3"));
}

TEST(MetricsPage, DescribesEachFamilyOnce) {
  std::istringstream page(page_of({}));
  std::set<std::string> seen;
  for (std::string line; std::getline(page, line);) {
    if (!line.starts_with("# TYPE ")) continue;
    EXPECT_TRUE(seen.insert(line.substr(7, line.find(' ', 7) - 7)).second) << line;
  }
  EXPECT_GT(seen.size(), 100U);
}

TEST(ProcessMetrics, UseStandardNames) {
  const std::string page = page_of({});
  for (const char* const name : {"process_cpu_seconds_total", "process_resident_memory_bytes",
                                 "process_open_fds", "process_start_time_seconds"}) {
    const std::size_t at = page.find("\n" + std::string(name) + " ");
    ASSERT_NE(at, std::string::npos) << name << page;
    const double value = std::stod(page.substr(at + std::string(name).size() + 2));
    EXPECT_GE(value, 0) << name;
    if (name == std::string("process_resident_memory_bytes")) {
      EXPECT_GT(value, 1e6);
    }
    if (name == std::string("process_start_time_seconds")) {
      EXPECT_GT(value, 1.6e9);
    }
  }
}

TEST(SerfMetricsPage, UsesStatsdExporterNames) {
  Metrics metrics;
  metrics.count("serf.member.join");
  EXPECT_EQ(serf_metrics_page(metrics), "") << "totals are not kept before keep_totals()";
  metrics.keep_totals();
  metrics.count("serf.member.join");
  metrics.count("serf.member.join");
  metrics.gauge("runtime.sys_bytes", 5);
  metrics.sample("serf.queue.Event", {.sum = 3000, .times = 2});
  const std::string page = serf_metrics_page(metrics);
  EXPECT_TRUE(has_line(page, "serf_agent_serf_member_join 2")) << page;
  EXPECT_TRUE(has_line(page, "serf_agent_runtime_sys_bytes 5"));
  EXPECT_TRUE(has_line(page, "serf_agent_serf_queue_Event_sum 3"));
  EXPECT_TRUE(has_line(page, "serf_agent_serf_queue_Event_count 2"));
}

TEST(SerfMetricsPage, PerEventCountersAreNeitherExportedNorStored) {
  Metrics metrics;
  metrics.keep_totals();
  for (std::size_t i = 0; i < Metrics::names_max; ++i) {
    metrics.count("serf.events.secret" + std::to_string(i));
    metrics.count("serf.queries.secret" + std::to_string(i));
  }
  metrics.count("serf.member.failed");
  const std::string page = serf_metrics_page(metrics);
  EXPECT_TRUE(has_line(page, "serf_agent_serf_member_failed 1"));
  EXPECT_EQ(page.find("secret"), std::string::npos);
}

TEST(MetricsPage, ReportsDegradedPaths) {
  using namespace std::chrono_literals;
  starling::Stats stats;
  stats.paths_degraded = 2;
  EXPECT_TRUE(has_line(page_of(stats), "starling_paths_degraded 2"));
}

}  // namespace
}  // namespace starling::agent
