#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "agent/cli/bench_run.h"
#include "agent/cli/columns.h"
#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

constexpr Duration search_run_time = std::chrono::seconds(2);

struct BenchFlags {
  RpcFlags rpc;
  FormatFlag format;
  int size = 64, rate = 1'000, senders = 1, sample = 32, budget_mib = 8'192;
  bool find = false;
  Duration time = std::chrono::seconds(10);

  FlagSet flags() {
    FlagSet set;
    set.integer({"size", "64", "Payload size in bytes, at least 24."}, size);
    set.integer({"rate", "1000", "Events per second, of all senders together."}, rate);
    set.boolean(
        {"find", "",
         "Search for the highest rate without loss or a\ngrowing backlog, and name its limit."},
        find);
    set.duration(
        {"time", "10s",
         "Duration of the load. With -find, the duration of\neach run; the default is then 2s."},
        time);
    set.integer({"senders", "1",
                 "Number of agents that send, at most 64. This\ncommand sends through the first; "
                 "the others\ngenerate their share themselves."},
                senders);
    set.integer({"sample", "32",
                 "Number of members to measure, at most 250. The\nsample includes all senders."},
                sample);
    set.integer(
        {"budget", "8192",
         "Maximum payload of all events, in MiB. Every\nstarling member receives all of it."},
        budget_mib);
    format.define(set);
    rpc.define(set);
    return set;
  }

  BenchLoad load_at(std::uint64_t events_per_second) const {
    const double events =
        std::ceil(in_seconds(time) * static_cast<double>(events_per_second) - 1e-6);
    return {.rate = events_per_second,
            .events = static_cast<std::uint64_t>(std::max(events, 1.0)),
            .payload_bytes = static_cast<std::uint64_t>(size)};
  }
  // A search starts at no more than 1 MB/s, which is safe on a slow network.
  std::uint64_t first_rate() const {
    return static_cast<std::uint64_t>(find ? std::clamp(1'000'000 / std::max(size, 1), 1, 1'000)
                                           : rate);
  }
  std::uint64_t events_budget() const {
    return (static_cast<std::uint64_t>(budget_mib) << 20) / static_cast<std::uint64_t>(size);
  }
  std::optional<std::string> usage_error() const {
    if (senders < 1 || senders > int{bench_senders_max})
      return "-senders must be between 1 and 64.";
    if (sample < 1 || sample > int{bench_sample_max}) return "-sample must be between 1 and 250.";
    if (size < int{BenchHeader::bytes} || size > int{bench_payload_bytes_max}) {
      return "-size must be between 24 and 16777216.";
    }
    if (rate < 1 || rate > int{bench_rate_max}) return "-rate must be between 1 and 100000000.";
    if (time <= Duration::zero() || time > bench_time_max)
      return "-time must be positive and at most 1h.";
    if (budget_mib < 1 || load_at(first_rate()).events > events_budget()) {
      return "The load exceeds -budget. Lower -rate, -size or -time, or raise -budget.";
    }
    return std::nullopt;
  }
};

Help bench_help() {
  BenchFlags options;
  return help_text("bench [options]",
                   "  Measures the throughput, latency and loss of user events on a running\n"
                   "  cluster. The load reaches every starling member, but no handler, stream or\n"
                   "  Serf member. It competes with real events. The command stops when a member\n"
                   "  is suspected, fails or leaves. It exits with status 1 if it stopped early,\n"
                   "  or if an event was refused, lost, duplicated or reordered. See\n"
                   "  docs/reference/bench.md. In a fleet, it measures the agent's cell.\n",
                   options.flags());
}

// All runs of one command.
struct BenchSeries {
  std::vector<BenchResult> runs;
  std::uint64_t cluster_members = 0;
  std::string stopped;
  bool budget_spent = false;

