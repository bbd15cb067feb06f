// Congestion control between a parent and one child in the tree.
//
// The window limits the packets that the child has not acked. It reacts to queueing delay, as in
// LEDBAT (RFC 6817), so that a slow link keeps a short queue and heartbeats still pass. It reacts
// to loss only above a quarter, which indicates a short queue that overflows. Lighter loss is
// taken as random, and repair handles it. Plain values without I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "core/base/time.h"

namespace starling {

// The round-trip times to one peer.
struct RoundTrips {
  static constexpr Duration base_period = std::chrono::seconds(30);

  Duration smoothed{};  // zero until the first sample
  // The minimum of this period and of the previous one, so that a longer route is accepted in time.
  Duration minimum = Duration::max(), previous_minimum = Duration::max();
  Instant period_end = Instant::min();

  void add(Instant now, Duration sample) {
    smoothed = smoothed == Duration::zero() ? sample : smoothed + (sample - smoothed) / 4;
    if (now >= period_end) {
      previous_minimum = minimum;
      minimum = sample;
      period_end = now + base_period;
    }
    minimum = std::min(minimum, sample);
  }
  Duration base() const { return std::min(minimum, previous_minimum); }
};

// The value of LogData::sent_at: 20 bits of time in units of 16 us, and 12 bits of a packet count.
class SendStamp {
 public:
  static constexpr std::uint32_t count_mask = 0xfff;

  explicit SendStamp(std::uint32_t bits) : bits_(bits) {}
  SendStamp(Instant now, std::uint32_t sent)
      : bits_(std::max(ticks(now) << 12 | (sent & count_mask), 1u)) {}

  std::uint32_t bits() const { return bits_; }
  std::uint32_t sent() const { return bits_ & count_mask; }
  // Returns the time since the stamp was made, modulo 17 s; at least one unit.
  Duration age(Instant now) const {
    return Duration(std::int64_t{std::max((ticks(now) - (bits_ >> 12)) & 0xf'ffff, 1u)} << 14);
  }

 private:
  static std::uint32_t ticks(Instant now) {
    return static_cast<std::uint32_t>(now.time_since_epoch().count() >> 14);
  }
  std::uint32_t bits_;
};

class CongestionWindow {
 public:
  static constexpr std::uint32_t packets_initial = 10, packets_min = 4, packets_max = 2'048;
  static constexpr Duration queue_delay_max = std::chrono::milliseconds(20);
  // The loss rate is judged over at least this many packets.
  static constexpr std::uint32_t loss_sample_min = 32;

  struct Ack {
    Duration round_trip{}, base{};
    std::uint32_t sent = 0;      // packets sent up to the acked one, modulo 4096
    std::uint32_t received = 0;  // the child's count at that point
  };

  std::uint32_t packets() const { return packets_; }
  // Call when the window keeps a packet back. Only a window that is used grows.
  void on_full() { was_full_ = true; }

  // Adjusts the window once per round trip. Returns true if it was reduced.
  bool on_ack(Instant now, const Ack& ack) {
    delay_ = std::min(delay_, ack.round_trip - ack.base);
    // The lowest delay of a round rises only after the window has doubled twice too often. The end
    // of a burst shows the link's limit earlier, as in HyStart (Ha, Rhee 2011).
    if (ack.round_trip - ack.base > queue_delay_max) slow_start_ = false;
    if (now - ack.round_trip < round_start_) return false;
    const bool congested = is_heavy_loss(ack) || delay_ > queue_delay_max;
    const bool near_limit = delay_ > queue_delay_max / 2;
    if (congested) {
      reduce();
    } else if (was_full_) {
      const bool doubles = slow_start_ && !near_limit;
      packets_ = std::min(packets_ + (doubles ? packets_ : packets_ / 8 + 1), packets_max);
    }
    round_start_ = now;
    delay_ = Duration::max();
    was_full_ = false;
    return congested;
  }

  void reduce() {
    packets_ = std::max(packets_ * 5 / 8, packets_min);
    slow_start_ = false;
  }

 private:
  bool is_heavy_loss(const Ack& ack) {
    const std::uint32_t sent = (ack.sent - sent_before_) & SendStamp::count_mask;
    const std::uint32_t received = (ack.received - received_before_) & SendStamp::count_mask;
    if (has_counts_ && sent < loss_sample_min) return false;
    const bool heavy = has_counts_ && 4 * received < 3 * sent;
    has_counts_ = true;
    sent_before_ = ack.sent;
    received_before_ = ack.received;
    return heavy;
  }

  std::uint32_t packets_ = packets_initial;
  std::uint32_t sent_before_ = 0, received_before_ = 0;
  bool slow_start_ = true, was_full_ = false, has_counts_ = false;
  Instant round_start_ = Instant::min();
  Duration delay_ = Duration::max();  // the lowest queueing delay in this round
};

}  // namespace starling
