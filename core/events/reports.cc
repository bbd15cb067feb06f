#include "core/events/reports.h"

namespace starling {

namespace {

// Nothing wakes the shard when a consumer has caught up.
constexpr Duration lag_recheck_interval = std::chrono::milliseconds(2);

bool is_in_sample(const LogState& state, const SenderLog& log) {
  const std::uint64_t hash = HashKey(log.id.sender).of(NameHash{state.own_id.sender});
  return hash % std::max(state.shard.log_peers(), 1u) < flow_sample;
}

// The first member that starts to report lowers `slowest`, which keeps the others from starting.
bool reports_as_slow(LogState& state, Instant now, SenderLog& log) {
  LogReporting& reporting = log.reporting;
  if (reporting.consumed + reporting.window >= reporting.slowest) {
    reporting.intervals_behind = 0;
  } else if (now >= reporting.next_draw) {
    reporting.next_draw = now + flow_report_interval;
    if (state.draw_sample(reporting.intervals_behind))
      reporting.volunteer_until = now + log_busy_time;
    count_up(reporting.intervals_behind);
  }
  if (now >= reporting.volunteer_until) return false;
  if (reporting.consumed + reporting.window / 2 < log.head.packet) {
    reporting.volunteer_until = now + log_busy_time;
  }
  return true;
}

}  // namespace

void note_flow_window(SenderLog& log, Instant now, const LogData& data) {
  if (data.window == 0) return;
  log.reporting.window = data.window;
  log.reporting.slowest = data.slowest;
  log.reporting.busy_until = now + log_busy_time;
}

std::uint64_t note_consumed(const LogState& state, SenderLog& log) {
  // Pairs with the store in Engine::set_consumer_lag().
  if (!log.reporting.counted_busy || !state.shared().consumer_lags.load(std::memory_order_relaxed))
    log.reporting.consumed = log.delivered;
  return log.reporting.consumed;
}

void set_busy(LogState& state, SenderLog& log, bool busy) {
  if (std::exchange(log.reporting.counted_busy, busy) == busy) return;
  // Pairs with the load in append.cc.
  state.shared().busy_logs.fetch_add(busy ? 1 : -1, std::memory_order_relaxed);
}

Instant report_log(LogState& state, Instant now, SenderLog& log) {
  LogReporting& reporting = log.reporting;
  const bool own = state.writer(log.id) != nullptr;
  // A sender that this member holds back sends no packets, so the reports must continue without.
  if (!own && reporting.counted_busy && log.delivered + reporting.window / 4 < log.complete &&
      state.sender_endpoint(log)) {
    reporting.busy_until = now + log_busy_time;
  }
  const std::uint64_t consumed = note_consumed(state, log), lag = log.delivered - consumed;
  set_busy(state, log, now < reporting.busy_until);
  if (!reporting.counted_busy) return Instant::max();
  if (own) return reporting.busy_until;
  if (now < reporting.quiet_until) return std::min(reporting.busy_until, reporting.quiet_until);

  const auto next_call = [&] {
    return lag > reporting.window / 2u ? now + lag_recheck_interval : reporting.next_report;
  };
  if (now < reporting.next_report &&
      log.delivered + consumed <= reporting.reported + reporting.window / 4)
    return next_call();
  reporting.reported = log.delivered + consumed;
  reporting.next_report = now + flow_report_interval;
  const bool sampled = is_in_sample(state, log);
  if (!sampled && !reports_as_slow(state, now, log)) return reporting.next_report;
  if (const std::optional<Endpoint> sender = state.sender_endpoint(log)) {
    state.send(*sender, LogReport{.log = log.id,
                                  .member = state.own_id.sender,
                                  .delivered = log.delivered,
                                  .sampled = sampled,
                                  .lag = lag});
  }
  return next_call();
}

}  // namespace starling