  // A search only raises the sustained rate, so the last sustained run is the fastest.
  const BenchResult* best() const {
    const auto run = std::find_if(runs.rbegin(), runs.rend(),
                                  [](const BenchResult& each) { return !each.limit; });
    return run == runs.rend() ? nullptr : &*run;
  }
  // The first run that was not sustained had the highest overload, and shows the limit best.
  std::optional<BenchLimit> limit() const {
    for (const BenchResult& run : runs) {
      if (run.limit) return run.limit;
    }
    return budget_spent ? std::optional(BenchLimit{"budget", ""}) : std::nullopt;
  }
  bool failed() const {
    return !stopped.empty() || std::ranges::any_of(runs, [](const BenchResult& run) {
      return !run.total.intact() || run.refused > 0;
    });
  }
};

std::string limit_text(const BenchLimit& limit) {
  const std::string member = limit.member.empty() ? "" : " (" + printable(limit.member) + ")";
  if (limit.kind == "peers") return "flow control or congestion control for a peer" + member;
  if (limit.kind == "local") return "a sender's own delivery of events" + member;
  if (limit.kind == "rate_limit") return "a sender's configured byte rate" + member;
  if (limit.kind == "receiver") return "a growing backlog at a receiver" + member;
  if (limit.kind == "generator") return "the CPU time of this command";
  if (limit.kind == "rpc") return "the RPC path into the agent" + member;
  if (limit.kind == "budget") return "the byte budget; raise -budget";
  return limit.kind + member;
}

double bench_ms(Duration time) {
  return std::chrono::duration<double, std::milli>(time).count();
}

nlohmann::ordered_json limit_json(const std::optional<BenchLimit>& limit) {
  if (!limit) return nullptr;
  return {{"kind", limit->kind}, {"member", limit->member}};
}

void add_delivery_json(nlohmann::ordered_json& shown, const BenchDelivery& delivery) {
  const BenchLatency& latency = delivery.latency;
  shown["responded"] = delivery.responded;
  shown["received"] = delivery.received;
  shown["lost_with_gap"] = delivery.lost_with_gap;
  shown["lost_without_gap"] = delivery.lost_without_gap;
  shown["duplicates"] = delivery.duplicates;
  shown["reordered"] = delivery.reordered;
  shown["latency_ms"] = {{"p50", bench_ms(latency.p50)},
                         {"p90", bench_ms(latency.p90)},
                         {"p99", bench_ms(latency.p99)},
                         {"p999", bench_ms(latency.p999)},
                         {"max", bench_ms(latency.max)}};
  shown["backlog_ms"] = bench_ms(delivery.backlog);
  shown["clock_uncertainty_ms"] = bench_ms(delivery.clock_uncertainty);
}

nlohmann::ordered_json series_json(const BenchSeries& series, const BenchFlags& options) {
  nlohmann::ordered_json shown{{"size", options.size},
                               {"senders", options.senders},
                               {"members", series.cluster_members},
                               {"sustained_rate", series.best() ? series.best()->load.rate : 0},
                               {"limit", limit_json(series.limit())},
                               {"stopped", series.stopped}};
  for (const BenchResult& run : series.runs) {
    nlohmann::ordered_json entry{{"rate", run.load.rate},         {"offered", run.offered},
                                 {"accepted", run.accepted},      {"held_back", run.held_back},
                                 {"refused", run.refused},        {"throughput", run.throughput},
                                 {"limit", limit_json(run.limit)}};
    add_delivery_json(entry, run.total);
    for (const BenchDelivery& member : run.members) {
      nlohmann::ordered_json sampled{{"member", member.member}};
      add_delivery_json(sampled, member);
      entry["sample"].push_back(std::move(sampled));
    }
    shown["runs"].push_back(std::move(entry));
  }
  return shown;
}

Cell problem_cell(std::uint64_t count) {
  return {grouped(count), count > 0 ? Color::red : Color::none};
}

void print_series(const BenchSeries& series, const BenchFlags& options, const Console& console) {
  console.out << fmt::format("{} bytes per event, {} sending, {} of {} members sampled\n\n",
                             options.size, options.senders, series.runs.back().members.size(),
                             grouped(series.cluster_members));
  Columns columns;
  columns.add({{"rate"},
               {"throughput"},
               {"p50 ms"},
               {"p99 ms"},
               {"max ms"},
               {"held back"},
               {"refused"},
               {"lost with gap"},
               {"lost without gap"},
               {"sustained"}});
  Duration uncertainty{};
  std::string defects;
  for (const BenchResult& run : series.runs) {
    const auto ms = [](Duration time) { return Cell{fmt::format("{:.2f}", bench_ms(time))}; };
    columns.add({{grouped(run.load.rate)},
                 {grouped(static_cast<std::uint64_t>(std::llround(run.throughput)))},
                 ms(run.total.latency.p50),
                 ms(run.total.latency.p99),
                 ms(run.total.latency.max),
                 {grouped(run.held_back)},
                 problem_cell(run.refused),
                 problem_cell(run.total.lost_with_gap),
                 problem_cell(run.total.lost_without_gap),
                 {run.limit ? "no" : "yes"}});
    uncertainty = std::max(uncertainty, run.total.clock_uncertainty);
    for (const BenchDelivery& member : run.members) {
      if (member.intact()) continue;
      defects += fmt::format(
          "incomplete delivery: rate={} member={} responded={} lost_with_gap={} "
          "lost_without_gap={} duplicates={} reordered={}\n",
          run.load.rate, go_quote(member.member), member.responded, member.lost_with_gap,
          member.lost_without_gap, member.duplicates, member.reordered);
    }
  }
  columns.print(console.out, console.colored);
  console.out << fmt::format("\n\nclock uncertainty: {:.2f} ms\n", bench_ms(uncertainty))
              << defects;
  if (options.find) {
    console.out << "highest sustained rate: "
                << (series.best() ? grouped(series.best()->load.rate) + " events/s\n" : "none\n");
  }
  if (const auto limit = series.limit()) console.out << "limit: " << limit_text(*limit) << "\n";
  if (!series.stopped.empty()) console.out << "stopped: " << printable(series.stopped) << "\n";
}

int run_bench(std::span<const std::string> arguments, Console& console) {
  BenchFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, bench_help(), console);
  if (!positional) return positional.error();
  if (!positional->empty())
    return refuse("Too many command line arguments.", bench_help(), console);
  if (options.find && flags.given("rate")) {
    return refuse("-rate and -find cannot be combined.", bench_help(), console);
  }
  if (options.find && !flags.given("time")) options.time = search_run_time;
  if (const auto error = options.usage_error()) return refuse(*error, bench_help(), console);
  if (const auto error = options.format.validate()) return console.fail(*error);
  std::optional<RpcClient> control = connect(options.rpc, console);
  std::optional<RpcClient> sender = control ? connect(options.rpc, console) : std::nullopt;
  if (!sender) return 1;

