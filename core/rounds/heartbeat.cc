#include "core/rounds/heartbeat.h"

#include <algorithm>
#include <bit>
#include <numeric>

#include "core/members/dead.h"
#include "core/node/overload.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/node/urgent_queue.h"
#include "core/rounds/host_failure.h"
#include "core/rounds/quorum_probe.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

// The maximum heartbeat rate of a node. Above it, the shortest detection times are lengthened.
constexpr double pings_per_second_max = 20'000;
double heartbeat_rate(Duration within) {
  return 4e9 / static_cast<double>(within.count());
}
// The interval between dead messages to a dead member is at least dead_notice_min, and at least the
// time since its death divided by dead_notice_divisor.
constexpr Duration dead_notice_min = std::chrono::milliseconds(100);
constexpr int dead_notice_divisor = 32;
constexpr std::uint8_t acks_while_dead_max = 8;
// A member that has never acked may not exist, because any sender can announce any address. It may
// also be real and have failed along with its earlier observers. As a compromise, such an
// unverified member gets a quorum probe after two pings, and then at most one a minute.
constexpr Duration first_ack_interval = std::chrono::seconds(1);
constexpr Duration first_ack_retry = std::chrono::milliseconds(250);
constexpr Duration unverified_quorum_interval = std::chrono::minutes(1);
constexpr Duration unverified_quorum_step = std::chrono::milliseconds(100);
constexpr std::uint8_t unverified_pings = 2, unverified_quorum_steps = 5;
// The resolution of the timing wheel. A timer may fire this much late.
constexpr Duration wheel_step = std::chrono::milliseconds(1);
// If this many of the last 32 pings were missed, the member may be lossy and acks are counted.
constexpr int lossy_missed_min = 16;
// A two-member cluster has no voters, so a lossy link needs more direct pings. If at least
// pair_missed_min recent pings were lost before the current outage, the number of direct pings is
// multiplied by pair_timeout_factor.
constexpr int pair_missed_min = 4;
constexpr std::uint32_t pair_timeout_factor = 8;
// Outages of at most this many steps are not traced.
constexpr int untraced_steps_max = 2;

// The schedule from the first missed heartbeat to the decision.
struct Steps {
  Duration length{};
  std::uint32_t alone = 0;         // steps with direct pings
  std::uint32_t quorum_probe = 0;  // subsequent steps with a quorum probe
  bool enough() const { return alone > 0; }
};
Steps steps_of(const HeartbeatTarget& row) {
  constexpr std::int64_t upper = 8, lower = 4, from_quorum_probe = 5;
  const Duration within = row.time.within;
  const Duration length = std::max({within / 16, 2 * row.round_trip, wheel_step});
  const std::int64_t count = std::min<std::int64_t>(upper, within / 2 / length);
  if (count < lower) return {.length = length};
  const std::int64_t alone = std::max<std::int64_t>(1, count - from_quorum_probe);
  return {.length = within / 2 / count,
          .alone = static_cast<std::uint32_t>(alone),
          .quorum_probe = static_cast<std::uint32_t>(count - alone)};
}

int missed_before(const HeartbeatTarget& row) {
  return std::popcount(row.missed >> std::min<std::uint32_t>(row.sent, 31));
}

void schedule_heartbeat(ShardState& shard, HeartbeatTarget& row, Instant due) {
  row.due = due;
  shard.wheel.arm(shard.heartbeat_timer(shard.heartbeats.index_of_row(row)), due);
}

// Schedules the next regular heartbeat, with a period of a quarter of the detection time. The phase
// depends on this node's name, so observers are staggered. Groups of eight rows share a phase to
// reduce wakeups.
void schedule_regular_heartbeat(ShardState& shard, Instant now, HeartbeatTarget& row) {
  const Duration period = row.time.within / 4;
  const std::uint64_t group = shard.heartbeats.index_of_row(row) / 8 * 0x9e37'79b9'7f4a'7c15;
  const std::uint64_t moment = to_number(shard.hosted.at(0).hash) + group;
  const Duration phase(
      static_cast<Duration::rep>(moment % static_cast<std::uint64_t>(period.count())));
  const Duration since = now.time_since_epoch() - phase;
  schedule_heartbeat(shard, row, Instant{phase + (since / period + 1) * period});
}

