#include "agent/api/http/metrics_page.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>
#include <system_error>

#include <fmt/format.h>
#include <unistd.h>

#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// The other counters of the engine describe its internals, and may change in any release.
constexpr std::string_view stable_counters[] = {"packets_in",
                                                "packets_out",
                                                "packets_not_sent",
                                                "bytes_in",
                                                "bytes_out",
                                                "packets_dropped",
                                                "packets_decrypt_failed",
                                                "serf_envelopes_out",
                                                "clock_steps",
                                                "clock_warnings",
                                                "heartbeat_failures_dry_run",
                                                "refutations",
                                                "syncs_equal",
                                                "syncs_completed",
                                                "syncs_failed",
                                                "members_refused",
                                                "log_events_delivered",
                                                "log_events_missed",
                                                "member_flaps"};

void collect_counter(MetricSink& sink, const CounterText& text, std::uint64_t value) {
  if (text.name.starts_with("probes_within_") || text.name.ends_with("_nanoseconds"))
    return sink.detail(text.name, value);
  const bool stable = std::ranges::count(stable_counters, text.name) > 0;
  sink.add(fmt::format("starling_{}_total", text.name), value,
           fmt::format("{}{}", text.help, stable ? "" : " Unstable."));
}

void collect_counters(MetricSink& sink, const Counters& counters) {
#define COUNTER(name, help) collect_counter(sink, {#name, help}, counters.name);
#include "core/api/counters.def"
#undef COUNTER
  const auto scaled = [](std::uint64_t nanoseconds) {
    return static_cast<double>(nanoseconds) / 1e9;
  };
  sink.summary("starling_push_pull_seconds", scaled(counters.push_pull_nanoseconds),
               counters.push_pulls_ended,
               "Duration of the push/pull exchanges that this agent initiated.");
  sink.summary("starling_coordinate_moved_seconds", scaled(counters.coordinate_moved_nanoseconds),
               counters.coordinates_updated,
               "Distance by which probe results moved the local network coordinate.");
  sink.family("starling_probe_round_trip_seconds",
              "Duration of probes, both successful and failed.", "histogram");
  for (const ProbeBucket& bucket : probe_buckets)
    sink.sample({{"le", fmt::to_string(scaled(bucket.nanoseconds_max))}}, counters.*bucket.counter,
                "_bucket");
  sink.sample({{"le", "+Inf"}}, counters.probes_ended, "_bucket")
      .sample({}, scaled(counters.probe_nanoseconds), "_sum")
      .sample({}, counters.probes_ended, "_count");
}

double seconds(std::uint32_t ms) {
  return static_cast<double>(ms) / 1000;
}

void collect_state(MetricSink& sink, const starling::Stats& stats) {
  sink.family("starling_members", "Number of members known to this agent, by status.")
      .sample({{"status", "alive"}}, stats.members_alive - stats.members_leaving)
      .sample({{"status", "leaving"}}, stats.members_leaving)
      .sample({{"status", "left"}}, stats.members_left)
      .sample({{"status", "failed"}}, stats.members_failed);
  sink.family("starling_queue_messages", "Number of messages waiting in each gossip queue.")
      .sample({{"queue", "membership"}}, stats.membership_queue)
      .sample({{"queue", "intent"}}, stats.intent_queue)
      .sample({{"queue", "event"}}, stats.event_queue)
      .sample({{"queue", "query"}}, stats.query_queue);
  sink.family("starling_queue_age_seconds", "Age of the oldest message in each gossip queue.")
      .sample({{"queue", "membership"}}, seconds(stats.membership_age_ms))
      .sample({{"queue", "intent"}}, seconds(stats.intent_age_ms))
      .sample({{"queue", "event"}}, seconds(stats.event_age_ms))
      .sample({{"queue", "query"}}, seconds(stats.query_age_ms));
  sink.add("starling_broadcasts_dropped_total", stats.broadcasts_dropped,
           "Messages not gossiped because their queue was full or they were too large.");
  sink.family("starling_lamport_time",
              "Current value of each Serf Lamport clock. A sudden jump indicates a faulty peer.")
      .sample({{"clock", "member"}}, stats.member_time)
      .sample({{"clock", "event"}}, stats.event_time)
      .sample({{"clock", "query"}}, stats.query_time);
  sink.add("starling_incarnation", stats.incarnation,
           "Current incarnation number of the local member.");
  sink.add("starling_suspicions", stats.suspicions, "Number of members currently suspected.");
  sink.add("starling_paths_degraded", stats.paths_degraded,
           "Number of members that this agent observes over a degraded path.");
  sink.add("starling_health_score", stats.health_score,
           "Local health score as defined by memberlist. 0 is healthy; higher is worse.");
  sink.add("starling_hosted_members", stats.hosted,
           "Number of members hosted by this agent, including the local member.");
  sink.add("starling_streams", stats.streams, "Number of open TCP streams to peers.");
}

