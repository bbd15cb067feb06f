#include "core/members/suspect.h"

#include "core/members/alive.h"
#include "core/members/dead.h"
#include "core/node/broadcast.h"
#include "core/node/keep_up.h"
#include "core/node/row_digest.h"
#include "core/node/send.h"
#include "core/node/urgent.h"
#include "core/swim/rules.h"
#include "core/swim/scaling.h"

namespace starling {

namespace {

SuspicionTiming timing_of(const Node& node) {
  const SwimOptions& swim = node.options.swim;
  const Duration least = suspicion_timeout(swim.suspicion_mult, node.nodes(), swim.probe_interval);
  return {.min = least,
          .max = least * static_cast<std::int64_t>(swim.suspicion_max_timeout_mult),
          .confirmations_needed = suspicion_confirmations(swim.suspicion_mult, node.nodes())};
}

// The jury is called so early that its finding comes when the suspicion ends.
void arm_end(Node& node, Slot slot, Instant ends) {
  node.wheel.arm(node.suspicion_timer(slot), ends - jury_length(node));
}

void confirm(Node& node, Instant now, Slot slot, const Suspect& suspect) {
  const std::optional<Instant> due = node.suspicions.confirm(slot, now, hash_name(suspect.from));
  if (!due) return;
  arm_end(node, slot, *due);
  if (news_drain(node)) broadcast(node, subject_of(slot), suspect);
  node.report.trace(
      now, TraceKind::suspect_confirmed,
      {.name = suspect.node, .from = suspect.from, .number = node.suspicions.confirmations(slot)},
      node.counters);
}

void start(Node& node, Instant now, Slot slot, const Suspect& suspect) {
  const RowDigest digest(node, slot);
  broadcast(node, subject_of(slot), suspect);
  node.members.incarnation(slot) = suspect.incarnation;
  node.members.state(slot) = MemberState::suspect;
  node.members.set_state_changed(slot, now);
  start_suspicion(node, now, slot, hash_name(suspect.from));
  ++node.counters.suspicions_started;
  node.report.trace(
      now, TraceKind::suspect_started,
      {.name = suspect.node, .from = suspect.from, .number = to_number(suspect.incarnation)},
      node.counters);
}

// Whoever suspects a member that has failed has missed the news, however often it was sent, and
// would wait for the whole suspicion. One small datagram for another, and seldom.
void tell_late_one(Node& node, Instant now, Slot slot, const Suspect& suspect) {
  constexpr Duration between = std::chrono::milliseconds(10);
  if (node.members.state(slot) != MemberState::dead || !detect_time(node, slot)) return;
  if (suspect.incarnation != node.members.incarnation(slot)) return;
  if (!death_is_confirmed(node, slot)) return;
  const std::optional<Slot> accuser = node.members.find(hash_name(suspect.from), suspect.from);
  if (!accuser || node.is_self(*accuser) || !is_exposed(node.members.state(*accuser))) return;
  if (now - node.urgency.told_late_one < between || node.out.packets_left() == 0) return;
  node.urgency.told_late_one = now;
  std::array<std::byte, 2048> room;
  Writer out(room);
  encode(
      Dead{.incarnation = suspect.incarnation, .node = suspect.node, .from = node.speaker_name()},
      out);
  if (out.ok()) send_datagram(node, node.members.endpoint(*accuser), out.written(), false);
}

// Neither those whom we watch answer, nor the juries about them: no datagram reaches us.
bool is_deaf(const Node& node) {
  bool asked = false;
  for (std::uint32_t place = 0; place < node.watched.end(); ++place) {
    const Watched& row = node.watched.at(place);
    if (!row.used || !row.time || !node.members.occupied(row.slot)) continue;
    if (!is_exposed(node.members.state(row.slot))) continue;
    if (row.in_vain == 0 || row.cut) return false;
    asked = true;
  }
  return asked;
}

// Whether we leave an accusation of ourselves standing: rounds/comeback.h. One that bears our own
// name is from a push/pull. A stream may reach a deaf member, which would come back and fail again.
bool stays_away(Node& node, Slot self, const Suspect& suspect) {
  if (to_number(node.hosted.of(self)->id) != 0) return false;
  return node.comeback.waits ||
         (suspect.from == node.speaker_name() && detect_time(node, self).binds() && is_deaf(node));
}

}  // namespace

void apply_suspect(Node& node, Instant now, const Suspect& suspect) {
  if (suspect.from.size() > node.options.capacity.name_bytes_max) return;
  const std::optional<Slot> slot = node.members.find(hash_name(suspect.node), suspect.node);
  if (!slot || !node.members.listed(*slot)) return;
  const Known known{.exists = true,
                    .state = node.members.state(*slot),
                    .incarnation = node.members.incarnation(*slot),
                    .is_self = node.is_self(*slot),
                    .suspicion_running = node.suspicions.running(*slot)};
  switch (judge_suspect(known, suspect.incarnation)) {
    case Verdict::ignore:
      return tell_late_one(node, now, *slot, suspect);
    case Verdict::confirm:
      return confirm(node, now, *slot, suspect);
    case Verdict::refute:
      if (stays_away(node, *slot, suspect)) return;
      refute(node, now, *node.hosted.of(*slot), suspect.incarnation);
      // So a watcher says that it still holds us for dead, see rounds/watch.cc.
      if (suspect.incarnation > known.incarnation && detect_time(node, *slot)) {
        make_urgent(node, now, refutation_subject(node, *node.hosted.of(*slot)));
      }
      return;
    case Verdict::accept:
      if (keeps_up(node, now) && news_drain(node)) return start(node, now, *slot, suspect);
      ++node.counters.suspicions_ignored;
      return;
  }
}

void start_suspicion(Node& node, Instant now, Slot slot, NameHash accuser) {
  arm_end(node, slot, node.suspicions.start(slot, now, timing_of(node), accuser));
}

Duration jury_length(const Node& node) {
  return Juries::steps * Juries::step(node.options.swim.probe_timeout);
}

}  // namespace starling
