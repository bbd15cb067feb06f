#include "agent/bench/schedule.h"

#include <random>

#include <fmt/format.h>

#include "agent/base/random_seed.h"
#include "agent/config/event_rules.h"
#include "core/api/events.h"
#include "wire/stamp.h"

namespace starling::agent {
namespace {

// A sender that is descheduled near the end of a run can still send its last events.
constexpr Duration sending_grace = std::chrono::milliseconds(250);
// The agent's buffers hold minutes of rate-limited gossip, which a run could not withdraw.
constexpr std::uint64_t pending_gossip_max = 64;
constexpr std::size_t rule_text_bytes_max = 32;  // a load must fit in a direct message

Duration time_of_event(std::uint64_t event, std::uint64_t rate) {
  constexpr std::uint64_t second_ns = 1'000'000'000;
  return Duration(event / rate * second_ns + event % rate * second_ns / rate);
}

}  // namespace

std::optional<std::string> validate(const BenchLoad& load) {
  constexpr std::uint64_t seconds_max = bench_time_max / std::chrono::seconds(1);
  if (load.rate < 1 || load.rate > bench_rate_max) {
    return fmt::format("benchmark rate out of range: min=1 max={}", bench_rate_max);
  }
  if (load.payload_bytes < BenchHeader::bytes || load.payload_bytes > bench_payload_bytes_max) {
    return fmt::format("benchmark event size out of range: min={} max={}", BenchHeader::bytes,
                       bench_payload_bytes_max);
  }
  if (load.events < 1 || load.events > load.rate * seconds_max) {
    return fmt::format("benchmark time out of range: min_events=1 max_seconds={}", seconds_max);
  }
  if (load.start_ns < 0 || load.start_ns > bench_clock_ns_max)
    return "benchmark start out of range";
  if (!load.gossip.empty() && (!load.order.empty() || load.gossip.size() > rule_text_bytes_max ||
                               parse_gossip(load.gossip).value_or(StopRule{}) == StopRule{}))
    return "invalid benchmark stop rule";
  if (!load.order.empty() && parse_order(load.order).value_or(Order::none) == Order::none)
    return "invalid benchmark order";
  return std::nullopt;
}

Duration duration_of(const BenchLoad& load) {
  return time_of_event(load.events, load.rate);
}

std::string random_payload(std::size_t bytes) {
  std::mt19937_64 random(random_seed());
  std::string payload(bytes, '\0');
  for (char& byte : payload) byte = static_cast<char>(random());
  return payload;
}

BenchSchedule::BenchSchedule(const Options& options)
    : options_(options),
      start_(Duration(options.load.start_ns) - options.offset),
      events_((options.load.events + options.senders - 1 - options.sender) / options.senders) {}

std::string_view BenchSchedule::event_name() const {
  return load().plain() ? "bench" : events::benchmark_name;
}

std::uint64_t BenchSchedule::pending_max() const {
  return load().gossip.empty() ? events_ : pending_gossip_max;
}

Instant BenchSchedule::due(std::uint64_t sequence) const {
  return start_ + time_of_event(sequence * options_.senders + options_.sender, options_.load.rate);
}

std::uint64_t BenchSchedule::due_by(Instant now) const {
  std::uint64_t low = 0, high = events_;
  while (low < high) {
    const std::uint64_t middle = low + (high - low) / 2;
    if (due(middle) <= now) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

Instant BenchSchedule::deadline() const {
  return start_ + duration_of(options_.load) + sending_grace;
}

BenchHeader BenchSchedule::header(std::uint64_t sequence) const {
  const Duration due_at_coordinator = due(sequence).time_since_epoch() + options_.offset;
  return {.run = options_.run,
          .sender = options_.sender,
          .tail = sequence + 1 + events_ / 10 >= events_,
          .sequence = sequence,
          .due_ns = static_cast<std::uint64_t>(due_at_coordinator.count())};
}

}  // namespace starling::agent
