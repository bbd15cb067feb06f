// The open-loop schedule of a benchmark sender, and the header of its events.
//
// An event is due at a fixed time, however long earlier events took. Its latency counts from that
// time, so a blocked sender cannot hide its backlog (coordinated omission). Values; any thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "agent/api/bench_requests.h"
#include "core/base/time.h"
#include "wire/base/bytes.h"

namespace starling::agent {

// The hashes of all senders must fit in one direct message.
inline constexpr std::size_t bench_senders_max = 64;
// Each sampled member is polled four times per second.
inline constexpr std::size_t bench_sample_max = 250;
// These three bounds keep all arithmetic on times within 64 bits.
inline constexpr std::uint64_t bench_rate_max = 100'000'000;
inline constexpr Duration bench_time_max = std::chrono::hours(1);
inline constexpr std::int64_t bench_clock_ns_max = std::int64_t{1} << 60;
inline constexpr std::size_t bench_payload_bytes_max = 16U << 20;
// A sender wakes up at most once per interval, and sends the events that are due together.
inline constexpr Duration bench_batch_interval = std::chrono::microseconds(100);

// The first bytes of an event's payload.
struct BenchHeader {
  static constexpr std::size_t bytes = 24;

  std::uint32_t run = 0;
  std::uint16_t sender = 0;    // index among the run's senders
  bool tail = false;           // the event is in the last tenth of the schedule
  std::uint64_t sequence = 0;  // per sender, from 0
  std::uint64_t due_ns = 0;    // on the coordinator's clock

  // `payload` must have at least `bytes` bytes.
  void write(MutableBytes payload) const {
    Writer out(payload);
    out.u32(run);
    out.u16(sender);
    out.u16(tail ? 1 : 0);
    out.u64(sequence);
    out.u64(due_ns);
  }
  // Returns nullopt if `payload` is too short.
  static std::optional<BenchHeader> read(Bytes payload) {
    if (payload.size() < bytes) return std::nullopt;
    Reader in(payload.first(bytes));
    return BenchHeader{.run = in.u32(),
                       .sender = in.u16(),
                       .tail = in.u16() != 0,
                       .sequence = in.u64(),
                       .due_ns = in.u64()};
  }
};

// Returns an error message if `load` exceeds a bound of this file or has an invalid mode.
std::optional<std::string> validate(const BenchLoad& load);
// Returns the time that the events of a valid `load` span.
Duration duration_of(const BenchLoad& load);
// Returns a payload of random bytes, so that compression cannot improve a result.
std::string random_payload(std::size_t bytes);

// One sender's share of a load. Instants are on the sender's clock.
class BenchSchedule {
 public:
  struct Options {
    BenchLoad load;  // must be valid
    std::uint32_t run = 0;
    std::uint16_t sender = 0;  // below `senders`
    std::uint16_t senders = 1;
    Duration offset{};  // the coordinator's clock minus the sender's
  };
  explicit BenchSchedule(const Options& options);

  const BenchLoad& load() const { return options_.load; }
  // Returns the name of the events, which is also the topic of ordered ones.
  std::string_view event_name() const;
  // Returns the number of events that may await their completion.
  std::uint64_t pending_max() const;
  std::uint64_t events() const { return events_; }
  std::size_t payload_bytes() const { return options_.load.payload_bytes; }
  Instant due(std::uint64_t sequence) const;
  // Returns the number of events that are due at or before `now`.
  std::uint64_t due_by(Instant now) const;
  // Returns the time after which the sender sends nothing. Unsent events count as held back.
  Instant deadline() const;
  BenchHeader header(std::uint64_t sequence) const;

 private:
  Options options_;
  Instant start_;
  std::uint64_t events_;
};

}  // namespace starling::agent
