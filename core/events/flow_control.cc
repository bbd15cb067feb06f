#include "core/events/flow_control.h"

#include <algorithm>
#include <utility>

namespace starling {

void FlowControl::drop_expired(Instant now) {
  const auto expired = [&](const Reporter& each) { return now - each.at > report_lifetime; };
  count_ -= std::ranges::remove_if(std::span(reporters_).first(count_), expired).size();
}

void FlowControl::on_report(Instant now, const LogReport& report) {
  drop_expired(now);
  const std::span<Reporter> known = std::span(reporters_).first(count_);
  auto reporter = std::ranges::find(known, report.member, &Reporter::member);
  Reporter updated{report.member, report.delivered, report.delivered - report.lag, now,
                   report.sampled};
  if (reporter != known.end()) {
    updated.delivered = std::max(updated.delivered, reporter->delivered);
    updated.consumed = std::max(updated.consumed, reporter->consumed);
  } else if (count_ < reporters_.size()) {
    reporters_[count_++] = updated;
    return;
  } else {
    // Replace the fastest member outside the sample, which affects neither limit.
    reporter = std::ranges::max_element(
        known, {}, [](const Reporter& each) { return std::pair(!each.sampled, each.consumed); });
  }
  *reporter = updated;
}

FlowControl::Limit FlowControl::limit(Instant now, std::uint64_t head, std::uint32_t window,
                                      Instant burst_start) {
  drop_expired(now);
  Limit limit{.slowest = head};
  std::array<std::uint64_t, reporters_max> positions;
  std::size_t sampled = 0;
  std::uint64_t delivered_min = head;
  for (const Reporter& reporter : std::span(reporters_).first(count_)) {
    if (reporter.sampled) positions[sampled++] = reporter.delivered;
    delivered_min = std::min(delivered_min, reporter.delivered);
    if (reporter.consumed > limit.slowest) continue;
    limit.slowest = reporter.consumed;
    limit.slowest_member = reporter.member;
  }
  limit.sampled = sampled;
  if (sampled == 0) {
    if (now >= unreported_until_) {
      unreported_until_ = now + flow_report_interval;
      unreported_from_ = head;
    }
    limit.end = unreported_from_ + window;
    return limit;
  }
  limit.end = limit.slowest + window;
  if (!follows_slowest(now, burst_start)) {
    const std::span<std::uint64_t> sample = std::span(positions).first(sampled);
    const auto median = sample.begin() + static_cast<std::ptrdiff_t>(sampled / 2);
    std::ranges::nth_element(sample, median);
    const Instant phase_start = now - (now - burst_start) % phase;
    if (std::exchange(median_phase_start_, phase_start) != phase_start) median_phase_first_ = head;
    limit.end = std::max({delivered_min + window, *median + window / 3, median_phase_first_ + 1});
  }
  return limit;
}

}  // namespace starling