bool row_is_current(const ShardState& shard, const HeartbeatTarget& row) {
  return shard.members.occupied(row.slot) && shard.members.hash(row.slot) == row.hash;
}

Ping ping_of(const ShardState& shard, const HeartbeatTarget& row) {
  return {.sequence = SequenceNumber{static_cast<std::uint32_t>(shard.id) << 24 |
                                     shard.heartbeats.sequence(row)},
          .node = shard.members.name(row.slot),
          .source = {},
          .digest_summary = digest_summary_brief};
}

void send_heartbeat(ShardState& shard, Instant now, HeartbeatTarget& row) {
  if (row.sent == 0) row.unacked_since = now;
  if (row.sent < 255) ++row.sent;
  shard.heartbeats.pick_sequence_number(shard.rng, row);
  row.missed = row.missed << 1 | 1;
  row.asked = now;
  resend_heartbeat(shard, row);
}

// Writes the message that makes a dead member refute, normally its dead message. A member that acks
// but stays dead has already refuted, and every copy of the refutation was lost. It now ignores the
// old dead message, so it gets a suspect message with a higher incarnation, which makes it refute
// again. This also works for Serf peers.
void write_accusation(ShardState& shard, const HeartbeatTarget& row, Writer& out) {
  const Incarnation known = shard.members.incarnation(row.slot);
  const std::string_view name = shard.members.name(row.slot);
  const Incarnation later{to_number(known) + (2u << row.acks_while_dead)};
  if (row.acks_while_dead == 0 || later < known) {
    return encode(Dead{.incarnation = known, .node = name, .from = shard.representative_name()},
                  out);
  }
  encode(Suspect{.incarnation = later, .node = name, .from = shard.representative_name()}, out);
}

// Sends a dead member a ping and an accusation, so that it can refute.
void notify_dead_member(ShardState& shard, Instant now, HeartbeatTarget& row) {
  row.sent = 0;
  row.quorum_running = false;
  if (!row.time || row.time.dry_run || row.last_ack == Instant{}) return;
  std::array<std::byte, 2048> ping_buffer, dead_buffer;
  Writer ping(ping_buffer), dead(dead_buffer);
  // Send a regular ping, because the ack to a brief ping carries no gossip. This ack may be the
  // only packet that can carry the refutation.
  Ping full_ping = ping_of(shard, row);
  full_ping.digest_summary = {};
  encode(full_ping, ping);
  write_accusation(shard, row, dead);
  CompoundBuilder builder(shard.packet_scratch);
  if (ping.ok() && dead.ok() && builder.add(dead.written()) && builder.add(ping.written())) {
    send_datagram(shard, shard.members.endpoint(row.slot), builder.finish(), false);
  }
  const Duration dead_for = now - shard.members.state_changed(row.slot);
  schedule_heartbeat(
      shard, row,
      now + std::max({row.time.within, dead_notice_min, dead_for / dead_notice_divisor}));
}

// Returns true if the shard can run a quorum probe and process the acks in time.
bool may_start_quorum_probe(const ShardState& shard) {
  return !shard.is_overloaded() && gossip_queue_drains(shard);
}

// Declares the member dead and checks the other members at its address. `step` is the step length
// for the quorum probe of that address, or zero if the process is known to have exited.
void declare_target_dead(ShardState& shard, Instant now, HeartbeatTarget& row, Duration step) {
  schedule_heartbeat(shard, row, now + std::max(row.time.within, dead_notice_min));
  const shard_messages::HostSuspected suspected{.at = shard.members.endpoint(row.slot),
                                                .since = std::max(row.unacked_since, row.last_ack),
                                                .step = step};
  check_host_failure(shard, now, suspected);
  if (!shard.alone()) post_all(shard, suspected);
  apply_dead(shard, now,
             {.incarnation = shard.members.incarnation(row.slot),
              .node = shard.members.name(row.slot),
              .from = shard.representative_name()},
             0);
}

