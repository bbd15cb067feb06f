// Path: the round trips, the congestion window and the pacer towards one peer.
//
// - Round trips and timeouts follow RFC 9002.
// - The window counts packets, and follows CUBIC (RFC 9438). It grows only while half of it is
//   used, and survives a pause (RFC 7661).
// - A loss reduces the window only if this sender had a backlog in the path's queue, as TCP Veno
//   (Fu, Liew 2003) estimates it, at every loss of that round trip. It also does if a quarter of
//   all packets is lost.
// - A loss while a long queue is well below its peak is no overflow (the Spike scheme; Cen, Cosman,
//   Voelker 2003). Such a lossy path is allowed a larger backlog.
// - A round trip above the delay ceiling also reduces it, so that heartbeats pass in time.
// - A path that loses its largest packets in several consecutive round trips is narrow (black hole
//   detection, RFC 8899). The caller then sends fragments.
//
// docs/decisions/network.md gives the reasons. A plain value without I/O; each thread has its own.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "core/base/time.h"

namespace starling {

class Path {
 public:
  static constexpr std::uint32_t window_min = 2, window_initial = 4, window_max = 4'096;
  static constexpr Duration ceiling_min = std::chrono::milliseconds(100),
                            ceiling_max = std::chrono::milliseconds(500);
  // Every path is assumed to carry this many bytes of content, with their headers.
  static constexpr std::size_t small_bytes_max = 320;
  // After this time, a narrow path gets one more try with whole packets.
  static constexpr Duration narrow_time = std::chrono::seconds(30);

  // Returns the delay ceiling for a detection time, which is zero if there is none.
  static constexpr Duration ceiling_for(Duration detect_time) {
    return detect_time == Duration::zero() ? ceiling_max
                                           : std::clamp(detect_time / 2, ceiling_min, ceiling_max);
  }

  Path() = default;
  explicit Path(Duration ceiling, std::uint32_t window = window_initial)
      : ceiling_(ceiling), window_(window) {}

  // Returns the smoothed round trip, or `estimate` before the first sample.
  Duration round_trip(Duration estimate) const { return is_measured() ? smoothed_ : estimate; }
  // The round trip without queues; zero before the first sample.
  Duration base() const { return base_; }
  // Returns the time within which a requested ack normally arrives.
  Duration timeout(Duration estimate) const;
  // Returns the age at which a packet is lost, if the one `distance` places later has been acked.
  Duration loss_delay(Instant now, std::uint64_t distance) const;
  std::uint32_t window() const { return static_cast<std::uint32_t>(window_); }
  bool has_queue() const;
  bool is_above_ceiling() const { return has_queue() && latest_ > ceiling_; }
  bool is_narrow(Instant now) const { return now < narrow_until_; }
  // Returns true from the loss of a large packet until one is acked, or fragments are tried.
  bool may_be_narrow() const;

  // Several streams can share a path. In these functions, `own` is the number of packets that the
  // calling stream has in flight before the call. A stream can always use its share of the window.
  //
  // Returns when the next packet may be sent, or Instant::max() if that needs an ack.
  Instant send_time(std::uint32_t own) const;
  void on_sent(Instant now, std::uint32_t own);
  // Call for packets that were acked, lost or abandoned.
  void release(std::uint32_t packets, std::uint32_t own);

  struct Packet {
    Instant sent_at{};
    std::size_t bytes = 0;
  };
  void on_round_trip(Instant now, Duration sample);
  // `newest` has the latest time and the largest size among the packets of one ack.
  void on_acked(Instant now, std::uint32_t packets, const Packet& newest);
  void on_lost(Instant now, const Packet& packet);
  void on_reordering(Instant now);
  // Call when packets are abandoned without any ack. Restarts the window.
  void on_silence();

  // What has happened since the last call, for counters and warnings.
  struct Changes {
    std::uint32_t reductions = 0;
    bool narrowed = false;  // fragments have arrived where whole packets did not
  };
  Changes take_changes() { return std::exchange(changes_, {}); }

 private:
  bool is_measured() const { return smoothed_ > Duration::zero(); }
  Duration current() const { return std::min(latest_, smoothed_); }
  bool is_lossy(Instant now) const { return now < lossy_until_; }
  double backlog_max(Instant now) const;
  void resume();
  void adjust_window(Instant now, std::uint32_t acked);
  void exceed_ceiling(Instant now);
  void reduce(Instant now, double factor);
  void set_window(double packets);
  void note_size_acked(const Packet& packet);
  void note_size_lost(Instant now, const Packet& packet);

  Duration ceiling_ = ceiling_max;
  Duration smoothed_{}, variation_{}, latest_{}, base_{};
  Instant base_at_{}, acked_at_{}, reorders_until_ = Instant::min();

  double window_ = window_initial, loss_rate_ = 0;
  std::uint32_t in_flight_ = 0, streams_ = 0;
  // A round ends with the ack of a packet that was sent in it.
  Instant round_start_ = Instant::min();
  Duration round_min_ = Duration::max(), previous_round_min_ = Duration::max();
  std::uint32_t round_used_ = 0, previous_round_used_ = 0;

  // The highest of the rounds' lowest samples, which brief delays do not raise.
  Duration standing_peak_{};
  Instant standing_peak_at_{}, lossy_until_ = Instant::min(), tolerated_loss_at_ = Instant::min();

  bool slow_start_ = true;
  double slow_start_end_ = window_max;
  Instant reduced_at_ = Instant::min();
  double peak_ = 0, reno_ = 0, seconds_from_peak_ = 0;  // W_max, W_est and t - K of RFC 9438

  // Consecutive rounds above the ceiling with about the same round trip, and the window before
  // them.
  struct Plateau {
    Duration round_trip{};
    double window = 0;
    std::uint32_t rounds = 0;
  } plateau_;

  Duration spacing_{};  // between packets
  Instant paced_until_{};

  // Rounds in which a large packet was lost, and none as large as the last of those was acked.
  std::size_t lost_bytes_ = 0;
  std::uint32_t size_rounds_ = 0;
  Instant size_round_start_ = Instant::min(), narrow_until_ = Instant::min();
  bool narrow_reported_ = false;
  Changes changes_;
};

}  // namespace starling
