#include "core/detector/verdicts.h"

#include <algorithm>

#include "core/detector/heartbeat.h"
#include "core/state/send.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

// Further copies of an overruled verdict are ignored for this long. Its repeats (deaths.h) come
// later, so they find a member that has failed between its ack and its refutation.
constexpr Duration overruled_lifetime = std::chrono::milliseconds(500);

bool would_fail(const MemberTable& members, Slot slot, Incarnation incarnation) {
  return members.listed(slot) && is_exposed(members.state(slot)) &&
         members.incarnation(slot) <= incarnation;
}

Duration hold_time(const ShardState& shard, Slot slot) {
  const DetectTime time = detect_time(shard, slot);
  const Duration swim_step = shard.options.swim.probe_timeout / quorum_rounds_min;
  return time.is_enforced() ? std::min(swim_step, time.within / (2 * steps_per_detect_time))
                            : swim_step;
}

// Returns false if the verdict is to be applied at once.
bool hold_verdict(DetectorState& detector, Instant now, const Dead& dead) {
  ShardState& shard = detector.shard;
  if (!dead.partial || dead.node == dead.from || !shard.options.swim.confirm_suspicions)
    return false;
  const NameHash member = hash_name(dead.node);
  const std::optional<Slot> slot = shard.members.find(member, dead.node);
  if (!slot || shard.is_self(*slot) || !would_fail(shard.members, *slot, dead.incarnation))
    return false;
  HeldVerdicts& verdicts = detector.verdicts;
  std::uint32_t index = 0;
  while (index < verdicts.count && verdicts.entries[index].member != member) ++index;
  if (index < verdicts.count && dead.incarnation <= verdicts.entries[index].incarnation)
    return true;
  if (index == verdicts.entries.size() || dead.from.size() > HeldVerdict::from_bytes_max) {
    ++shard.counters.verdicts_unchecked;
    return false;
  }
  if (!forward_dead(shard, now, *slot, dead)) return true;
  verdicts.count = std::max(verdicts.count, index + 1);
  HeldVerdict& held = verdicts.entries[index];
  held = {.member = member,
          .incarnation = dead.incarnation,
          .from_bytes = static_cast<std::uint8_t>(dead.from.size())};
  std::ranges::copy(dead.from, held.from.begin());
  // The timer sends the ping, because one datagram can bring more verdicts than tx buffers remain.
  shard.wheel.arm(detector.timer(DetectorTimer::verdicts), Instant{});
  return true;
}

// Returns false if the entry is no longer needed.
bool advance_verdict(DetectorState& detector, Instant now, HeldVerdict& held) {
  ShardState& shard = detector.shard;
  const std::optional<Slot> slot = shard.members.find(held.member);
  if (held.phase == HeldVerdict::Phase::overruled || !slot ||
      !would_fail(shard.members, *slot, held.incarnation))
    return false;
  Dead dead{.incarnation = held.incarnation,
            .node = shard.members.name(*slot),
            .from = {held.from.data(), held.from_bytes}};
  const Hosted* const representative = shard.hosted.representative();
  if (held.phase == HeldVerdict::Phase::retried || representative == nullptr) {
    dead.partial = true;
    apply_forwarded_death(detector.membership, now, dead);
    return false;
  }
  const bool first = held.phase == HeldVerdict::Phase::received;
  if (first) held.sequence = shard.next_sequence();
  held.phase = first ? HeldVerdict::Phase::pinged : HeldVerdict::Phase::retried;
  held.due = now + hold_time(shard, *slot) / 2;
  // The ack then carries the refutation.
  send_together(shard, shard.members.endpoint(*slot), dead,
                Ping{.sequence = held.sequence,
                     .node = dead.node,
                     .source = own_source(shard, *representative)});
  return true;
}

}  // namespace

void receive_verdict(DetectorState& detector, Instant now, const Dead& dead) {
  if (!hold_verdict(detector, now, dead)) apply_dead(detector.membership, now, dead, 0);
}

bool apply_verdict_ack(DetectorState& detector, Instant now, SequenceNumber sequence) {
  for (HeldVerdict& held : detector.verdicts.entries.first(detector.verdicts.count)) {
    if (held.phase == HeldVerdict::Phase::received || held.sequence != sequence) continue;
    held.phase = HeldVerdict::Phase::overruled;
    held.due = now + overruled_lifetime;
    return true;
  }
  return false;
}

void verdicts_due(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  HeldVerdicts& verdicts = detector.verdicts;
  Slice slice(shard.walks);
  Instant next = Instant::max();
  for (std::uint32_t index = verdicts.count; index-- > 0;) {
    HeldVerdict& held = verdicts.entries[index];
    const bool advances = held.due <= now && !shard.out.full() && slice.take(row_cost::send);
    if (advances && !advance_verdict(detector, now, held)) {
      held = verdicts.entries[--verdicts.count];
    } else {
      next = std::min(next, held.due);
    }
  }
  if (verdicts.count > 0)
    shard.resume_walk(detector.timer(DetectorTimer::verdicts), slice, std::max(now, next));
}

}  // namespace starling
