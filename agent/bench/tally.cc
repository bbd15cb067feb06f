#include "agent/bench/tally.h"

#include <algorithm>

#include "agent/base/event_loop.h"
#include "agent/bench/schedule.h"

namespace starling::agent {
namespace {

constexpr unsigned events_per_clock_read_max = 64;

std::uint64_t latency_in_us(Duration latency) {
  return static_cast<std::uint64_t>(std::clamp(latency, Duration::zero(), Histogram::longest) /
                                    std::chrono::microseconds(1));
}

}  // namespace

void add_latencies(const BenchReport& report, Histogram& histogram) {
  if (report.latency_us.size() != bench_quantiles.size()) return;
  std::uint64_t added = 0;
  for (std::size_t i = 0; i < bench_quantiles.size(); ++i) {
    const std::uint64_t rank = (report.received * bench_quantiles[i] + 9'999) / 10'000;
    const std::uint64_t us = std::min(report.latency_us[i], latency_in_us(Histogram::longest));
    histogram.record(std::chrono::microseconds(us), rank - added);
    added = rank;
  }
}

bool BenchTally::Sender::fill(std::uint64_t sequence) {
  const auto hole = holes.upper_bound(sequence);
  if (hole == holes.end() || hole->second > sequence) return false;
  const std::uint64_t start = std::exchange(hole->second, sequence + 1);
  if (hole->second == hole->first) holes.erase(hole);
  if (start < sequence) holes.emplace(sequence, start);
  if (holes.size() > holes_max) holes.erase(holes.begin());
  return true;
}

void BenchTally::open(std::uint32_t run, Duration offset,
                      std::span<const std::uint64_t> sender_hashes) {
  run_ = std::make_unique<Run>();
  run_->id = run;
  run_->offset = offset;
  for (const std::uint64_t hash : sender_hashes) run_->senders.push_back({.hash = hash});
}

void BenchTally::take(Instant polled, const events::User& event) {
  if (!run_) return;
  Run& run = *run_;
  const std::optional<BenchHeader> header = BenchHeader::read(event.payload);
  if (!header || header->run != run.id || header->sender >= run.senders.size()) return;
  Sender& sender = run.senders[header->sender];
  if (header->sequence >= sender.next) {
    if (header->sequence > sender.next) {
      if (sender.holes.size() == holes_max) sender.holes.erase(sender.holes.begin());
      sender.holes.emplace(header->sequence, sender.next);
    }
    sender.next = header->sequence + 1;
  } else if (sender.fill(header->sequence)) {
    ++run.counts.reordered;
  } else {
    ++run.counts.duplicates;
    return;
  }
  ++run.counts.received;

  if (polled != run.polled || run.clock_uses_left == 0) {
    run.polled = polled;
    run.clock_uses_left = events_per_clock_read_max;
    run.counts.last_received_ns = (EventLoop::now() + run.offset).time_since_epoch().count();
  }
  --run.clock_uses_left;
  // Unsigned, because the due time is untrusted.
  const Duration latency(static_cast<std::int64_t>(
      static_cast<std::uint64_t>(run.counts.last_received_ns) - header->due_ns));
  run.latency.record(latency);
  if (header->tail) run.tail_latency_min = std::min(run.tail_latency_min, latency);
}

void BenchTally::take(const events::Gap& gap) {
  if (run_ && std::ranges::find(run_->senders, gap.sender, &Sender::hash) != run_->senders.end()) {
    run_->counts.in_gaps += gap.count;
  }
}

BenchReport BenchTally::report() const {
  if (!run_ || run_->counts.received == 0) return run_ ? run_->counts : BenchReport{};
  BenchReport report = run_->counts;
  for (const std::uint64_t quantile : bench_quantiles) {
    report.latency_us.push_back(
        latency_in_us(run_->latency.percentile(static_cast<double>(quantile) / 10'000)));
  }
  if (run_->tail_latency_min != Duration::max()) {
    report.backlog_us = latency_in_us(run_->tail_latency_min) - latency_in_us(run_->latency.min());
  }
  return report;
}

}  // namespace starling::agent
