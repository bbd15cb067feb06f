#include "core/transport/path.h"

#include <cmath>

namespace starling {
namespace {

constexpr double cubic_c = 0.4, cubic_beta = 0.7;
constexpr double reno_alpha = 3 * (1 - cubic_beta) / (1 + cubic_beta);
constexpr double congested_backlog_packets = 16, congested_loss_rate = 0.25;
// Behind a long queue, 16 packets per round trip are a low rate, and the queue may be that of the
// acks. The backlog may then be larger, unless frequent losses show that it overflows the buffer.
constexpr double long_queue_backlog_packets = 32, long_queue_loss_rate = 0.04;
// On a lossy path, it may be large enough for 300 packets/s at a round trip of 250 ms, and the
// window grows by a quarter per round trip while the queue has space. Frequent losses end this, and
// do so sooner if the queue is full.
constexpr double lossy_backlog_packets = 80, lossy_growth = 0.25;
constexpr double lossy_loss_rate = 0.1, lossy_full_loss_rate = 0.03;
// A queue overflows only above this part of its peak. A competing transfer leaves it below that,
// and reaches the peak, once in a few seconds.
constexpr double full_queue_share = 0.85;
constexpr Duration queue_memory = std::chrono::seconds(8);
constexpr double loss_rate_packets = 256;  // the length of its moving average
// This much more delay is a queue, not jitter.
constexpr Duration queue_delay_min = std::chrono::milliseconds(50);
// A longer sample means that one of the two processes was paused.
constexpr Duration round_trip_sample_max = std::chrono::seconds(4);
constexpr Duration path_memory = std::chrono::seconds(30);
constexpr Duration timer_resolution = std::chrono::milliseconds(1);
constexpr int pacer_burst_packets = 10;
constexpr std::uint64_t loss_distance = 3;
constexpr std::uint32_t narrow_rounds = 5, longer_route_rounds = 4;

double in_seconds(Duration time) {
  return std::chrono::duration<double>(time).count();
}

bool is_below_peak(Duration base, Duration round_trip, Duration peak) {
  return peak - base > queue_delay_min && round_trip - base < full_queue_share * (peak - base);
}

}  // namespace

Duration Path::timeout(Duration estimate) const {
  return round_trip(estimate) +
         std::max(is_measured() ? 4 * variation_ : estimate, timer_resolution);
}

bool Path::has_queue() const {
  return latest_ - base_ > queue_delay_min;
}

bool Path::may_be_narrow() const {
  return size_rounds_ > 0 && size_rounds_ < narrow_rounds;
}

Duration Path::loss_delay(Instant now, std::uint64_t distance) const {
  const Duration longer = std::max(smoothed_, latest_);
  if (now < reorders_until_) return longer + longer / 2;
  return distance >= loss_distance ? Duration::zero() : longer + longer / 8;
}

Instant Path::send_time(std::uint32_t own) const {
  if (own == 0) return Instant::min();
  if (in_flight_ >= window() && (own + 1) * std::max(streams_, 1U) > window())
    return Instant::max();
  return paced_until_ - std::max(2 * timer_resolution, pacer_burst_packets * spacing_) + spacing_;
}

void Path::on_sent(Instant now, std::uint32_t own) {
  if (in_flight_ == 0 && now - acked_at_ > smoothed_) resume();
  if (own > 0) paced_until_ = std::max(paced_until_, now) + spacing_;
  streams_ += own == 0;
  round_used_ = std::max(round_used_, ++in_flight_);
}

// The subtractions saturate, because a cache may have replaced the path since the packets were
// sent.
void Path::release(std::uint32_t packets, std::uint32_t own) {
  in_flight_ -= std::min(in_flight_, packets);
  if (packets > 0 && packets == own && streams_ > 0) --streams_;
}

// Drops the part of the window that was waiting in a queue. Senders that resume together would
// otherwise each refill it.
void Path::resume() {
  round_min_ = previous_round_min_ = Duration::max();
  paced_until_ = {};
  if (smoothed_ - base_ <= queue_delay_min) return;
  if (!std::exchange(slow_start_, true)) slow_start_end_ = window_;
  set_window(std::max(std::min<double>(window_, window_initial),
                      window_ * in_seconds(base_) / in_seconds(smoothed_)));
}

void Path::on_round_trip(Instant now, Duration sample) {
  latest_ = std::clamp<Duration>(sample, std::chrono::microseconds(1), round_trip_sample_max);
  // A longer route replaces the base only while this sender's own queue cannot explain the sample.
  if (!is_measured() || latest_ <= base_ ||
      (now - base_at_ > path_memory && in_flight_ <= window_initial && latest_ < ceiling_)) {
    base_ = latest_;
    base_at_ = now;
  }
  variation_ =
      is_measured() ? (3 * variation_ + std::chrono::abs(smoothed_ - latest_)) / 4 : latest_ / 2;
  smoothed_ = is_measured() ? (7 * smoothed_ + latest_) / 8 : latest_;
  round_min_ = std::min(round_min_, latest_);
  set_window(window_);
}

void Path::on_reordering(Instant now) {
  reorders_until_ = now + path_memory;
}

void Path::on_silence() {
  slow_start_ = true;
  set_window(std::min<double>(window_, window_initial));
}

void Path::on_acked(Instant now, std::uint32_t packets, const Packet& newest) {
  note_size_acked(newest);
  loss_rate_ *= loss_rate_packets / (loss_rate_packets + packets);
  if (newest.sent_at >= reduced_at_) adjust_window(now, packets);
  acked_at_ = now;
  if (newest.sent_at < round_start_) return;
  round_start_ = now;
  if (round_min_ != Duration::max() &&
      (round_min_ >= standing_peak_ || now - standing_peak_at_ > queue_memory)) {
    standing_peak_ = round_min_;
    standing_peak_at_ = now;
  }
  previous_round_min_ = std::exchange(round_min_, Duration::max());
  previous_round_used_ = std::exchange(round_used_, in_flight_);
}

void Path::adjust_window(Instant now, std::uint32_t acked) {
  // The ceiling is absolute, so that senders with different estimates of the base yield together.
  if (current() > std::max(ceiling_, base_ + std::max(ceiling_ / 5, queue_delay_min)))
    return exceed_ceiling(now);
  plateau_ = {};
  if (2 * std::max(round_used_, previous_round_used_) < window_) return;
  if (slow_start_) {
    // The end of a burst shows the queue first, as in HyStart (Ha, Rhee 2011).
    if (window_ >= slow_start_end_ || latest_ - queue_delay_min > previous_round_min_)
      return reduce(now, 1);
    return set_window(window_ + acked);
  }
  if (is_lossy(now) && has_queue() && window_ < backlog_max(now) &&
      is_below_peak(base_, std::max(latest_, smoothed_), standing_peak_))
    reno_ = std::max(reno_, window_) + lossy_growth * acked;
  seconds_from_peak_ += in_seconds(std::min(now - acked_at_, smoothed_));
  reno_ += (reno_ < peak_ ? reno_alpha : 1) * acked / window_;
  const double ahead = seconds_from_peak_ + in_seconds(smoothed_);
  const double target = peak_ + cubic_c * ahead * ahead * ahead;
  set_window(std::max(reno_, window_ + acked * std::clamp(target / window_ - 1, 0.0, 0.5)));
}

// A delay that stays constant while the window shrinks is a longer route, unless a queue overflows.
void Path::exceed_ceiling(Instant now) {
  if (std::chrono::abs(latest_ - plateau_.round_trip) > queue_delay_min / 2 ||
      loss_rate_ > congested_loss_rate / 2)
    plateau_ = {latest_, window_};
  if (++plateau_.rounds < longer_route_rounds) return reduce(now, cubic_beta);
  base_ = latest_;
  window_ = plateau_.window;
  reduce(now, 1);
}

// Returns how many packets this sender may have in the path's queue before a loss counts.
double Path::backlog_max(Instant now) const {
  if (!has_queue()) return congested_backlog_packets;
  const bool has_space = is_below_peak(base_, std::max(latest_, smoothed_), standing_peak_);
  if (is_lossy(now) && loss_rate_ < (has_space ? lossy_loss_rate : lossy_full_loss_rate))
    return lossy_backlog_packets;
  return loss_rate_ < long_queue_loss_rate ? long_queue_backlog_packets : congested_backlog_packets;
}

void Path::on_lost(Instant now, const Packet& packet) {
  note_size_lost(now, packet);
  loss_rate_ += (1 - loss_rate_) / loss_rate_packets;
  if (window_ * in_seconds(current() - base_) <= backlog_max(now) * in_seconds(current()))
    tolerated_loss_at_ = now;
  if (packet.sent_at < reduced_at_) return;
  if (is_below_peak(base_, std::max(latest_, smoothed_), standing_peak_))
    lossy_until_ = now + queue_memory;
  if (tolerated_loss_at_ < packet.sent_at || loss_rate_ > congested_loss_rate)
    reduce(now, cubic_beta);
}

void Path::reduce(Instant now, double factor) {
  // Slow start overshoots. A flow below its last peak makes room for a new one (fast convergence).
  peak_ = window_ * (slow_start_ ? factor : window_ < peak_ ? (1 + factor) / 2 : 1);
  slow_start_ = false;
  slow_start_end_ = window_max;
  set_window(window_ * factor);
  reno_ = window_;
  seconds_from_peak_ = -std::cbrt(std::max(peak_ - window_, 0.0) / cubic_c);
  reduced_at_ = now;
  changes_.reductions += factor < 1;
}

void Path::set_window(double packets) {
  window_ = std::clamp<double>(packets, window_min, window_max);
  spacing_ = std::chrono::duration_cast<Duration>(current() / (window_ * (slow_start_ ? 2 : 1.25)));
}

void Path::note_size_acked(const Packet& packet) {
  if (packet.bytes < lost_bytes_) return;
  if (packet.sent_at >= size_round_start_ && is_narrow(packet.sent_at)) {
    if (std::exchange(narrow_reported_, true)) return;
    // The losses were no congestion.
    changes_.narrowed = slow_start_ = true;
    loss_rate_ = 0;
    return;
  }
  lost_bytes_ = size_rounds_ = 0;
  narrow_until_ = Instant::min();
  narrow_reported_ = false;
}

void Path::note_size_lost(Instant now, const Packet& packet) {
  if (packet.bytes <= small_bytes_max || is_narrow(packet.sent_at)) return;
  if (packet.sent_at < size_round_start_) return;
  size_round_start_ = now;
  lost_bytes_ = packet.bytes;
  if (++size_rounds_ >= narrow_rounds) narrow_until_ = now + narrow_time;
}

}  // namespace starling
