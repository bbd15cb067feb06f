#include "agent/cli/bench_run.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "agent/base/event_loop.h"
#include "agent/base/humanize.h"
#include "agent/bench/clock_offset.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

constexpr unsigned agent_clock_reads = 8;
// The other senders must receive the load before it starts. This allows for two lost calls.
constexpr Duration bench_start_delay = std::chrono::milliseconds(150);
constexpr Duration bench_poll_interval = std::chrono::milliseconds(250);
// Missing events count as lost once no member has received an event for this long. Probes repair a
// log within a few seconds.
constexpr Duration bench_quiet_time = std::chrono::seconds(5);
// Gossip continues after the last delivery, and its copies belong to the run. It has ended after
// two rounds of the `wan` profile without a copy. Real events can prevent that, so the wait is
// bounded.
constexpr Duration gossip_quiet_time = std::chrono::seconds(1);
constexpr Duration gossip_tail_max = std::chrono::seconds(30);
// Backpressure may delay an event of 16 MiB on a slow link for this long.
constexpr Duration event_response_timeout = std::chrono::minutes(1);

std::expected<ClockOffset, std::string> read_agent_clock(RpcClient& client) {
  ClockOffset clock;
  for (unsigned i = 0; i < agent_clock_reads; ++i) {
    const Instant sent = EventLoop::now();
    const auto response = client.call(BenchRequest{.operation = "clock"});
    if (!response) return std::unexpected(response.error());
    const Duration remote(std::clamp<std::int64_t>(response->now_ns, 0, bench_clock_ns_max));
    clock.add({.sent = sent, .remote = Instant(remote), .received = EventLoop::now()});
  }
  return clock;
}

// Totals over the latest reports.
struct BenchProgress {
  std::uint64_t accepted = 0;
  std::uint64_t settled = 0, settled_min = UINT64_MAX;  // events received or reported as a gap
  bool sending = false;

  BenchProgress(const std::vector<BenchReport>& reports, const RpcLoad& load)
      : sending(!load.finished()) {
    accepted = load.accepted_so_far();  // read after finished(), so that the count is then final
    for (const BenchReport& report : reports) {
      accepted += report.accepted;
      if (!report.responded) continue;
      sending |= report.sending;
      settled += report.received + report.in_gaps;
      settled_min = std::min(settled_min, report.received + report.in_gaps);
    }
  }
};

// Returns why the run must stop, or an empty string.
std::string disruption_in(const BenchMeasurement& measurement) {
  for (std::size_t i = 0; i < measurement.after.size(); ++i) {
    const BenchReport& report = measurement.after[i];
    if (!report.responded) return "member did not respond: member=" + go_quote(report.member);
    if (report.disruptions != measurement.before[i].disruptions) {
      return "a member was suspected, failed or left: observer=" + go_quote(report.member);
    }
  }
  return "";
}

class BenchRunner {
 public:
  BenchRunner(BenchClients clients, BenchRunOptions options, std::ostream& progress)
      : clients_(clients), options_(std::move(options)), progress_(progress) {}

  std::expected<BenchRun, std::string> run() {
    const auto clock = read_agent_clock(clients_.control);
    if (!clock) return std::unexpected(clock.error());
    const auto opened = clients_.control.call(
        BenchRequest{.operation = "open", .sample = options_.sample, .senders = options_.senders});
    if (!opened) return std::unexpected(opened.error());
    if (opened->reports.empty()) return std::unexpected("invalid response from the agent");
    id_ = opened->run;
    start_ = EventLoop::now() + bench_start_delay;
    options_.load.start_ns = (start_ + clock->offset()).time_since_epoch().count();
    measurement_ = {.load = options_.load,
                    .offered = options_.load.events,
                    .client_uncertainty = clock->uncertainty(),
                    .before = opened->reports,
                    .after = opened->reports,
                    .senders = options_.senders};
    if (const std::uint64_t serf = opened->reports[0].serf_members;
        serf > 0 && !options_.load.plain()) {
      const std::string warning = fmt::format(
          "Serf members receive this load and run their handlers for it: members={}", serf);
      if (!options_.may_reach_serf) {
        call("close");
        return std::unexpected(warning + "; add -force to accept that");
      }
      progress_ << "Warning: " << warning << "\n";
    }
    BenchSchedule::Options share{
        .load = options_.load, .run = static_cast<std::uint32_t>(id_), .offset = clock->offset()};
    const BenchSchedule whole(share);
    share.senders = static_cast<std::uint16_t>(options_.senders);
    RpcLoad load(clients_.load.socket(), BenchSchedule(share), event_response_timeout);

    const bool watched = call("start") && watch(load, whole) && await_end_of_gossip();
    load.stop();
    const bool closed = call("close");
    if (!watched || !closed) return std::unexpected(error_);
    measurement_.client = load.finish();
    if (!measurement_.client.error.empty()) return std::unexpected(measurement_.client.error);
    return BenchRun{.result = evaluate(measurement_),
                    .cluster_members = opened->members,
                    .refusal = measurement_.client.refusal,
                    .stopped = stopped_};
  }

