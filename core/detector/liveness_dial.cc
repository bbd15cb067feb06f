#include "core/detector/liveness_dial.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "core/state/freshness.h"
#include "core/state/route.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;
using Stage = OutboundLiveness::Stage;

// Jitter for the first connection attempt, so that a starting cluster does not connect all at once.
constexpr Duration first_dial_within = seconds(1);
constexpr Duration liveness_dial_timeout = seconds(3);
// A connection that lasted this long was not accepted by an exiting process.
constexpr Duration stable_after = milliseconds(50);
constexpr std::array<Duration, 4> redial_delays{Duration::zero(), milliseconds(1), milliseconds(4),
                                                milliseconds(16)};
// Delays before the next connection attempt. after_restart follows a refusal by a process that had
// accepted before. after_silence follows retries that all timed out. after_refusal follows any
// other refusal, or retries that were accepted and then closed.
constexpr Duration after_restart = seconds(1);
constexpr Duration after_silence = minutes(1);
constexpr Duration after_refusal = minutes(10);
// Process exits that are further apart than this are unrelated.
constexpr Duration exit_lifetime = seconds(1);
// For this long after a join, the member's process may have exited before the first connection.
constexpr Duration join_lifetime = seconds(1);

// ---- Observing shard ----

// One connection covers all members at an address.
bool needs_liveness(const ShardState& shard, const HeartbeatTarget& row) {
  return row.used && row.represents_address && row.time.is_enforced() &&
         is_current(shard.members, row) && is_exposed(shard.members.state(row.slot)) &&
         speaks_extensions(shard.members.versions(row.slot));
}

// ---- Shard 0 ----

void arm_liveness(DetectorState& detector) {
  ShardState& shard = detector.shard;
  Instant next = Instant::max();
  for (const OutboundLiveness& each : detector.liveness.outbound) {
    if (each.stage == Stage::waiting || each.stage == Stage::connecting)
      next = std::min(next, each.due);
  }
  const TimerId id = detector.timer(DetectorTimer::liveness_connections);
  next == Instant::max() ? shard.wheel.cancel(id) : shard.wheel.arm(id, next);
}

void dial_liveness(DetectorState& detector, Instant now, OutboundLiveness& liveness) {
  liveness.stage = Stage::connecting;
  liveness.stream = next_dial_id(detector.sync);
  liveness.dialed = now;
  liveness.due = now + liveness_dial_timeout;
  ++detector.shard.counters.streams_dialled;
  detector.shard.out.stream(
      {.kind = StreamOp::Kind::connect, .stream = liveness.stream, .to = liveness.at, .bytes = {}});
}

void close_outbound_liveness(ShardState& shard, const OutboundLiveness& liveness) {
  if (liveness.stage != Stage::connecting && liveness.stage != Stage::connected) return;
  shard.out.stream(
      {.kind = StreamOp::Kind::close, .stream = liveness.stream, .to = {}, .bytes = {}});
}

// Pauses until `until` and forgets the history, because a different process may be listening then.
void pause_liveness(OutboundLiveness& liveness, Instant until) {
  liveness.stage = Stage::waiting;
  liveness.due = until;
  liveness.held = liveness.closed_by_peer = false;
  liveness.failed_attempts = 0;
}

// Whether several observed processes have just exited.
bool after_mass_exit(const LivenessConnections& connections, Instant now) {
  return connections.exits > 1 && now - connections.last_exit < exit_lifetime;
}

void refused(DetectorState& detector, Instant now, OutboundLiveness& liveness) {
  LivenessConnections& connections = detector.liveness;
  const bool among_exits = !liveness.held && after_mass_exit(connections, now);
  const bool inferred =
      among_exits || (!liveness.held && liveness.dialed < liveness.joined_at + join_lifetime);
  const bool exited = inferred || liveness.closed_by_peer;
  if (among_exits || liveness.closed_by_peer) {
    connections.exits = now - connections.last_exit < exit_lifetime ? connections.exits + 1 : 1;
    connections.last_exit = now;
  }
  if (liveness.held || inferred) {
    send_to_shard(detector, now, liveness.observer,
                  detector_messages::LivenessClosed{.member = liveness.member,
                                                    .process_exited = exited,
                                                    .inferred = inferred,
                                                    .round_trip = now - liveness.dialed});
  }
  pause_liveness(liveness, now + (liveness.held ? after_restart : after_refusal));
}