  const InterruptDescriptor interrupt;
  BenchSeries series;
  std::uint64_t events_left = options.events_budget();
  for (RateSearch search(options.first_rate()); search.next();) {
    const BenchLoad load = options.load_at(*search.next());
    series.budget_spent = load.events > events_left;
    if (series.budget_spent) break;
    console.err << fmt::format("Sending {} events/s for {}\n", grouped(load.rate),
                               format_duration(options.time))
                << std::flush;
    auto run = run_benchmark(
        {.control = *control, .load = *sender},
        {.load = load,
         .sample = static_cast<std::size_t>(std::max(options.sample, options.senders)),
         .senders = static_cast<std::size_t>(options.senders),
         .interrupted = [&] { return interrupt.interrupted(); }},
        console.err);
    if (!run && series.runs.empty())
      return console.fail("Error running the benchmark: " + run.error());
    series.stopped = run ? run->stopped : run.error();
    if (!run) break;
    if (!run->refusal.empty()) series.stopped = "agent refused an event: " + run->refusal;
    series.cluster_members = run->cluster_members;
    events_left -= std::min(events_left, run->result.accepted);
    search.add(run->result);
    series.runs.push_back(std::move(run->result));
    if (!options.find || !series.stopped.empty()) break;
  }
  if (series.budget_spent)
    console.err << "The search ended early, because the next run exceeds -budget\n";
  if (options.format.json()) {
    print_json(console.out, series_json(series, options));
  } else {
    print_series(series, options, console);
  }
  return series.failed() ? 1 : 0;
}

}  // namespace

Command bench_command() {
  return {"bench", "Measure event throughput, latency and loss", bench_help(), run_bench};
}

}  // namespace starling::agent::cli