void declare(ShardState& shard, Instant now, HeartbeatTarget& row) {
  row.decided_at = now;
  if (row.time.dry_run) {
    ++shard.counters.heartbeat_failures_dry_run;
    return schedule_heartbeat(shard, row, now + row.time.within / 4);
  }
  ++shard.counters.heartbeat_failures;
  shard.report.trace(now, TraceKind::heartbeat_failed,
                     {.name = shard.members.name(row.slot), .number = row.there}, shard.counters);
  declare_target_dead(shard, now, row, steps_of(row).length);
}

void answered(ShardState& shard, Instant now, HeartbeatTarget& row) {
  const Duration gap = now - row.unacked_since;
  if (row.sent > untraced_steps_max) {
    const bool would_have_failed = row.decided_at != Instant{};
    shard.report.trace(
        now, would_have_failed ? TraceKind::dry_run_failure : TraceKind::heartbeat_resumed,
        {.name = shard.members.name(row.slot), .number = static_cast<std::uint64_t>(gap.count())},
        shard.counters);
  }
  if (row.sent > 1) row.longest = std::max(row.longest, gap);
  row.decided_at = {};
  row.sent = 0;
  row.failed_attempts = 0;
  row.cut = false;
  row.quorum_running = false;  // cancels a running quorum probe
  row.last_ack = now;
  schedule_regular_heartbeat(shard, now, row);
}

void update_round_trip(ShardState& shard, Instant now, HeartbeatTarget& row, Duration trip) {
  // Adopt a lower sample immediately. Smooth a higher one, which may be due to a short pause.
  const bool first = row.last_ack == Instant{};
  row.round_trip =
      first || trip < row.round_trip ? trip : row.round_trip + (trip - row.round_trip) / 8;
  // Do not warn on the first sample alone.
  const bool far = !first && !steps_of(row).enough();
  if (far && !row.far) {
    shard.report.trace(now, TraceKind::path_degraded,
                       {.name = shard.members.name(row.slot),
                        .number = static_cast<std::uint64_t>(row.round_trip.count())},
                       shard.counters);
  }
  row.far = far;
}

// Returns the minimum detection time that keeps the heartbeat rate within the limit, or zero if the
// rate is within it already. Members with longer times are unaffected.
Duration min_detect_time(const ShardState& shard) {
  std::array<std::uint32_t, 64> shorter_than{};  // histogram of log2(detection time)
  double pings = 0;
  for (std::uint32_t index = 0; index < shard.heartbeats.end(); ++index) {
    const HeartbeatTarget& row = shard.heartbeats.at(index);
    if (!row.used || row.last_ack == Instant{}) continue;
    const DetectTime time = detect_time(shard, row.slot);
    if (!time) continue;
    ++shorter_than[static_cast<std::size_t>(
        std::bit_width(static_cast<std::uint64_t>(time.within.count())))];
    pings += heartbeat_rate(time.within);
  }
  const double upper = pings_per_second_max / shard.shards;
  if (pings <= upper) return {};
  // Estimate the total rate for each power of two as the minimum, from the longest time down, and
  // stop when it exceeds the limit.
  std::uint32_t rows = std::accumulate(shorter_than.begin(), shorter_than.end(), 0u);
  double slower = 0;
  for (std::size_t power = shorter_than.size() - 1; power-- > 0;) {
    const Duration time(Duration::rep{1} << power);
    slower += shorter_than[power + 1] * heartbeat_rate(time);
    rows -= shorter_than[power + 1];
    if (slower + rows * heartbeat_rate(time) > upper) return 2 * time;
  }
  return {};
}

void ping_unverified(ShardState& shard, Instant now, HeartbeatTarget& row) {
  const bool asked_lately =
      row.missed_at != Instant{} && now - row.missed_at < unverified_quorum_interval;
  if (row.sent >= unverified_pings && !asked_lately && may_start_quorum_probe(shard)) {
    row.missed_at = now;
    row.quorum_running =
        start_quorum_probe(shard, now,
                           {.accused = row.slot,
                            .reason = QuorumReason::missed_heartbeats,
                            .step_length = std::max(row.time.within / 2 / unverified_quorum_steps,
                                                    unverified_quorum_step),
                            .steps = unverified_quorum_steps});
    row.weighed = false;
    if (row.quorum_running) return;
  }
  send_heartbeat(shard, now, row);
  const bool soon = row.sent <= unverified_pings && !asked_lately;
  schedule_heartbeat(shard, row, now + (soon ? first_ack_retry : first_ack_interval));
}

