#include "core/detector/path.h"

#include <utility>

namespace starling {

void measure_path(HeartbeatTarget& row, Instant now, bool first_ping) {
  const Duration silence = now - row.silent_since;
  row.silent_since = {};
  const bool known = row.last_ack != Instant{};
  row.last_ack = now;
  // Before its first ack, the member may have been starting or down. The silence is then only an
  // upper bound on the round trip, which the next heartbeat corrects.
  if (!known) {
    row.round_trip = silence;
    return;
  }
  // Retries share a sequence number, so only an ack to the first ping is a round trip (Karn 1987).
  if (first_ping) row.round_trip = round_trip_after(row.round_trip, row.time.within, silence);
  if (std::exchange(row.restarts, false) && !first_ping) return;
  row.doublings = doublings_after(row.doublings, now, row.time.within, silence);
  row.retried = row.retried << 1 | (first_ping ? 0 : 1);
  row.lossy = is_lossy(row.lossy, row.retried);
}

void note_run(HeartbeatTarget& row, std::uint32_t run) {
  if (std::exchange(row.run, run) == run || row.last_ack == Instant{}) return;
  row.restarts = true;
  row.doublings = {};
  row.longest = {};
}

void forget_path(HeartbeatTarget& row) {
  row.last_ack = row.silent_since = {};
  row.round_trip = row.longest = {};
  row.doublings = {};
  row.retried = row.acks = 0;
  row.lossy = false;
}

Duration detect_time_in_effect(const HeartbeatTarget& row) {
  if (row.disarmed || row.broken != PathState::healthy) return Duration::zero();
  return effective_detect_time(row.time.within, row.doublings, row.round_trip);
}

PathState path_state(const HeartbeatTarget& row) {
  if (row.broken != PathState::healthy) return row.broken;
  // The member has returned according to its peers, but does not ack this observer.
  if (row.disarmed && row.sent > heartbeat_attempts) return PathState::indirect;
  if (row.lossy) return PathState::lossy;
  // A single slow ack, which may be the first, raises the estimate only until the next one.
  const bool raised =
      effective_detect_time(row.time.within, row.doublings, row.round_trip) != row.time.within;
  // After a failure, the next ack shows whether the silence was a pause.
  return raised && row.acks > 1 && !row.disarmed ? PathState::slow : PathState::healthy;
}

void report_path(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  const PathState state = path_state(row);
  if (state == PathState::healthy) return withdraw_path_report(detector, now, row);
  const Duration time = detect_time_in_effect(row);
  if (state == row.reported && time == row.reported_time &&
      now - row.reported_at < path_report_interval) {
    return;
  }
  ShardState& shard = detector.shard;
  shard.paths_degraded += row.reported == PathState::healthy;
  row.reported = state;
  row.reported_time = time;
  row.reported_at = now;
  shard.report.trace(now, TraceKind::path_degraded,
                     {.name = shard.members.name(row.slot),
                      .endpoint = row.broken == PathState::indirect ? row.relay : Endpoint{},
                      .number = static_cast<std::uint64_t>(time.count()),
                      .text = to_text(state)},
                     shard.counters);
}

void withdraw_path_report(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  if (row.reported == PathState::healthy) return;
  ShardState& shard = detector.shard;
  row.reported = PathState::healthy;
  --shard.paths_degraded;
  if (!is_current(shard.members, row)) return;
  shard.report.trace(now, TraceKind::path_recovered, {.name = shard.members.name(row.slot)},
                     shard.counters);
}

}  // namespace starling
