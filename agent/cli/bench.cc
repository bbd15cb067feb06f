#include <algorithm>
#include <cmath>
#include <sstream>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "agent/cli/bench_report.h"
#include "agent/cli/bench_run.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/list_flags.h"
#include "agent/cli/local_cluster.h"
#include "io/storage/text_file.h"
#include "node/member/base/durations.h"
#include "wire/stamp.h"

namespace starling::agent::cli {
namespace {

constexpr Duration short_run_time = std::chrono::seconds(2);
constexpr std::uint32_t stop_rule_rate = 100;  // below the default of event_gossip_rate
constexpr std::size_t local_agents_max = 64;   // each is a process with its own buffers

FlagSet::Setter order_names(std::vector<std::string>& target) {
  return [&target](std::string_view text) {
    target.clear();
    return each_part(text == "all" ? "fifo,causal,time,total" : text,
                     [&](std::string_view part) -> ParseError {
                       if (parse_order(part).value_or(Order::none) == Order::none)
                         return "must be fifo, causal, time or total";
                       target.emplace_back(part);
                       return std::nullopt;
                     });
  };
}

struct BenchFlags {
  RpcFlags rpc;
  FormatFlag format;
  std::vector<StopRule> rules;
  std::vector<std::string> orders, agent_flags;
  std::vector<std::uint32_t> sizes{64}, rates{1'000}, senders{1};
  int sample = 32, budget_mib = 8'192;
  std::size_t local = 0;
  bool find = false, force = false;
  Duration time = std::chrono::seconds(10);
  std::string json_path, html_path;

  FlagSet flags() {
    FlagSet set;
    set.custom({"gossip", "all|rule,...",
                "Stop rules to compare, such as auto,hops:7. The\n"
                "rule auto is the sender log, which is the default."},
               stop_rules(rules));
    set.custom({"order", "all|order,...", "Orders to compare: fifo, causal, time or total."},
               order_names(orders));
    set.custom({"size", "64,1k,...", "Payload sizes in bytes, at least 24. Default: 64."},
               whole_numbers(sizes, BenchHeader::bytes, bench_payload_bytes_max,
                             "must be 24 to 16777216"));
    set.custom({"rate", "1k,10k,...",
                "Events per second, of all senders together.\n"
                "Default: 1000, or 100 with a stop rule."},
               whole_numbers(rates, 1, bench_rate_max, "must be 1 to 100m"));
    set.boolean(
        {"find", "",
         "Search for the highest rate without loss or a\ngrowing backlog, and name its limit."},
        find);
    set.duration({"time", "10s", "Duration of each run. With several runs, the\ndefault is 2s."},
                 time);
    set.custom({"senders", "1,3,...",
                "Numbers of agents that send, at most 64. This\ncommand sends through the first; "
                "the others\ngenerate their share themselves. Default: 1."},
               whole_numbers(senders, 1, bench_senders_max, "must be 1 to 64"));
    set.integer({"sample", "32",
                 "Number of members to measure, at most 250. The\nsample includes all senders."},
                sample);
    set.integer(
        {"budget", "8192",
         "Maximum payload of all events, in MiB. Every\nstarling member receives all of it."},
        budget_mib);
    set.boolean({"force", "",
                 "Allow load that Serf members receive, and ordered\n"
                 "load, which displaces retained ordered events."},
                force);
    set.custom({"local", "N", "Measure a temporary cluster of N agents on\nloopback, at most 64."},
               whole_number(local, 1, local_agents_max));
    set.list({"agent-flag", "flag",
              "Flag for the agents of -local, such as\n"
              "-event-gossip-rate=1000. May be repeated."},
             agent_flags);
    set.text({"json", "file", "Write the results to this file as JSON."}, json_path);
    set.text({"html", "file", "Write the results to this file as a page with plots."}, html_path);
    format.define(set);
    rpc.define(set);
    return set;
  }

  void apply_defaults(const FlagSet& set) {
    if (rules.empty() && orders.empty()) rules = {StopRule{}};
    const bool gossips =
        std::ranges::any_of(rules, [](StopRule rule) { return rule != StopRule{}; });
    if (gossips && !set.given("rate")) rates[0] = stop_rule_rate;
    if ((find || plan().size() * rates.size() > 1) && !set.given("time")) time = short_run_time;
  }
  std::vector<BenchSeries> plan() const {
    std::vector<BenchSeries> all;
    for (const std::uint32_t size : sizes) {
      for (const std::uint32_t count : senders) {
        for (const StopRule rule : rules)
          all.push_back(
              {{.payload_bytes = size, .gossip = rule == StopRule{} ? "" : to_text(rule)}, count});
        for (const std::string& order : orders)
          all.push_back({{.payload_bytes = size, .order = order}, count});
      }
    }
    return all;
  }
  BenchLoad load_at(BenchLoad load, std::uint64_t rate) const {
    const double events = std::ceil(in_seconds(time) * static_cast<double>(rate) - 1e-6);
    load.rate = rate;
    load.events = static_cast<std::uint64_t>(std::max(events, 1.0));
    return load;
  }
  // A search starts at no more than 1 MB/s, which is safe on a slow network.
  std::uint64_t first_rate(const BenchLoad& load) const {
    return std::clamp<std::uint64_t>(1'000'000 / load.payload_bytes, 1, rates[0]);
  }
  std::uint64_t budget_bytes() const {
    return static_cast<std::uint64_t>(std::max(budget_mib, 0)) << 20;
  }
  std::optional<std::string> usage_error(const FlagSet& set) const {
    if (find && set.given("rate")) return "-rate and -find cannot be combined.";
    if (sample < 1 || sample > int{bench_sample_max}) return "-sample must be between 1 and 250.";
    if (time <= Duration::zero() || time > bench_time_max)
      return "-time must be positive and at most 1h.";
    if (local > 0 && set.given("rpc-addr")) return "-local and -rpc-addr cannot be combined.";
    if (local > 0 && std::ranges::max(senders) > local) return "-senders must not exceed -local.";
    if (local == 0 && !agent_flags.empty()) return "-agent-flag requires -local.";
    if (local == 0 && !orders.empty() && !force) {
      return "-order requires -local or -force. Ordered load displaces retained ordered events, "
             "also in the journal, and Serf members run their handlers for it.";
    }
    std::uint64_t bytes = 0;
    for (const BenchSeries& series : plan()) {
      for (const std::uint32_t rate : rates) {
        const BenchLoad load = load_at(series.load, find ? first_rate(series.load) : rate);
        bytes += load.events * load.payload_bytes;
        if (bytes > budget_bytes())
          return "The load exceeds -budget. Lower -rate, -size or -time, or raise -budget.";
      }
    }
    return std::nullopt;
  }
};

Help bench_help() {
  BenchFlags options;
  return help_text(
      "bench [options]",
      "  Measures the throughput, latency, coverage and traffic of user events on a\n"
      "  running cluster, for each mode in -gossip and -order and each combination of\n"
      "  -size, -senders and -rate. The load competes with real events. It reaches no\n"
      "  handler or stream of a starling member, and Serf members only with -force.\n"
      "  The command stops when a member is suspected, fails or leaves. It exits with\n"
      "  status 1 if it stopped early, or if an event was refused, lost, duplicated or\n"
      "  wrongly ordered. See docs/reference/bench.md. In a fleet, it measures the\n"
      "  agent's cell.\n",
      options.flags());
}

// Executes all runs of one command.
struct BenchSweep {
  const BenchFlags& options;
  BenchClients clients;
  const InterruptDescriptor& interrupt;
  std::ostream& progress;
  BenchComparison all{.searched = options.find};
  std::vector<BenchSeries> plan = options.plan();
  std::uint64_t bytes_left = options.budget_bytes();
  bool failed = false;