// Handles a closed connection or a connect timeout. `orderly` is true if the peer sent a FIN.
void on_liveness_lost(DetectorState& detector, Instant now, OutboundLiveness& liveness,
                      bool orderly) {
  const bool held = liveness.stage == Stage::connected;
  if (held && now - liveness.held_since >= stable_after) {
    liveness.failed_attempts = 0;
    liveness.closed_by_peer = orderly;
  }
  send_to_shard(detector, now, liveness.observer,
                detector_messages::LivenessClosed{liveness.member});
  if (liveness.failed_attempts == redial_delays.size()) {
    return pause_liveness(liveness, now + (held ? after_refusal : after_silence));
  }
  const Duration wait = redial_delays[liveness.failed_attempts++];
  if (wait == Duration::zero()) return dial_liveness(detector, now, liveness);
  liveness.stage = Stage::waiting;
  liveness.due = now + wait;
}

void accepted(DetectorState& detector, Instant now, OutboundLiveness& liveness) {
  ShardState& shard = detector.shard;
  liveness.stage = Stage::connected;
  liveness.held = true;
  liveness.held_since = now;
  liveness.run.reset();
  std::array<std::byte, 1 + liveness_hello_bytes> buffer;
  Writer out(buffer);
  encode(LivenessHello{.target = to_number(liveness.member),
                       .from = to_number(shard.hosted.at(0).hash)},
         out);
  const auto index = static_cast<std::size_t>(&liveness - detector.liveness.outbound.data());
  const MutableBytes greeting = detector.liveness.hellos[index];
  const Sealing sealing = next_sealing(shard, stream_envelope(shard, liveness.at));
  // Too short to be compressed.
  const std::size_t bytes = shard.envelope_encoder.stream(out.written(), true, 0, shard.policy,
                                                          shard.cipher, sealing, {}, greeting);
  CHECK(bytes > 0);
  ++shard.counters.stream_messages_out;
  shard.counters.stream_bytes_out += bytes;
  shard.out.stream(
      {.kind = StreamOp::Kind::keep, .stream = liveness.stream, .to = {}, .bytes = {}});
  shard.out.stream({.kind = StreamOp::Kind::write,
                    .stream = liveness.stream,
                    .to = liveness.at,
                    .bytes = greeting.first(bytes)});
}

// Returns the connection to this member, else a free entry. Returns nullptr if there is none, or if
// another shard has a connection to the address. That shard's verdict covers all members there.
OutboundLiveness* liveness_entry_for(DetectorState& detector, ShardId observer,
                                     const LivenessTarget& target) {
  OutboundLiveness* free = nullptr;
  for (OutboundLiveness& each : detector.liveness.outbound) {
    if (each.stage == Stage::unused) {
      if (free == nullptr) free = &each;
    } else if (each.observer == observer && each.member == target.member && each.at == target.at) {
      return &each;
    } else if (each.observer != observer && each.at == target.at) {
      return nullptr;
    }
  }
  return free;
}

}  // namespace

void offer_liveness_candidate(const DetectorState& detector, const HeartbeatTarget& row,
                              LivenessCandidates& candidates) {
  auto& [rows, count, observers] = candidates;
  // Observers come first, because hosted members can contribute the address of every gateway.
  const std::uint32_t place = row.observer ? observers : count;
  if (place == rows.size() || !needs_liveness(detector.shard, row)) return;
  observers += row.observer;
  count += count < rows.size();
  std::copy_backward(rows.begin() + place, rows.begin() + count - 1, rows.begin() + count);
  rows[place] = detector.heartbeats.index_of_row(row);
}

