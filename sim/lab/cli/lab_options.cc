#include "sim/lab/cli/lab_options.h"

#include <algorithm>
#include <cmath>

#include "core/serf/event_limits.h"
#include "io/storage/text_file.h"
#include "node/member/base/durations.h"
#include "sim/lab/engines.h"
#include "sim/lab/model.h"

namespace starling::agent::lab {
namespace {

constexpr std::uint32_t runs_max = 100'000;
constexpr unsigned lab_threads_max = 1'024;
constexpr double loss_max = 0.9;
constexpr Duration latency_max = std::chrono::seconds(10);
constexpr Duration interval_max = std::chrono::seconds(60);
// Above this mean latency, the experiment uses the timings of the `wan` profile.
constexpr Duration lan_latency_max = std::chrono::milliseconds(10);

// Accepts "5%", "0.05" and "0". Rejects "5" as ambiguous.
ParseError read_share(std::string_view text, double max, double& target) {
  const bool percent = text.ends_with('%');
  if (percent) text.remove_suffix(1);
  const auto number = number_in(text);
  if (!number) return "parse error";
  if (!percent && *number >= 1) return "write a share as 5% or 0.05";
  const double share = percent ? *number / 100 : *number;
  if (!(share >= 0 && share <= max)) {
    return "must be at most " + std::to_string(static_cast<int>(max * 100)) + "%";
  }
  target = share;
  return std::nullopt;
}

FlagSet::Setter shares(std::vector<double>& target) {
  return [&target](std::string_view text) {
    target.clear();
    return each_part(text, [&](std::string_view part) {
      return read_share(part, loss_max, target.emplace_back());
    });
  };
}

ParseError read_time(std::string_view text, Duration max, std::optional<Duration>& target) {
  const auto value = parse_duration(text);
  if (!value) return value.error();
  if (*value <= Duration::zero() || *value > max) {
    return "must be greater than 0 and at most " + format_duration(max);
  }
  target = *value;
  return std::nullopt;
}

// Returns the position of the dots in "20ms..120ms", or nullopt for a path such as "./../times".
std::optional<std::size_t> dots_of_range(std::string_view text) {
  const auto digit = [&](std::size_t at) {
    return at < text.size() && text[at] >= '0' && text[at] <= '9';
  };
  const std::size_t dots = text.find("..");
  if (dots == std::string_view::npos || !digit(0) || !digit(dots + 2)) return std::nullopt;
  return dots;
}

// Parses "lan", "wan", "20ms..120ms" or a file name, and selects the matching protocol timings.
ParseError read_network(std::string_view text, LabOptions& options) {
  using sim::lab::Latency;
  const auto use = [&](Latency latency, Profile profile) {
    options.network = text;
    options.latency = std::move(latency);
    options.timing = sim::lab::Timing::of(profile);
  };
  if (const auto profile = profile_from(text); profile && *profile != Profile::local) {
    use(Latency::of(*profile), *profile);
    return std::nullopt;
  }
  std::optional<Latency> latency;
  if (const auto dots = dots_of_range(text)) {
    std::optional<Duration> low, high;
    if (ParseError error = read_time(text.substr(0, *dots), latency_max, low)) return error;
    if (ParseError error = read_time(text.substr(*dots + 2), latency_max, high)) return error;
    if (*low > *high) return "the minimum must not exceed the maximum";
    latency = Latency::between(*low, *high);
  } else {
    const auto table = io::read_text_file(std::string(text));
    if (!table)
      return "expected lan, wan, a range such as 20ms..120ms, or a file: " + table.error();
    auto measured = Latency::measured(*table);
    if (!measured) return measured.error();
    latency = *std::move(measured);
  }
  const Profile profile = latency->mean() > lan_latency_max ? Profile::wan : Profile::lan;
  use(*std::move(latency), profile);
  return std::nullopt;
}

}  // namespace

std::vector<sim::lab::Experiment> experiments(const LabOptions& options) {
  std::vector<sim::lab::Experiment> all;
  for (const std::uint32_t members : options.members) {
    for (const double loss : options.losses) {
      for (StopRule rule : options.rules) {
        sim::lab::Timing timing = options.timing;
        if (options.fanout > 0) {
          // For `count`, the fanout is memberlist's gossip_nodes, not a rule parameter.
          const bool counts = rule.kind == StopKind::count;
          if (counts) timing.gossip_nodes = options.fanout;
          rule.fanout = static_cast<std::uint8_t>(counts ? 0 : options.fanout);
        }
        all.push_back({.rule = rule,
                       .members = members,
                       .loss = loss,
                       .latency = options.latency,
                       .timing = timing,
                       .serf_share = options.serf_share,
                       .churn = options.churn,
                       .dead_share = options.dead_share,
                       .event_bytes = options.event_bytes,
                       .repair = options.repair && rule.kind != StopKind::count,
                       .busy = options.busy,
                       .id_gossip = options.id_gossip});
      }
    }
  }
  return all;
}

LabFlags::LabFlags() {
  options_.rules = all_rules();
  options_.members.clear();
  options_.losses.clear();
  options_.runs = 0;
}

FlagSet LabFlags::flags() {
  FlagSet set;
  set.custom(
      {"members", "1k,10k,...", "Cluster sizes to test, at most 10m. Default: 1000."},
      whole_numbers(options_.members, 1, sim::lab::model_members_max, "must be 1 to 10m members"));
  set.custom({"gossip", "all|rule,...",
              "Stop rules to compare, with optional parameters, such as\n"
              "auto,hops:7. See 'starling event -h' for the rules."},
             stop_rules(options_.rules));
  set.custom({"loss", "0,1%,...", "Packet loss rates to test."}, shares(options_.losses));
  set.custom({"latency", "lan|wan|range|file",
              "One-way latency: lan (0.1 to 0.5 ms), wan (20 to 120 ms),\n"
              "a range such as 5ms..20ms, or a file of round-trip times\n"
              "in milliseconds, as a list or a matrix of sites."},
             [this](std::string_view text) { return read_network(text, options_); });
  set.custom({"bytes", "100", "Size of the event's name and payload in bytes."},
             whole_number(options_.event_bytes, 1, user_event_bytes_sane));
  set.custom({"serf-share", "10%",
              "Share of members that run Serf, which supports only the\n"
              "'count' rule."},
             [this](std::string_view text) { return read_share(text, 1, options_.serf_share); });
  set.custom({"dead", "1%", "Share of members that are down but still listed as alive."},
             [this](std::string_view text) { return read_share(text, 0.5, options_.dead_share); });
  set.custom({"churn", "R/s", "Members that crash per second. The same number restart."},
             [this](std::string_view text) -> std::optional<std::string> {
               if (text.ends_with("/s")) text.remove_suffix(2);
               const auto rate = count_in(text);
               if (!rate || *rate < 0) return "parse error";
               options_.churn = *rate;
               return std::nullopt;
             });
  set.custom(
      {"interval", "duration",
       "Gossip interval. Event rounds run at half this interval.\n"
       "Default: the agent's value for the network."},
      [this](std::string_view text) { return read_time(text, interval_max, options_.interval); });
  set.custom({"fanout", "N",
              "Number of peers that a member sends to per round. Not\n"
              "allowed with the rule auto. Default: the rule's fanout."},
             whole_number(options_.fanout, 1, stop_fanout_max));
  set.boolean({"no-repair", "", "Disable the repair of events that gossip missed."}, no_repair_);
  set.boolean({"busy", "", "Delay events until the next round, as under heavy load."},
              options_.busy);
  set.boolean({"id-gossip", "",
               "With the rule auto, gossip the event's id instead of using\n"
               "the tree, as agents do for events from Serf members."},
              options_.id_gossip);
  set.boolean({"engines", "",
               "Run production engines under a virtual clock instead of\n"
               "the model. At most 4096 members; hundreds of times slower."},
              options_.engines);
  set.boolean({"check", "",
               "Compare the model with production engines and with theory.\n"
               "Exits with 1 if they differ significantly."},
              options_.check);
  set.custom({"within", "duration",
              "List the rules that reach 99.9 % of the members within\n"
              "this time in 95 % of the runs, cheapest first."},
             [this](std::string_view text) {
               return read_time(text, std::chrono::hours(1), options_.within);
             });
  set.custom({"runs", "20", "Runs per combination. Default: 20, or 100 with -check."},
             whole_number(options_.runs, 1, runs_max));
  set.custom({"seed", "1", "Random seed. The same seed gives the same results."},
             whole_number(options_.seed, 0, std::uint64_t{1} << 53));
  set.custom({"threads", "cores", "Number of parallel runs. Default: one per core."},
             whole_number(options_.threads, 1, lab_threads_max));
  set.text(
      {"json", "file", "Write the results to this file as JSON.\nSee docs/reference/lab-json.md."},
      options_.json_path);
  set.text({"html", "file", "Write the results to this file as a page with plots."},
           options_.html_path);
  set.text({"csv", "file", "Write one CSV line per run to this file."}, options_.csv_path);
  return set;
}

std::expected<LabOptions, std::string> LabFlags::finish() {
  options_.repair = !no_repair_;
  const bool check = options_.check;
  if (options_.members.empty()) {
    options_.members = check ? std::vector{64u, 256u} : std::vector{1'000u};
  }
  if (options_.losses.empty()) options_.losses = {check ? 0.01 : 0};
  if (options_.runs == 0) options_.runs = check ? 100 : 20;
  if (check && !(options_.json_path + options_.html_path + options_.csv_path).empty()) {
    return std::unexpected("-check cannot be combined with -json, -html or -csv; use -format json");
  }
  if (options_.interval) {
    options_.timing.gossip_interval = *options_.interval;
    options_.timing.event_interval = *options_.interval / 2;
  }
  for (const StopRule rule : options_.rules) {
    if (options_.fanout == 0) break;
    if (rule.kind == StopKind::automatic) {
      return std::unexpected("-fanout: auto has a fixed fanout; select other rules with -gossip");
    }
    if (rule.fanout > 0)
      return std::unexpected("-fanout: " + to_text(rule) + " already sets a fanout");
  }
  const double smallest = *std::ranges::min_element(options_.members);
  const double away = options_.churn * 5 * in_seconds(options_.timing.probe_interval);
  if (away > smallest / 2) {
    return std::unexpected("-churn: more than half of " +
                           std::to_string(static_cast<std::uint32_t>(smallest)) +
                           " members would be down at the same time");
  }
  if (options_.engines || check) {
    for (const sim::lab::Experiment& experiment : experiments(options_)) {
      if (const auto error = sim::lab::validate_for_engines(experiment)) {
        return std::unexpected(*error);
      }
    }
  }
  return options_;
}

}  // namespace starling::agent::lab
