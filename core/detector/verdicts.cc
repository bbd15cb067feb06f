#include "core/detector/verdicts.h"

#include <algorithm>

#include "core/detector/heartbeat.h"
#include "core/state/send.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

// Further copies of an overruled verdict are ignored for this long, unless the member refutes it.
constexpr Duration overruled_lifetime = std::chrono::seconds(2);

std::span<HeldVerdict> held_verdicts(DetectorState& detector) {
  return detector.verdicts.entries.first(detector.verdicts.count);
}

bool would_fail(const MemberTable& members, Slot slot, Incarnation incarnation) {
  return members.listed(slot) && is_exposed(members.state(slot)) &&
         members.incarnation(slot) <= incarnation;
}

Duration hold_time(const ShardState& shard, Slot slot) {
  const DetectTime time = detect_time(shard, slot);
  const Duration swim_step = shard.options.swim.probe_timeout / quorum_rounds_min;
  return time.is_enforced() ? std::min(swim_step, time.within / steps_per_detect_time) : swim_step;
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
  const auto is_copy = [&](const HeldVerdict& held) {
    return held.member == member && held.incarnation == dead.incarnation;
  };
  if (std::ranges::any_of(held_verdicts(detector), is_copy)) return true;
  HeldVerdicts& verdicts = detector.verdicts;
  if (verdicts.count == verdicts.entries.size() || dead.from.size() > HeldVerdict::from_bytes_max) {
    ++shard.counters.verdicts_unchecked;
    return false;
  }
  if (!forward_dead(shard, now, *slot, dead)) return true;
  HeldVerdict& held = verdicts.entries[verdicts.count++];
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
  const Dead dead{.incarnation = held.incarnation,
                  .node = shard.members.name(*slot),
                  .from = {held.from.data(), held.from_bytes}};
  if (held.phase == HeldVerdict::Phase::pinged) {
    apply_forwarded_death(detector.membership, now, dead);
    return false;
  }
  held.phase = HeldVerdict::Phase::pinged;
  held.sequence = shard.next_sequence();
  held.due = now + hold_time(shard, *slot);
  // The ack then carries the refutation.
  send_together(shard, shard.members.endpoint(*slot), dead,
                Ping{.sequence = held.sequence, .node = dead.node, .source = {}});
  return true;
}

}  // namespace

void receive_verdict(DetectorState& detector, Instant now, const Dead& dead) {
  if (!hold_verdict(detector, now, dead)) apply_dead(detector.membership, now, dead, 0);
}

bool apply_verdict_ack(DetectorState& detector, Instant now, SequenceNumber sequence) {
  for (HeldVerdict& held : held_verdicts(detector)) {
    if (held.phase != HeldVerdict::Phase::pinged || held.sequence != sequence) continue;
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