// Returns the fields of /proc/self/stat after the process name, which may contain any character.
std::vector<std::string> process_fields() {
  std::ifstream file("/proc/self/stat");
  std::string text;
  std::getline(file, text);
  const std::size_t end = text.rfind(')');
  std::istringstream rest(end == std::string::npos ? "" : text.substr(end + 1));
  std::vector<std::string> fields;
  for (std::string field; rest >> field;) fields.push_back(field);
  return fields;
}

// Returns the system's boot time in seconds since the Unix epoch.
std::optional<double> boot_time() {
  std::ifstream file("/proc/stat");
  for (std::string key; file >> key;) {
    double value = 0;
    if (key == "btime" && file >> value) return value;
    std::getline(file, key);
  }
  return std::nullopt;
}

std::string exporter_name(std::string_view name) {
  std::string flat(name);
  std::ranges::replace_if(
      flat,
      [](char c) {
        return !(c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
                 (c >= 'A' && c <= 'Z'));
      },
      '_');
  return flat;
}

}  // namespace

void collect_engine(MetricSink& sink, const starling::Stats& stats) {
  collect_state(sink, stats);
  collect_counters(sink, stats.counters);
}

void collect_changes(MetricSink& sink, const MemberChanges& changes) {
  sink.family("starling_member_changes_total", "Member events seen by this agent, by type.");
  for (std::size_t i = 0; i < changes.times.size(); ++i) {
    const std::string_view name = to_text(static_cast<MemberEventKind>(i));
    sink.sample({{"change", name.substr(name.find('-') + 1)}}, changes.times[i]);
  }
}

void collect_incidents(MetricSink& sink, std::span<const incidents::Incident> open) {
  sink.family("starling_incident",
              "An open incident, by kind, subject and severity. The value is always 1.");
  for (const incidents::Incident& one : open)
    sink.sample({{"kind", one.kind}, {"subject", one.subject}, {"severity", one.severity()}}, 1);
}

void collect_process(MetricSink& sink) {
  const std::vector<std::string> fields = process_fields();
  // Indexes of utime and stime (in clock ticks), starttime, and rss (in pages).
  constexpr std::size_t user = 11, system = 12, start = 19, resident = 21;
  if (fields.size() <= resident) return;
  const auto number = [&](std::size_t field) {
    return std::strtod(fields[field].c_str(), nullptr);
  };
  const auto ticks = static_cast<double>(sysconf(_SC_CLK_TCK));
  sink.add("process_cpu_seconds_total", (number(user) + number(system)) / ticks,
           "Total user and system CPU time spent in seconds.");
  sink.add("process_resident_memory_bytes",
           number(resident) * static_cast<double>(sysconf(_SC_PAGESIZE)),
           "Resident memory size in bytes.");
  if (const auto boot = boot_time()) {
    sink.add("process_start_time_seconds", *boot + number(start) / ticks,
             "Start time of the process in seconds since the Unix epoch.");
  }
  std::error_code error;
  const std::filesystem::directory_iterator files("/proc/self/fd", error);
  if (!error) {
    sink.add("process_open_fds", std::distance(begin(files), end(files)),
             "Number of open file descriptors.");
  }
}

std::string serf_metrics_page(const Metrics& metrics) {
  MetricSink sink;
  metrics.visit_totals([&](const Metrics::Total& total) {
    const std::string name = exporter_name(total.name);
    constexpr std::string_view help = "Serf-compatible metric, also sent to statsd if configured.";
    switch (total.kind) {
      case Metrics::Total::Kind::counter:
        return void(sink.family(name, help, "counter").sample({}, total.value.sum));
      case Metrics::Total::Kind::gauge:
        return void(sink.family(name, help, "gauge").sample({}, total.value.sum));
      case Metrics::Total::Kind::sample:
        // Samples are sent as milliseconds whatever their real unit, and the statsd exporter
        // converts them to seconds.
        return sink.summary(name, total.value.sum / 1000, total.value.times, help);
    }
  });
  return sink.page();
}

}  // namespace starling::agent
