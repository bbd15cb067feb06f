#include "core/rounds/liveness_dial.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>

#include "core/node/overload.h"
#include "core/node/route.h"
#include "core/rounds/heartbeat.h"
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

// The number and minimum spacing of the pings between a refusal and the decision.
constexpr std::uint8_t pings_before_verdict = 2;
constexpr Duration between_pings = milliseconds(2);
constexpr Duration stall_threshold = milliseconds(20);

// ---- Observing shard ----

// One connection covers all members at an address.
bool needs_liveness(const ShardState& shard, const HeartbeatTarget& row) {
  return row.used && row.represents_address && row.time && !row.time.dry_run &&
         shard.members.occupied(row.slot) && shard.members.hash(row.slot) == row.hash &&
         is_exposed(shard.members.state(row.slot)) &&
         speaks_extensions(shard.members.versions(row.slot));
}

// Returns the member's heartbeat row, or nullptr. It must not scan the successor list, because a
// slow lookup would look like a stall to check_refusal, which would then restart its pings.
HeartbeatTarget* heartbeat_row_of(ShardState& shard, NameHash member) {
  const std::optional<Slot> slot = shard.members.find(member);
  HeartbeatTarget* const row = slot ? shard.heartbeats.find(*slot) : nullptr;
  return row != nullptr && row->hash == member ? row : nullptr;
}

void check_refusal(ShardState& shard, Instant now, Refusal& refusal) {
  HeartbeatTarget* const row = heartbeat_row_of(shard, refusal.member);
  const bool answered = row != nullptr && row->last_ack > refusal.since;
  // Missing acks prove nothing about a member that has never acked.
  if (row == nullptr || answered || row->last_ack == Instant{} || !needs_liveness(shard, *row)) {
    refusal = {};
    return;
  }
  // Restart the pings after a local stall.
  if (now - refusal.due > stall_threshold || !is_keeping_up(shard, now)) refusal.asked = 0;
  if (refusal.asked == pings_before_verdict) {
    refusal = {};
    return process_ended(shard, now, *row);
  }
  ++refusal.asked;
  refusal.due = now + std::max(between_pings, row->round_trip);
  resend_heartbeat(shard, *row);
}

// ---- Shard 0 ----

void arm_liveness(ShardState& shard) {
  Instant next = Instant::max();
  for (const OutboundLiveness& each : shard.liveness_connections.outbound) {
    if (each.stage == Stage::waiting || each.stage == Stage::connecting)
      next = std::min(next, each.due);
  }
  const TimerId id = timer(FixedTimer::liveness_connections);
  next == Instant::max() ? shard.wheel.cancel(id) : shard.wheel.arm(id, next);
}

