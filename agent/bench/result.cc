#include "agent/bench/result.h"

#include <algorithm>
#include <cmath>

#include "agent/bench/tally.h"

namespace starling::agent {
namespace {

std::uint64_t excess_of(std::uint64_t value, std::uint64_t bound) {
  return value - std::min(value, bound);
}

Duration reported_time(std::uint64_t count, Duration unit) {
  const auto count_max = static_cast<std::uint64_t>(Histogram::longest / unit);
  return unit * static_cast<std::int64_t>(std::min(count, count_max));
}

BenchLatency latency_of(const Histogram& histogram) {
  return {.p50 = histogram.percentile(0.5),
          .p90 = histogram.percentile(0.9),
          .p99 = histogram.percentile(0.99),
          .p999 = histogram.percentile(0.999),
          .max = histogram.max()};
}

BenchDelivery delivery_of(const BenchReport& report, std::uint64_t accepted) {
  Histogram histogram;
  add_latencies(report, histogram);
  const std::uint64_t missing = report.responded ? excess_of(accepted, report.received) : 0;
  return {.member = report.member,
          .responded = report.responded,
          .received = report.received,
          .lost_with_gap = std::min(missing, report.in_gaps),
          .lost_without_gap = excess_of(missing, report.in_gaps),
          .duplicates = report.duplicates,
          .reordered = report.reordered,
          .latency = latency_of(histogram),
          .backlog = reported_time(report.backlog_us, std::chrono::microseconds(1)),
          .clock_uncertainty = reported_time(report.uncertainty_ns, Duration(1))};
}

void add_delivery(BenchDelivery& total, const BenchDelivery& member) {
  total.responded &= member.responded;
  total.received += member.received;
  total.lost_with_gap += member.lost_with_gap;
  total.lost_without_gap += member.lost_without_gap;
  total.duplicates += member.duplicates;
  total.reordered += member.reordered;
  total.backlog = std::max(total.backlog, member.backlog);
  total.clock_uncertainty = std::max(total.clock_uncertainty, member.clock_uncertainty);
}

// Returns the reason for which a sender's engine waited longest, if that took a tenth of the run.
std::optional<BenchLimit> longest_wait(const BenchMeasurement& measurement) {
  std::optional<BenchLimit> limit;
  auto longest_ns = static_cast<std::uint64_t>(duration_of(measurement.load).count() / 10);
  const auto consider = [&](std::uint64_t ns, const char* kind, const std::string& member) {
    if (ns <= longest_ns) return;
    longest_ns = ns;
    limit = {kind, member};
  };
  for (std::size_t i = 0; i < std::min(measurement.senders, measurement.after.size()); ++i) {
    const BenchReport &before = measurement.before[i], &after = measurement.after[i];
    const bool gossips = !measurement.load.gossip.empty();
    consider(excess_of(after.wait_peers_ns, before.wait_peers_ns),
             gossips ? "gossip_queue" : "peers", gossips ? after.member : after.slowest_reporter);
    consider(excess_of(after.wait_local_ns, before.wait_local_ns), "local", after.member);
    consider(excess_of(after.wait_rate_ns, before.wait_rate_ns),
             gossips ? "gossip_rate" : "rate_limit", after.member);
  }
  return limit;
}

std::optional<BenchLimit> limit_of(const BenchMeasurement& measurement, const BenchResult& result) {
  const std::vector<BenchDelivery>& members = result.members;
  const auto lossy = std::ranges::find_if_not(members, &BenchDelivery::intact);
  if (lossy != members.end()) return BenchLimit{"loss", lossy->member};
  if (result.refused > 0) {
    const auto remote = std::ranges::max_element(measurement.after, {}, &BenchReport::refused);
    return BenchLimit{"refusal", remote->member};
  }
  // In a short run, the initial burst can hide the rate limit of stop rules.
  for (std::size_t i = 0; i < std::min(measurement.senders, measurement.after.size()); ++i) {
    const BenchReport& sender = measurement.after[i];
    if (!result.load.gossip.empty() &&
        result.load.rate > sender.gossip_rate_max * measurement.senders)
      return longest_wait(measurement).value_or(BenchLimit{"gossip_rate", sender.member});
  }
  // A rate that exceeds the capacity by 2 % builds this backlog.
  const Duration time = duration_of(measurement.load);
  const Duration backlog_max = time / 50;
  if (result.held_back == 0 && result.total.backlog <= backlog_max) return std::nullopt;
  if (auto limit = longest_wait(measurement)) return limit;
  if (measurement.client.cpu_time > time * 9 / 10) return BenchLimit{"generator", ""};
  if (!result.load.order.empty()) return BenchLimit{"ordering", ""};
  if (!result.load.gossip.empty() && result.held_back == 0) return BenchLimit{"gossip", ""};
  // The coordinator delivers its own events, so its backlog shows a delay before the log.
  if (result.held_back > 0 || members.front().backlog > backlog_max) {
    return BenchLimit{"rpc", members.front().member};
  }
  return BenchLimit{"receiver", std::ranges::max(members, {}, &BenchDelivery::backlog).member};
}

// Sets the coverage and the traffic.
void add_spread(const BenchMeasurement& measurement, BenchResult& result) {
  const auto growth = [&](std::uint64_t BenchReport::*counter) {
    double sum = 0;
    for (std::size_t i = 0; i < measurement.after.size(); ++i) {
      if (!measurement.after[i].responded) continue;
      sum += static_cast<double>(
          excess_of(measurement.after[i].*counter, measurement.before[i].*counter));
    }
    return sum;
  };
  const auto members =
      static_cast<double>(std::ranges::count_if(measurement.after, &BenchReport::responded));
  const auto events = static_cast<double>(result.accepted);
  if (events == 0 || members == 0) return;
  const auto lost = static_cast<double>(result.total.lost_with_gap + result.total.lost_without_gap);
  result.coverage = 1 - lost / (events * members);
  const double deliveries = events * (members - 1);
  if (deliveries == 0) return;
  result.bytes = growth(&BenchReport::bytes_out) / deliveries;
  const double packets = growth(&BenchReport::log_packets);
  if (!result.load.gossip.empty()) {
    result.copies = growth(&BenchReport::gossip_copies) / deliveries;
  } else if (const double distinct = packets - growth(&BenchReport::log_duplicates); distinct > 0) {
    result.copies = packets / distinct;
  }
}

}  // namespace

BenchResult evaluate(const BenchMeasurement& measurement) {
  BenchResult result{.load = measurement.load,
                     .offered = measurement.offered,
                     .accepted = measurement.client.accepted,
                     .refused = measurement.client.refused};
  for (const BenchReport& report : measurement.after) {
    result.accepted += report.accepted;
    result.refused += report.refused;
  }
  result.offered = std::max(result.offered, result.accepted + result.refused);
  result.held_back = result.offered - result.accepted - result.refused;

  const double offered_seconds = static_cast<double>(std::max<std::uint64_t>(result.offered, 1)) /
                                 static_cast<double>(result.load.rate);
  std::optional<double> slowest;
  Histogram latencies;
  for (const BenchReport& report : measurement.after) {
    BenchDelivery& member = result.members.emplace_back(delivery_of(report, result.accepted));
    member.clock_uncertainty += measurement.client_uncertainty;
    result.total.in_order = member.in_order = result.load.gossip.empty();
    add_delivery(result.total, member);
    add_latencies(report, latencies);
    if (!report.responded) continue;
    // Time order holds every event for the same time, which does not lower its throughput.
    const double held = result.load.order == "time" && !report.latency_us.empty()
                            ? static_cast<double>(report.latency_us.front()) / 1e6
                            : 0;
    const double seconds =
        (static_cast<double>(report.last_received_ns) - static_cast<double>(result.load.start_ns)) /
        1e9;
    const double rate =
        static_cast<double>(report.received) / std::max(seconds - held, offered_seconds);
    slowest = std::min(slowest.value_or(rate), rate);
  }
  result.total.latency = latency_of(latencies);
  result.throughput = slowest.value_or(0);
  add_spread(measurement, result);
  result.limit = limit_of(measurement, result);
  return result;
}

void RateSearch::add(const BenchResult& result) {
  const std::uint64_t rate = *next_;
  (result.limit ? failed_ : sustained_) = rate;
  const auto low = static_cast<double>(sustained_), high = static_cast<double>(failed_);
  double guess = failed_ == 0 ? 4 * low : sustained_ == 0 ? high / 4 : std::sqrt(low * high);
  // Under overload the throughput is close to the capacity, which saves runs.
  const double below_capacity = 0.95 * result.throughput;
  if (result.limit && below_capacity > 1.05 * low && below_capacity < 0.8 * high) {
    guess = below_capacity;
  }
  next_ = std::max(std::min(static_cast<std::uint64_t>(guess), bench_rate_max), sustained_ + 1);
  const bool found = failed_ != 0 && (*next_ >= failed_ || high <= 1.1 * low);
  if (found || *next_ > bench_rate_max) next_.reset();
}

}  // namespace starling::agent