void choose_liveness_targets(DetectorState& detector, Instant now,
                             const LivenessCandidates& candidates) {
  ShardState& shard = detector.shard;
  if (!shard.options.swim.streams) return;
  std::array<LivenessTarget, LivenessConnections::outbound_max> targets;
  std::size_t count = 0;
  for (const std::uint32_t index : std::span(candidates.rows).first(candidates.count)) {
    const HeartbeatTarget& row = detector.heartbeats.at(index);
    if (!needs_liveness(shard, row)) continue;
    // To a node that is starting, all members are new.
    const Instant joined_at = shard.members.state_changed(row.slot);
    const bool is_new =
        row.observer && now < joined_at + join_lifetime &&
        joined_at > shard.created + 2 * join_lifetime &&
        (row.last_ack == Instant{} || now < row.returned_at + join_lifetime || row.restarts);
    targets[count++] = {.member = row.hash,
                        .at = shard.members.endpoint(row.slot),
                        .joined_at = is_new ? joined_at : Instant{},
                        .has_exited = row.has_exited,
                        .run = row.run};
  }
  if (count == 0 && !detector.liveness.has_targets) return;
  const Bytes all = std::as_bytes(std::span(targets).first(count));
  if (send_to_shard(detector, now, shard_zero, detector_messages::LivenessRequest{.targets = all}))
    detector.liveness.has_targets = count > 0;
}

void request_liveness(DetectorState& detector, Instant now, ShardId observer, Bytes targets) {
  ShardState& shard = detector.shard;
  for (OutboundLiveness& each : detector.liveness.outbound)
    each.requested = each.observer != observer;
  for (; targets.size() >= sizeof(LivenessTarget);
       targets = targets.subspan(sizeof(LivenessTarget))) {
    LivenessTarget target;
    std::memcpy(&target, targets.data(), sizeof target);
    OutboundLiveness* const liveness = liveness_entry_for(detector, observer, target);
    if (liveness == nullptr) continue;
    if (liveness->stage == Stage::unused) {
      const auto spread = static_cast<std::uint64_t>(
          after_mass_exit(detector.liveness, now) ? 1 : first_dial_within.count());
      *liveness = {.stage = Stage::waiting,
                   .observer = observer,
                   .member = target.member,
                   .at = target.at,
                   .due = now + Duration(static_cast<Duration::rep>(shard.rng.below(spread)))};
    }
    // A host that has rebooted between two heartbeats has not closed the connection.
    if (const auto run = std::exchange(liveness->run, target.run);
        run && run != target.run && liveness->stage == Stage::connected) {
      close_outbound_liveness(shard, *liveness);
      pause_liveness(*liveness, now);
    }
    if (target.joined_at > liveness->joined_at && liveness->stage == Stage::waiting) {
      pause_liveness(*liveness, now);
      liveness->held = liveness->closed_by_peer = target.has_exited;
    }
    liveness->joined_at = std::max(liveness->joined_at, target.joined_at);
    liveness->requested = true;
  }
  for (OutboundLiveness& each : detector.liveness.outbound) {
    if (each.stage == Stage::unused || each.requested) continue;
    close_outbound_liveness(shard, each);
    each = {};
  }
  arm_liveness(detector);
}

void liveness_due(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  for (OutboundLiveness& each : detector.liveness.outbound) {
    if (each.due > now) continue;
    if (each.stage == Stage::waiting) {
      dial_liveness(detector, now, each);
    } else if (each.stage == Stage::connecting) {
      close_outbound_liveness(shard, each);
      each.closed_by_peer = false;  // the machine has stopped responding since the FIN
      on_liveness_lost(detector, now, each, false);
    }
  }
  arm_liveness(detector);
}

bool apply_liveness_event(DetectorState& detector, Instant now, const StreamEvent& event) {
  const auto liveness =
      std::ranges::find_if(detector.liveness.outbound, [&](const OutboundLiveness& each) {
        return each.stream == event.stream &&
               (each.stage == Stage::connecting || each.stage == Stage::connected);
      });
  if (liveness == detector.liveness.outbound.end()) return false;
  switch (event.kind) {
    case StreamEvent::Kind::connected:
      accepted(detector, now, *liveness);
      break;
    case StreamEvent::Kind::closed:
    case StreamEvent::Kind::failed:
      if (liveness->stage == Stage::connecting && event.error_number == ECONNREFUSED) {
        refused(detector, now, *liveness);
      } else {
        on_liveness_lost(detector, now, *liveness, event.kind == StreamEvent::Kind::closed);
      }
      break;
    case StreamEvent::Kind::accepted:
    case StreamEvent::Kind::readable:  // carries only the reason for a close
    case StreamEvent::Kind::written:
      return true;
  }
  arm_liveness(detector);
  return true;
}

}  // namespace starling
