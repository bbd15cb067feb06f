#include "core/members/suspect.h"

#include "core/members/alive.h"
#include "core/members/dead.h"
#include "core/node/broadcast.h"
#include "core/node/overload.h"
#include "core/node/row_digest.h"
#include "core/node/send.h"
#include "core/node/urgent_queue.h"
#include "core/swim/rules.h"
#include "core/swim/scaling.h"

namespace starling {

namespace {

SuspicionTiming timing_of(const ShardState& shard) {
  const SwimOptions& swim = shard.options.swim;
  const Duration min_timeout =
      suspicion_timeout(swim.suspicion_mult, shard.nodes(), swim.probe_interval);
  return {.min = min_timeout,
          .max = min_timeout * static_cast<std::int64_t>(swim.suspicion_max_timeout_mult),
          .confirmations_needed = suspicion_confirmations(swim.suspicion_mult, shard.nodes())};
}

// Arms the suspicion timer one quorum probe duration before `ends`, so that the quorum probe
// finishes when the suspicion expires.
void arm_end(ShardState& shard, Slot slot, Instant ends) {
  shard.wheel.arm(shard.suspicion_timer(slot), ends - quorum_probe_duration(shard));
}

void confirm(ShardState& shard, Instant now, Slot slot, const Suspect& suspect) {
  const std::optional<Instant> due = shard.suspicions.confirm(slot, now, hash_name(suspect.from));
  if (!due) return;
  arm_end(shard, slot, *due);
  if (gossip_queue_drains(shard)) broadcast(shard, subject_of(slot), suspect);
  shard.report.trace(
      now, TraceKind::suspect_confirmed,
      {.name = suspect.node, .from = suspect.from, .number = shard.suspicions.confirmations(slot)},
      shard.counters);
}

void start(ShardState& shard, Instant now, Slot slot, const Suspect& suspect) {
  const RowDigest digest(shard, slot);
  broadcast(shard, subject_of(slot), suspect);
  shard.members.incarnation(slot) = suspect.incarnation;
  shard.members.state(slot) = MemberState::suspect;
  shard.members.set_state_changed(slot, now);
  start_suspicion(shard, now, slot, hash_name(suspect.from));
  ++shard.counters.suspicions_started;
  shard.report.trace(
      now, TraceKind::suspect_started,
      {.name = suspect.node, .from = suspect.from, .number = to_number(suspect.incarnation)},
      shard.counters);
}

// Replies to a suspect message about a dead member with the dead message, if that member has a
// detection time. The accuser has missed the death and would otherwise wait out the whole
// suspicion. The reply is about as small as the request and is rate limited.
void reply_with_death(ShardState& shard, Instant now, Slot slot, const Suspect& suspect) {
  constexpr Duration min_interval = std::chrono::milliseconds(10);
  if (shard.members.state(slot) != MemberState::dead || !detect_time(shard, slot)) return;
  if (suspect.incarnation != shard.members.incarnation(slot)) return;
  if (!death_is_confirmed(shard, slot)) return;
  const std::optional<Slot> accuser = shard.members.find(hash_name(suspect.from), suspect.from);
  if (!accuser || shard.is_self(*accuser) || !is_exposed(shard.members.state(*accuser))) return;
  if (now - shard.urgency.last_dead_reply < min_interval || shard.out.packets_left() == 0) return;
  shard.urgency.last_dead_reply = now;
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(Dead{.incarnation = suspect.incarnation,
              .node = suspect.node,
              .from = shard.representative_name()},
         out);
  if (out.ok()) send_datagram(shard, shard.members.endpoint(*accuser), out.written(), false);
}

// Whether all heartbeats and the resulting quorum probes have gone unanswered, which means that no
// datagram reaches this node.
bool receives_no_datagrams(const ShardState& shard) {
  bool asked = false;
  for (std::uint32_t index = 0; index < shard.heartbeats.end(); ++index) {
    const HeartbeatTarget& row = shard.heartbeats.at(index);
    if (!row.used || !row.time || !shard.members.occupied(row.slot)) continue;
    if (!is_exposed(shard.members.state(row.slot))) continue;
    if (row.failed_attempts == 0 || row.cut) return false;
    asked = true;
  }
  return asked;
}

// Whether the node's own member delays refuting a suspicion, because refuting would make it flap.
// It does so during flap damping (rounds/flap_damping.h). It also does so if it has an enforced
// detection time, receives no datagrams, and learned of the suspicion over TCP by push/pull. The
// merge of a push/pull creates suspect messages with this node's own name as the sender.
bool withholds_refutation(ShardState& shard, Slot self, const Suspect& suspect) {
  if (to_number(shard.hosted.of(self)->id) != 0) return false;
  return shard.flap_damping.deferred ||
         (suspect.from == shard.representative_name() && detect_time(shard, self).is_enforced() &&
          receives_no_datagrams(shard));
}

}  // namespace

void apply_suspect(ShardState& shard, Instant now, const Suspect& suspect) {
  if (suspect.from.size() > shard.options.capacity.name_bytes_max) return;
  const std::optional<Slot> slot = shard.members.find(hash_name(suspect.node), suspect.node);
  if (!slot || !shard.members.listed(*slot)) return;
  const Known known{.exists = true,
                    .state = shard.members.state(*slot),
                    .incarnation = shard.members.incarnation(*slot),
                    .is_self = shard.is_self(*slot),
                    .suspicion_running = shard.suspicions.running(*slot)};
  switch (judge_suspect(known, suspect.incarnation)) {
    case Verdict::ignore:
      return reply_with_death(shard, now, *slot, suspect);
    case Verdict::confirm:
      return confirm(shard, now, *slot, suspect);
    case Verdict::refute:
      if (withholds_refutation(shard, *slot, suspect)) return;
      refute(shard, now, *shard.hosted.of(*slot), suspect.incarnation);
      // An observer that still considers this member dead accuses it with a higher incarnation than
      // its own (see rounds/heartbeat.cc). The refutation then reverses a death, so it is urgent.
      if (suspect.incarnation > known.incarnation && detect_time(shard, *slot)) {
        make_urgent(shard, now, refutation_subject(shard, *shard.hosted.of(*slot)));
      }
      return;
    case Verdict::accept:
      if (is_keeping_up(shard, now) && gossip_queue_drains(shard))
        return start(shard, now, *slot, suspect);
      ++shard.counters.suspicions_ignored;
      return;
  }
}

void start_suspicion(ShardState& shard, Instant now, Slot slot, NameHash accuser) {
  arm_end(shard, slot, shard.suspicions.start(slot, now, timing_of(shard), accuser));
}

Duration quorum_probe_duration(const ShardState& shard) {
  return QuorumProbes::steps * QuorumProbes::step(shard.options.swim.probe_timeout);
}

}  // namespace starling