void load_detect_time(ShardState& shard, Instant now, HeartbeatTarget& row) {
  const TimerId due = shard.heartbeat_timer(shard.heartbeats.index_of_row(row));
  const Duration before = row.time.within;
  row.time = detect_time(shard, row.slot);
  if (!row.time) {
    row.quorum_running = false;
    return shard.wheel.cancel(due);
  }
  row.time.within = std::max(row.time.within, shard.successor_state.min_detect_time);
  const bool sooner = row.time.within < before;
  if (!row.quorum_running && (sooner || !shard.wheel.armed(due)))
    schedule_regular_heartbeat(shard, now, row);
}

auto endpoints_of(const ShardState& shard) {
  return [&shard](Slot slot) -> const Endpoint& { return shard.members.endpoint(slot); };
}

}  // namespace

void observe_successors(ShardState& shard, Instant now) {
  const auto is_live = [&](const HeartbeatTarget& row) {
    return is_exposed(shard.members.state(row.slot));
  };
  shard.heartbeats.choose_representatives(is_live, endpoints_of(shard));
  shard.successor_state.min_detect_time = min_detect_time(shard);
  for (std::uint32_t index = 0; index < shard.heartbeats.end(); ++index) {
    HeartbeatTarget& row = shard.heartbeats.at(index);
    if (row.used) load_detect_time(shard, now, row);
  }
}

void observe_new_member(ShardState& shard, Instant now, HeartbeatTarget& row) {
  // Member rows may have been released since the last rebuild.
  const auto is_live = [&](const HeartbeatTarget& other) {
    return row_is_current(shard, other) && is_exposed(shard.members.state(other.slot));
  };
  shard.heartbeats.count_at_address(row, is_live, endpoints_of(shard));
  load_detect_time(shard, now, row);
}

void stop_heartbeats(ShardState& shard, const HeartbeatTarget& row) {
  shard.wheel.cancel(shard.heartbeat_timer(shard.heartbeats.index_of_row(row)));
}

void heartbeat_now(ShardState& shard, Instant now, Slot slot) {
  HeartbeatTarget* const row = shard.heartbeats.find(slot);
  if (row != nullptr && row->time && !row->quorum_running && row->sent == 0)
    schedule_heartbeat(shard, *row, now);
}

void resend_heartbeat(ShardState& shard, const HeartbeatTarget& row) {
  ++shard.counters.heartbeats_sent;
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(ping_of(shard, row), out);
  if (out.ok()) send_datagram(shard, shard.members.endpoint(row.slot), out.written(), false);
}

void process_ended(ShardState& shard, Instant now, HeartbeatTarget& row) {
  row.quorum_running = false;  // cancels a running quorum probe
  row.decided_at = now;
  ++shard.counters.process_exits_detected;
  shard.report.trace(now, TraceKind::process_ended, {.name = shard.members.name(row.slot)},
                     shard.counters);
  declare_target_dead(shard, now, row, Duration::zero());
}