  void run() {
    for (BenchSeries& series : plan) {
      if (options.find) {
        RateSearch search(options.first_rate(series.load));
        while (search.next() && measure(series, *search.next())) search.add(series.runs.back());
      } else {
        for (const std::uint32_t rate : options.rates) {
          if (!measure(series, rate)) break;
        }
      }
      if (!series.runs.empty() || series.budget_spent) all.series.push_back(series);
      if (!all.stopped.empty()) return;
    }
  }

  // Adds a run to the series. Returns false if the series must end.
  bool measure(BenchSeries& series, std::uint64_t rate) {
    const BenchLoad load = options.load_at(series.load, rate);
    series.budget_spent = load.events * load.payload_bytes > bytes_left;
    if (series.budget_spent) {
      progress << "The search ended early, because the next run exceeds -budget\n";
      return false;
    }
    progress << fmt::format("[{}/{}] Sending {} events/s for {}: {}\n", all.series.size() + 1,
                            plan.size(), grouped(rate), format_duration(options.time),
                            series.label())
             << std::flush;
    auto run =
        run_benchmark(clients,
                      {.load = load,
                       .sample = std::max(static_cast<std::size_t>(options.sample), series.senders),
                       .senders = series.senders,
                       .interrupted = [&] { return interrupt.interrupted(); },
                       .may_reach_serf = options.force},
                      progress);
    all.stopped = run ? run->stopped : run.error();
    failed |= !all.stopped.empty() || !run->result.total.intact() || run->result.refused > 0;
    if (!run) return false;
    all.members = run->cluster_members;
    all.sampled = run->result.members.size();
    bytes_left -= std::min(bytes_left, run->result.accepted * load.payload_bytes);
    series.refusal = run->refusal;
    series.runs.push_back(std::move(run->result));
    return all.stopped.empty() && series.refusal.empty();
  }
};

int run_bench(std::span<const std::string> arguments, Console& console) {
  BenchFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, bench_help(), console);
  if (!positional) return positional.error();
  options.apply_defaults(flags);
  if (const auto error = options.usage_error(flags)) return refuse(*error, bench_help(), console);
  auto json_file = open_results(options.json_path), html_file = open_results(options.html_path);
  if (!json_file) return console.fail("Error: " + json_file.error());
  if (!html_file) return console.fail("Error: " + html_file.error());

