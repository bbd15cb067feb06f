// FlowControl: how far a sender may run ahead of the members that deliver its log.
//
// The scheme is sampled, after pgmcc (Rizzo 2000). About 16 members report their position
// (reports.h). The sender stays within one window of the slowest reporter. In every second phase of
// 250 ms, it may also be a third of a window ahead of the median reporter. A slow minority thus
// pauses the sender for at most one phase at a time, and at most halves its rate. A reporter's
// lagging consumer counts only in the first kind of phase, so it has the same bound even in a
// cluster of two. A plain value without I/O.
#pragma once

#include <array>
#include <chrono>

#include "core/base/time.h"
#include "wire/log_messages.h"

namespace starling {

// The window in packets, which the busy logs share, and the least that each of them gets.
inline constexpr std::uint32_t flow_window_total = 4'096, flow_window_min = 48;
inline constexpr std::uint32_t flow_sample = 16;
inline constexpr Duration flow_report_interval = std::chrono::milliseconds(50);

class FlowControl {
 public:
  static constexpr Duration phase = std::chrono::milliseconds(250);
  // A member that stops reporting holds the sender back for at most this long.
  static constexpr Duration report_lifetime = std::chrono::milliseconds(250);
  // Twice the sample, and as many members again that report because they are slow.
  static constexpr std::size_t reporters_max = 4 * flow_sample;

  struct Limit {
    std::uint64_t end = 0;             // the first packet that must not be appended yet
    std::uint64_t slowest = 0;         // position of the slowest reporter, less its lag
    std::uint64_t slowest_member = 0;  // its name hash; 0 if no member reports
    std::size_t sampled = 0;           // members of the sample that report
  };

  // Returns true in the phases in which the sender waits for slow members and consumers.
  static bool follows_slowest(Instant now, Instant burst_start) {
    return (now - burst_start) / phase % 2 == 0;
  }

  void on_report(Instant now, const LogReport& report);
  // `head` is the number of the next packet. Without reports, allows one window per report
  // interval. Phases count from `burst_start`, and the first follows the slowest reporter.
  Limit limit(Instant now, std::uint64_t head, std::uint32_t window, Instant burst_start = {});

 private:
  struct Reporter {
    std::uint64_t member = 0, delivered = 0, consumed = 0;
    Instant at{};
    bool sampled = false;
  };
  void drop_expired(Instant now);

  std::array<Reporter, reporters_max> reporters_{};
  std::size_t count_ = 0;
  Instant unreported_until_ = Instant::min();
  std::uint64_t unreported_from_ = 0;
  // Each phase that follows the median allows at least one packet. Members that had caught up and
  // stopped reporting then report again, so a slow member is not the median for being the only one.
  Instant median_phase_start_{};
  std::uint64_t median_phase_first_ = 0;
};

}  // namespace starling
