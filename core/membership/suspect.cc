// Handles suspect messages and suspicion timeouts (SWIM: Das, Gupta, Motivala 2002; Lifeguard:
// Dadgar, Phillips, Currey 2018). See protocol/memberlist sections 10.3 and 13.
#include "core/membership/alive.h"
#include "core/membership/incarnation.h"
#include "core/membership/state.h"
#include "core/state/broadcast.h"
#include "core/state/overload.h"
#include "core/state/row_digest.h"
#include "core/state/urgent_queue.h"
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

void confirm(ShardState& shard, Instant now, Slot slot, const Suspect& suspect) {
  const std::optional<Instant> due = shard.suspicions.confirm(slot, now, hash_name(suspect.from));
  if (!due) return;
  shard.listener->on_suspicion_deadline(now, slot, *due);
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

}  // namespace

void apply_suspect(ShardState& shard, Instant now, const Suspect& suspect) {
  if (suspect.from.size() > shard.options.capacity.name_bytes_max) return;
  const std::optional<Slot> slot = shard.members.find(hash_name(suspect.node), suspect.node);
  if (!slot || !shard.members.listed(*slot)) return;
  if (suspect.incarnation > shard.members.incarnation(*slot) &&
      !admit_incarnation(shard, now, suspect.node, suspect.incarnation))
    return;
  const Known known{.exists = true,
                    .state = shard.members.state(*slot),
                    .incarnation = shard.members.incarnation(*slot),
                    .is_self = shard.is_self(*slot),
                    .suspicion_running = shard.suspicions.running(*slot)};
  switch (judge_suspect(known, suspect.incarnation)) {
    case Verdict::ignore:
      return;
    case Verdict::confirm:
      if (suspect.incarnation == known.incarnation || !shard.options.swim.confirm_suspicions)
        return confirm(shard, now, *slot, suspect);
      // The member has refuted the running suspicion, and this node missed the refutation.
      // memberlist counts the message as a confirmation, which can fail a healthy member.
      end_suspicion(shard, now, *slot);
      return start(shard, now, *slot, suspect);
    case Verdict::refute:
      refute(shard, now, *shard.hosted.of(*slot), suspect.incarnation);
      // An observer that still considers this member dead accuses it with a higher incarnation than
      // its own (see detector/heartbeat.cc). The refutation then reverses a death, so it is urgent.
      if (suspect.incarnation > known.incarnation) {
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
  shard.listener->on_suspicion_deadline(
      now, slot, shard.suspicions.start(slot, now, timing_of(shard), accuser));
}

void end_suspicion(ShardState& shard, Instant now, Slot slot) {
  if (!shard.suspicions.running(slot)) return;
  shard.listener->on_suspicion_end(now, slot);
  shard.suspicions.forget(slot);
}

}  // namespace starling