void heartbeat_due(ShardState& shard, Instant now, std::uint32_t index) {
  HeartbeatTarget& row = shard.heartbeats.at(index);
  if (!row.used || !row.time || row.quorum_running || !row_is_current(shard, row)) return;
  const MemberState state = shard.members.state(row.slot);
  if (state == MemberState::dead) return notify_dead_member(shard, now, row);
  if (!is_exposed(state)) return;
  if (row.last_ack == Instant{}) return ping_unverified(shard, now, row);
  const Steps steps = steps_of(row);
  if (row.decided_at != Instant{}) {
    // In a dry run, keep pinging until the member acks. Otherwise the member has refuted, and
    // normal heartbeats resume.
    if (row.time.dry_run) {
      send_heartbeat(shard, now, row);
      return schedule_heartbeat(shard, row, now + row.time.within / 4);
    }
    row.decided_at = {};
    row.sent = 0;
    resync_recovered_host(shard, now, row.slot);
  }
  // Restart the count after a local stall, because acks missed during it prove nothing.
  if (now - row.due > steps.length + wheel_step) row.sent = 0;
  const bool others = (shard.alone() ? shard.live_others : shard.view->live_others()) > 1;
  const bool weak = others && std::popcount(row.missed) >= lossy_missed_min;
  const bool implausible = !others && missed_before(row) >= pair_missed_min;
  const std::uint32_t alone = implausible ? pair_timeout_factor * steps.alone : steps.alone;
  if (steps.enough() && row.sent >= alone) {
    // If the direct path is known to be broken, the missed direct pings prove nothing. The quorum
    // probe alone must then span half the detection time.
    const Duration step =
        row.cut && !weak ? row.time.within / 2 / (steps.quorum_probe - 1) : steps.length;
    if (!may_start_quorum_probe(shard)) {
      row.sent = 0;
    } else if (start_quorum_probe(
                   shard, now,
                   {.accused = row.slot,
                    .reason = weak ? QuorumReason::lossy_link : QuorumReason::missed_heartbeats,
                    .step_length = step,
                    .steps = static_cast<std::uint8_t>(steps.quorum_probe)})) {
      row.quorum_running = true;
      row.weighed = weak;
      return;
    }
  }
  send_heartbeat(shard, now, row);
  schedule_heartbeat(shard, row, now + steps.length);
}

void apply_heartbeat_ack(ShardState& shard, Instant now, SequenceNumber sequence) {
  std::uint32_t age = 0;
  HeartbeatTarget* const row = shard.heartbeats.row_for_ack(sequence, age);
  if (row == nullptr || !row->time || !row_is_current(shard, *row)) {
    ++shard.counters.acks_unmatched;
    return;
  }
  ++shard.counters.acks_received;
  row->missed &= ~(1u << age);
  if (row->last_ack != Instant{}) row->last_ack = now;
  if (shard.members.state(row->slot) == MemberState::dead &&
      row->acks_while_dead < acks_while_dead_max) {
    // Wait briefly, because the refutation may follow the ack.
    if (++row->acks_while_dead == 1) schedule_heartbeat(shard, *row, now + row->time.within / 4);
  }
  if (row->quorum_running && row->weighed) return;
  if (row->sent == 0 || !is_exposed(shard.members.state(row->slot))) return;
  // Unacked pings are sent one step apart.
  const Duration apart = row->last_ack == Instant{} ? first_ack_interval : steps_of(*row).length;
  if (age < row->sent) update_round_trip(shard, now, *row, now - row->asked + age * apart);
  answered(shard, now, *row);
}

void heartbeat_on_result(ShardState& shard, Instant now, Slot slot, QuorumResult result,
                         const QuorumTally& tally) {
  HeartbeatTarget* const row = shard.heartbeats.find(slot);
  if (row == nullptr || !row->quorum_running) return;
  row->quorum_running = false;
  row->voters = static_cast<std::uint8_t>(tally.voters);
  row->there = static_cast<std::uint8_t>(tally.there);
  if (result == QuorumResult::gone)
    return declare(shard, now, *row);
  // The direct path is broken, or this node is isolated. The member has other observers, so back
  // off exponentially.
  if (row->failed_attempts < 4) ++row->failed_attempts;
  const int quorum_probes = row->failed_attempts;
  row->cut = result == QuorumResult::alive;
  const Duration within = row->time.within;
  row->sent = 0;
  if (result == QuorumResult::alive) {
    return schedule_heartbeat(
        shard, *row, now + (quorum_probes == 1 ? within / 4 : within * (1 << (quorum_probes - 2))));
  }
  schedule_heartbeat(shard, *row,
                     quorum_probes == 1 ? now : now + within * (1 << (quorum_probes - 1)));
}

void heartbeat_on_no_result(ShardState& shard, Instant now, Slot slot) {
  HeartbeatTarget* const row = shard.heartbeats.find(slot);
  if (row == nullptr || !row->quorum_running) return;
  row->quorum_running = false;
  row->sent = 0;
  schedule_heartbeat(shard, *row, now);
}

}  // namespace starling