 private:
  // Updates the reports. On failure, returns false and keeps the first error.
  bool call(const std::string& operation) {
    auto response = clients_.control.call(
        BenchRequest{.operation = operation, .run = id_, .load = options_.load});
    if (response && response->reports.size() == measurement_.before.size()) {
      measurement_.after = std::move(response->reports);
      return true;
    }
    if (error_.empty()) error_ = response ? "invalid response from the agent" : response.error();
    return false;
  }

  // Polls until the senders have finished and their events have arrived or count as lost.
  bool watch(RpcLoad& load, const BenchSchedule& whole) {
    Instant changed = start_, next_line = start_ + std::chrono::seconds(1);
    std::uint64_t settled = 0;
    for (;;) {
      std::this_thread::sleep_for(bench_poll_interval);
      if (!call("report")) return false;
      const Instant now = EventLoop::now();
      if (stopped_.empty()) {
        stopped_ = options_.interrupted() ? "interrupted" : disruption_in(measurement_);
        if (!stopped_.empty()) {
          load.stop();
          measurement_.offered = whole.due_by(now);
          if (!call("close")) return false;
        }
      }
      const BenchProgress state(measurement_.after, load);
      if (!state.sending && state.settled_min >= state.accepted) return true;
      if (std::exchange(settled, state.settled) != state.settled || !load.finished()) changed = now;
      if (now - std::max(changed, stopped_.empty() ? whole.deadline() : changed) > bench_quiet_time)
        return true;
      if (now < next_line) continue;
      next_line += std::chrono::seconds(1);
      progress_ << fmt::format("{:>4} s: due {}, accepted {}, at the slowest member {}\n",
                               (now - start_) / std::chrono::seconds(1),
                               grouped(std::min(whole.due_by(now), measurement_.offered)),
                               grouped(state.accepted),
                               grouped(std::min(state.settled_min, state.settled)))
                << std::flush;
    }
  }

  bool await_end_of_gossip() {
    if (options_.load.plain()) return true;
    const Instant began = EventLoop::now();
    Instant changed = began;
    for (std::uint64_t before = 0; stopped_.empty();) {
      std::uint64_t copies = 0;
      for (const BenchReport& report : measurement_.after) copies += report.gossip_copies;
      const Instant now = EventLoop::now();
      if (std::exchange(before, copies) != copies) changed = now;
      if (now - changed >= gossip_quiet_time) break;
      if (now - began > gossip_tail_max) {
        progress_ << "Warning: gossip has not ended, so the copies of this run and the next are "
                     "inexact\n";
        break;
      }
      std::this_thread::sleep_for(bench_poll_interval);
      if (!call("report")) return false;
      stopped_ = options_.interrupted() ? "interrupted" : disruption_in(measurement_);
    }
    return true;
  }

  const BenchClients clients_;
  BenchRunOptions options_;
  std::ostream& progress_;
  std::uint64_t id_ = 0;
  Instant start_{};
  BenchMeasurement measurement_;
  std::string stopped_, error_;
};

}  // namespace

std::expected<BenchRun, std::string> run_benchmark(BenchClients clients, BenchRunOptions options,
                                                   std::ostream& progress) {
  return BenchRunner(clients, std::move(options), progress).run();
}

}  // namespace starling::agent::cli