  const InterruptDescriptor interrupt;
  LocalCluster cluster(interrupt);
  if (options.local > 0) {
    console.err << "Starting " << options.local << " local agents\n" << std::flush;
    const auto started =
        cluster.start({.agents = options.local,
                       .sequencer = std::ranges::count(options.orders, "total") > 0,
                       .flags = options.agent_flags});
    if (!started) return console.fail("Error starting the local cluster: " + started.error());
    options.rpc.address = cluster.address();
    options.rpc.token = cluster.token();
  }
  std::optional<RpcClient> control = connect(options.rpc, console);
  std::optional<RpcClient> sender = control ? connect(options.rpc, console) : std::nullopt;
  if (!sender) return 1;

  BenchSweep sweep{options, {.control = *control, .load = *sender}, interrupt, console.err};
  sweep.run();
  if (sweep.all.series.empty())
    return console.fail("Error running the benchmark: " + sweep.all.stopped);
  std::ostringstream json;
  print_json(json, comparison_json(sweep.all));
  if (options.format.json()) {
    console.out << json.str();
  } else {
    print_comparison(sweep.all, console);
  }
  std::expected<void, std::string> written;
  if (*json_file) written = (*json_file)->write(json.str());
  if (*html_file && written) written = (*html_file)->write(comparison_html(sweep.all));
  if (!written) return console.fail("Error: " + written.error());
  return sweep.failed ? 1 : 0;
}

}  // namespace

Command bench_command() {
  return {"bench", "Measure event throughput, latency and loss", bench_help(), run_bench};
}

}  // namespace starling::agent::cli
