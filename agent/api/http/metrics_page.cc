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

#include "agent/status/transport_monitor.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// A nanosecond sum and its sample count, exported together as one summary.
struct Sum {
  std::uint64_t Counters::*nanoseconds;
  std::uint64_t Counters::*count;
  std::string_view name, help;
};
constexpr std::array<Sum, 2> sums{{
    {&Counters::push_pull_nanoseconds, &Counters::push_pulls_ended, "push_pull_seconds",
     "Duration of the push/pull exchanges that this agent initiated."},
    {&Counters::coordinate_moved_nanoseconds, &Counters::coordinates_updated,
     "coordinate_moved_seconds",
     "Distance by which probe results moved the local network coordinate."},
}};

bool is_plain_counter(std::string_view name) {
  return !name.starts_with("probes_within_") && !name.ends_with("_nanoseconds");
}

void append_counters(std::string& page, const Counters& counters) {
  const auto counter = [&](const CounterText& text, std::uint64_t value) {
    if (!is_plain_counter(text.name)) return;
    const std::string name = fmt::format("starling_{}_total", text.name);
    append_series(page, name, "counter", text.help);
    fmt::format_to(std::back_inserter(page), "{} {}\n", name, value);
  };
#define COUNTER(name, help) counter({#name, help}, counters.name);
#include "core/api/counters.def"
#undef COUNTER
  for (const Sum& sum : sums) {
    const std::string name = fmt::format("starling_{}", sum.name);
    append_series(page, name, "summary", sum.help);
    fmt::format_to(std::back_inserter(page), "{0}_sum {1}\n{0}_count {2}\n", name,
                   static_cast<double>(counters.*sum.nanoseconds) * 1e-9, counters.*sum.count);
  }
  constexpr std::string_view trips = "starling_probe_round_trip_seconds";
  append_series(page, trips, "histogram", "Duration of probes, both successful and failed.");
  for (const ProbeBucket& bucket : probe_buckets) {
    fmt::format_to(std::back_inserter(page), "{}_bucket{{le=\"{}\"}} {}\n", trips,
                   static_cast<double>(bucket.nanoseconds_max) / 1e9, counters.*bucket.counter);
  }
  fmt::format_to(std::back_inserter(page),
                 "{0}_bucket{{le=\"+Inf\"}} {1}\n{0}_sum {2}\n{0}_count {1}\n", trips,
                 counters.probes_ended, static_cast<double>(counters.probe_nanoseconds) * 1e-9);
}

// A family of series that differ in one label.
class Family {
 public:
  Family(std::string& page, std::string_view name, std::string_view label)
      : page_(page), name_(name), label_(label) {}
  template <class Number>
  Family& with(std::string_view value, Number number) {
    fmt::format_to(std::back_inserter(page_), "{}{{{}=\"{}\"}} {}\n", name_, label_, value, number);
    return *this;
  }

 private:
  std::string& page_;
  std::string_view name_, label_;
};

Family family(std::string& page, std::string_view name, std::string_view label,
              std::string_view type, std::string_view help) {
  append_series(page, name, type, help);
  return {page, name, label};
}

double seconds(std::uint32_t ms) {
  return static_cast<double>(ms) / 1000;
}