void dial_liveness(ShardState& shard, Instant now, OutboundLiveness& liveness) {
  liveness.stage = Stage::connecting;
  liveness.stream = shard.sessions.next_dial_id();
  liveness.due = now + liveness_dial_timeout;
  ++shard.counters.streams_dialled;
  shard.out.stream(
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
  liveness.held = false;
  liveness.failed_attempts = 0;
}

void notify_observer(ShardState& shard, Instant now, const OutboundLiveness& liveness,
                     bool refused) {
  const shard_messages::LivenessClosed closed_message{.member = liveness.member,
                                                      .refused = refused};
  if (liveness.observer == shard.id) return liveness_closed(shard, now, closed_message);
  post(shard, liveness.observer, closed_message);
}

void refused(ShardState& shard, Instant now, OutboundLiveness& liveness) {
  if (!liveness.held) return pause_liveness(liveness, now + after_refusal);
  notify_observer(shard, now, liveness, true);
  pause_liveness(liveness, now + after_restart);
}

// Handles a closed connection or a connect timeout.
void on_liveness_lost(ShardState& shard, Instant now, OutboundLiveness& liveness) {
  const bool held = liveness.stage == Stage::connected;
  if (held && now - liveness.held_since >= stable_after) liveness.failed_attempts = 0;
  notify_observer(shard, now, liveness, false);
  if (liveness.failed_attempts == redial_delays.size()) {
    return pause_liveness(liveness, now + (held ? after_refusal : after_silence));
  }
  const Duration wait = redial_delays[liveness.failed_attempts++];
  if (wait == Duration::zero()) return dial_liveness(shard, now, liveness);
  liveness.stage = Stage::waiting;
  liveness.due = now + wait;
}

void accepted(ShardState& shard, Instant now, OutboundLiveness& liveness) {
  liveness.stage = Stage::connected;
  liveness.held = true;
  liveness.held_since = now;
  std::array<std::byte, 1 + liveness_hello_bytes> buffer;
  Writer out(buffer);
  encode(LivenessHello{.target = to_number(liveness.member),
                       .from = to_number(shard.hosted.at(0).hash)},
         out);
  const auto index =
      static_cast<std::size_t>(&liveness - shard.liveness_connections.outbound.data());
  const MutableBytes greeting = shard.liveness_connections.hellos[index];
  const Nonce nonce = shard.next_nonce();
  // Too short to be compressed.
  const std::size_t bytes = shard.envelope_encoder.stream(out.written(), true, 0, shard.policy,
                                                          shard.cipher, nonce, {}, greeting);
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

// Returns the connection to this member, else a free entry, else nullptr.
OutboundLiveness* liveness_entry_for(ShardState& shard, ShardId observer,
                                     const LivenessTarget& target) {
  OutboundLiveness* free = nullptr;
  for (OutboundLiveness& each : shard.liveness_connections.outbound) {
    if (each.stage == Stage::unused) {
      if (free == nullptr) free = &each;
    } else if (each.observer == observer && each.member == target.member && each.at == target.at) {
      return &each;
    }
  }
  return free;
}

}  // namespace

void choose_liveness_targets(ShardState& shard, Instant now) {
  if (!shard.options.swim.streams) return;
  std::array<LivenessTarget, LivenessConnections::outbound_max> targets;
  std::size_t count = 0;
  for (std::uint32_t index = shard.heartbeats.next_representative(0);
       index < shard.heartbeats.end() && count < targets.size();
       index = shard.heartbeats.next_representative(index + 1)) {
    const HeartbeatTarget& row = shard.heartbeats.at(index);
    if (!needs_liveness(shard, row)) continue;
    targets[count++] = {.member = row.hash, .at = shard.members.endpoint(row.slot)};
  }
  if (count == 0 && !shard.liveness_connections.has_targets) return;
  shard.liveness_connections.has_targets = count > 0;
  const Bytes all = std::as_bytes(std::span(targets).first(count));
  if (shard.id == shard_zero) return request_liveness(shard, now, shard.id, all);
  post(shard, shard_zero, shard_messages::LivenessRequest{.targets = all});
}

void liveness_closed(ShardState& shard, Instant now,
                     const shard_messages::LivenessClosed& closed_message) {
  const HeartbeatTarget* const row = heartbeat_row_of(shard, closed_message.member);
  if (row == nullptr || !needs_liveness(shard, *row)) return;
  if (!closed_message.refused) return heartbeat_now(shard, now, row->slot);
  const auto free = std::ranges::find(shard.liveness_connections.refusals, false, &Refusal::used);
  if (free == shard.liveness_connections.refusals.end()) return;
  *free = {.used = true, .member = closed_message.member, .since = now, .due = now};
  // Runs later in this poll. No tx buffers are available while stream events are processed.
  shard.wheel.arm(timer(FixedTimer::refusals), Instant{});
}

void refusals_due(ShardState& shard, Instant now) {
  Instant next = Instant::max();
  for (Refusal& each : shard.liveness_connections.refusals) {
    if (each.used && each.due <= now) check_refusal(shard, now, each);
    if (each.used) next = std::min(next, each.due);
  }
  if (next != Instant::max()) shard.wheel.arm(timer(FixedTimer::refusals), next);
}

void request_liveness(ShardState& shard, Instant now, ShardId observer, Bytes targets) {
  for (OutboundLiveness& each : shard.liveness_connections.outbound)
    each.requested = each.observer != observer;
  for (; targets.size() >= sizeof(LivenessTarget);
       targets = targets.subspan(sizeof(LivenessTarget))) {
    LivenessTarget target;
    std::memcpy(&target, targets.data(), sizeof target);
    OutboundLiveness* const liveness = liveness_entry_for(shard, observer, target);
    if (liveness == nullptr) continue;  // the table is full
    if (liveness->stage == Stage::unused) {
      const auto spread = static_cast<std::uint64_t>(first_dial_within.count());
      *liveness = {.stage = Stage::waiting,
                   .observer = observer,
                   .member = target.member,
                   .at = target.at,
                   .due = now + Duration(static_cast<Duration::rep>(shard.rng.below(spread)))};
    }
    liveness->requested = true;
  }
  for (OutboundLiveness& each : shard.liveness_connections.outbound) {
    if (each.stage == Stage::unused || each.requested) continue;
    close_outbound_liveness(shard, each);
    each = {};
  }
  arm_liveness(shard);
}

void liveness_due(ShardState& shard, Instant now) {
  for (OutboundLiveness& each : shard.liveness_connections.outbound) {
    if (each.due > now) continue;
    if (each.stage == Stage::waiting) {
      dial_liveness(shard, now, each);
    } else if (each.stage == Stage::connecting) {
      close_outbound_liveness(shard, each);
      on_liveness_lost(shard, now, each);
    }
  }
  arm_liveness(shard);
}

bool apply_liveness_event(ShardState& shard, Instant now, const StreamEvent& event) {
  if (is_accepted(event.stream)) return false;
  const auto liveness =
      std::ranges::find_if(shard.liveness_connections.outbound, [&](const OutboundLiveness& each) {
        return each.stream == event.stream &&
               (each.stage == Stage::connecting || each.stage == Stage::connected);
      });
  if (liveness == shard.liveness_connections.outbound.end()) return false;
  switch (event.kind) {
    case StreamEvent::Kind::connected:
      accepted(shard, now, *liveness);
      break;
    case StreamEvent::Kind::closed:
    case StreamEvent::Kind::failed:
      liveness->stage == Stage::connecting&& event.error_number == ECONNREFUSED
          ? refused(shard, now, *liveness)
          : on_liveness_lost(shard, now, *liveness);
      break;
    case StreamEvent::Kind::accepted:
    case StreamEvent::Kind::readable:  // carries only the reason for a close
    case StreamEvent::Kind::written:
      return true;
  }
  arm_liveness(shard);
  return true;
}

}  // namespace starling