void append_state(std::string& page, const starling::Stats& stats, const MemberChanges& changes) {
  family(page, "starling_members", "status", "gauge",
         "Number of members known to this agent, by status.")
      .with("alive", stats.members_alive - stats.members_leaving)
      .with("leaving", stats.members_leaving)
      .with("left", stats.members_left)
      .with("failed", stats.members_failed);
  Family changed = family(page, "starling_member_changes_total", "change", "counter",
                          "Member events seen by this agent, by type.");
  for (std::size_t i = 0; i < changes.times.size(); ++i) {
    std::string_view name = to_text(static_cast<MemberEventKind>(i));
    name.remove_prefix(std::min(name.size(), std::string_view("member-").size()));
    changed.with(name, changes.times[i]);
  }
  family(page, "starling_queue_messages", "queue", "gauge",
         "Number of messages waiting in each gossip queue.")
      .with("membership", stats.membership_queue)
      .with("intent", stats.intent_queue)
      .with("event", stats.event_queue)
      .with("query", stats.query_queue);
  family(page, "starling_queue_age_seconds", "queue", "gauge",
         "Age of the oldest message in each gossip queue.")
      .with("membership", seconds(stats.membership_age_ms))
      .with("intent", seconds(stats.intent_age_ms))
      .with("event", seconds(stats.event_age_ms))
      .with("query", seconds(stats.query_age_ms));
  append_scalar(page, "starling_broadcasts_dropped_total", "counter",
                "Messages not gossiped because their queue was full or they were too large.",
                static_cast<double>(stats.broadcasts_dropped));
  family(page, "starling_lamport_time", "clock", "gauge",
         "Current value of each Serf Lamport clock. A sudden jump indicates a faulty peer.")
      .with("member", stats.member_time)
      .with("event", stats.event_time)
      .with("query", stats.query_time);
  append_scalar(page, "starling_incarnation", "gauge",
                "Current incarnation number of the local member.", stats.incarnation);
  append_scalar(page, "starling_suspicions", "gauge", "Number of members currently suspected.",
                stats.suspicions);
  append_scalar(page, "starling_paths_degraded", "gauge",
                "Number of members that this agent observes over a degraded path.",
                stats.paths_degraded);
  append_scalar(page, "starling_health_score", "gauge",
                "Local health score as defined by memberlist. 0 is healthy; higher is worse.",
                stats.health_score);
  append_scalar(page, "starling_hosted_members", "gauge",
                "Number of members hosted by this agent, including the local member.",
                stats.hosted);
  append_scalar(page, "starling_streams", "gauge", "Number of open TCP streams to peers.",
                stats.streams);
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

void append_series(std::string& page, std::string_view name, std::string_view type,
                   std::string_view help) {
  fmt::format_to(std::back_inserter(page), "# HELP {0} {2}\n# TYPE {0} {1}\n", name, type, help);
}

void append_scalar(std::string& page, std::string_view name, std::string_view type,
                   std::string_view help, double value) {
  append_series(page, name, type, help);
  fmt::format_to(std::back_inserter(page), "{} {}\n", name, value);
}

std::string label_value(std::string_view text) {
  std::string value;
  for (const char character : text) {
    if (character == '"' || character == '\\') value += '\\';
    if (character == '\n') {
      value += "\\n";
    } else {
      value += character;
    }
  }
  return value;
}

std::string untrusted_label_value(std::string_view text) {
  const std::string quoted = go_quote(text);
  return label_value(std::string_view(quoted).substr(1, quoted.size() - 2));
}

std::string metrics_page(const starling::Stats& stats, const MemberChanges& changes,
                         const MetricsProperties& facts) {
  std::string page;
  append_series(page, "starling_info", "gauge",
                "Version and configuration of this agent, as labels. The value is always 1.");
  fmt::format_to(std::back_inserter(page),
                 "starling_info{{version=\"{}\",io=\"{}\",shards=\"{}\",encrypted=\"{}\"}} 1\n",
                 label_value(facts.version), label_value(facts.io), facts.shards, stats.encrypted);
  append_state(page, stats, changes);
  append_scalar(page, "starling_members_max", "gauge",
                "Capacity of the member table, set by -members-max.",
                static_cast<double>(facts.members_max));
  append_scalar(page, "starling_memory_reserved_bytes", "gauge",
                "Virtual memory reserved by the engine. Untouched pages use no physical memory.",
                static_cast<double>(facts.memory_reserved));
  append_counters(page, stats.counters);
  return page;
}

std::string incident_metrics(std::span<const incidents::Incident> open) {
  std::string page;
  append_series(page, "starling_incident", "gauge",
                "An open incident, by kind, subject and severity. The value is always 1.");
  for (const incidents::Incident& one : open) {
    page += fmt::format("starling_incident{{kind=\"{}\",subject=\"{}\",severity=\"{}\"}} 1\n",
                        untrusted_label_value(one.kind), untrusted_label_value(one.subject),
                        one.severity());
  }
  return page;
}

std::string missed_event_metrics(const MissedEvents& missed) {
  std::string page;
  append_scalar(page, "starling_stream_events_missed_total", "counter",
                "Events and log lines that an RPC or HTTP client missed because it was too slow.",
                static_cast<double>(missed.by_streams));
  append_scalar(page, "starling_handler_events_dropped_total", "counter",
                "Handler runs that were skipped because the handler's backlog was full, or because "
                "an ordered event's name was too long for the environment.",
                static_cast<double>(missed.by_handlers));
  return page;
}

std::string transport_metrics(const io::TransportStats& stats) {
  std::string page;
  for (const TransportStatistic& each : transport_statistics()) {
    append_scalar(page, fmt::format("starling_{}_total", each.name), "counter", each.help,
                  static_cast<double>(stats.*each.field));
  }
  append_scalar(page, "starling_transport_link_up", "gauge",
                "0 if the link of the DPDK device is down, otherwise 1.", stats.link_up ? 1 : 0);
  return page;
}

std::string cell_metrics(Tags stats) {
  std::string page;
  if (stats.empty()) return page;
  family(page, "starling_cell_info", "cell", "gauge",
         "The cell of this agent, as a label. The value is always 1. Only with -cell.")
      .with(label_value(stats["cell"]), 1);
  stats["cell_bridge"] = std::to_string(stats["cell_bridge"] == "true" ? 1 : 0);
  const auto add = [&](const std::string& name, const std::string& help) {
    append_series(page, name, "gauge", help + " Only with -cell.");
    fmt::format_to(std::back_inserter(page), "{} {}\n", name,
                   stats[name.substr(name.find('_') + 1)]);
  };
  add("starling_cell_bridge", "1 if this agent is a bridge of its cell, otherwise 0.");
  add("starling_backbone_members",
      "Number of live backbone members, or 0 if this agent is not one.");
  add("starling_directories", "Number of directories to which this agent can send lookups.");
  add("starling_members_stored", "Number of members that this agent stores, from all cells.");
  return page;
}

std::string process_metrics() {
  std::string page;
  const std::vector<std::string> fields = process_fields();
  // Indexes of utime and stime (in clock ticks), starttime, and rss (in pages).
  constexpr std::size_t user = 11, system = 12, start = 19, resident = 21;
  if (fields.size() <= resident) return page;
  const auto number = [&](std::size_t field) {
    return std::strtod(fields[field].c_str(), nullptr);
  };
  const auto ticks = static_cast<double>(sysconf(_SC_CLK_TCK));
  append_scalar(page, "process_cpu_seconds_total", "counter",
                "Total user and system CPU time spent in seconds.",
                (number(user) + number(system)) / ticks);
  append_scalar(page, "process_resident_memory_bytes", "gauge", "Resident memory size in bytes.",
                number(resident) * static_cast<double>(sysconf(_SC_PAGESIZE)));
  if (const auto boot = boot_time()) {
    append_series(page, "process_start_time_seconds", "gauge",
                  "Start time of the process in seconds since the Unix epoch.");
    fmt::format_to(std::back_inserter(page), "process_start_time_seconds {:.2f}\n",
                   *boot + number(start) / ticks);
  }
  std::error_code error;
  const std::filesystem::directory_iterator files("/proc/self/fd", error);
  if (!error) {
    append_scalar(page, "process_open_fds", "gauge", "Number of open file descriptors.",
                  static_cast<double>(std::distance(begin(files), end(files))));
  }
  return page;
}

std::string serf_metrics_page(const Metrics& metrics) {
  std::string page;
  metrics.visit_totals([&](const Metrics::Total& total) {
    const std::string name = exporter_name(total.name);
    constexpr std::string_view help = "Serf-compatible metric, also sent to statsd if configured.";
    switch (total.kind) {
      case Metrics::Total::Kind::counter:
        return append_scalar(page, name, "counter", help, total.value.sum);
      case Metrics::Total::Kind::gauge:
        return append_scalar(page, name, "gauge", help, total.value.sum);
      case Metrics::Total::Kind::sample:
        // Samples are sent as milliseconds whatever their real unit, and the statsd exporter
        // converts them to seconds.
        append_series(page, name, "summary", help);
        fmt::format_to(std::back_inserter(page), "{0}_sum {1}\n{0}_count {2}\n", name,
                       total.value.sum / 1000, total.value.times);
        return;
    }
  });
  return page;
}

std::string policy_metrics(std::uint64_t denied) {
  std::string page;
  append_series(page, "starling_commands_denied_total", "counter",
                "Commands, KV entries and sequencer tags that the policy has denied.");
  return page + fmt::format("starling_commands_denied_total {}\n", denied);
}

}  // namespace starling::agent
