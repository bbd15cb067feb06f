#include "core/detector/deaths.h"

#include <algorithm>

#include "core/detector/heartbeat.h"
#include "core/detector/urgent.h"
#include "core/gossip/gossip.h"
#include "core/state/route.h"
#include "core/state/send.h"

namespace starling {

namespace {

constexpr std::array<Duration, 3> repeat_delays{
    std::chrono::seconds(1), std::chrono::milliseconds(1800), std::chrono::seconds(8)};
// Repeats that are due within this time share their packets.
constexpr Duration repeat_window = std::chrono::milliseconds(200);
// A node that was paused must not send an older verdict.
constexpr Duration verdict_lifetime = std::chrono::seconds(2);
constexpr Duration unconfirmed_report_interval = std::chrono::seconds(1);

Deaths::Death& death_at(Deaths& deaths, std::uint64_t number) {
  return deaths.recent[number % deaths.recent.size()];
}

Instant repeat_due(Deaths& deaths, std::size_t repeat) {
  if (deaths.repeated[repeat] == deaths.recorded) return Instant::max();
  return death_at(deaths, deaths.repeated[repeat]).at + repeat_delays[repeat];
}

void arm_repeats(DetectorState& detector, Instant earliest) {
  const Instant due = std::min({repeat_due(detector.deaths, 0), repeat_due(detector.deaths, 1),
                                repeat_due(detector.deaths, 2)});
  if (due == Instant::max()) return;
  detector.shard.wheel.arm(detector.timer(DetectorTimer::death_repeats), std::max(due, earliest));
}

// Writes the message that repeats `death`. Writes nothing if the member is no longer dead.
void write_repeat(DetectorState& detector, Instant now, const Deaths::Death& death, Writer& out) {
  ShardState& shard = detector.shard;
  const MemberTable& members = shard.members;
  if (!members.occupied(death.slot) || members.hash(death.slot) != death.member ||
      members.state(death.slot) != MemberState::dead ||
      members.incarnation(death.slot) != death.incarnation) {
    return;
  }
  const std::string_view name = members.name(death.slot), from = shard.representative_name();
  // A dead message from the member itself would mean that it has left.
  if (from == name) return;
  // A member without a detection time was suspect first, so a peer that missed its death decides
  // soon.
  if (!detector.deaths.unconfirmed[index_of(death.slot)] && now - death.at < verdict_lifetime &&
      detect_time(shard, death.slot).is_enforced()) {
    return encode(
        Dead{.incarnation = death.incarnation, .node = name, .from = from, .partial = true}, out);
  }
  encode(Suspect{.incarnation = death.incarnation, .node = name, .from = from}, out);
}

// Returns a datagram body, in shard.packet_scratch, with as many due repeats as fit.
Bytes pack_repeats(DetectorState& detector, Instant now) {
  Deaths& deaths = detector.deaths;
  CompoundBuilder builder(detector.shard.packet_scratch);
  for (std::size_t repeat = 0; repeat < repeat_delays.size(); ++repeat) {
    for (; repeat_due(deaths, repeat) <= now + repeat_window; ++deaths.repeated[repeat]) {
      std::array<std::byte, 4096> buffer;
      Writer out(buffer);
      write_repeat(detector, now, death_at(deaths, deaths.repeated[repeat]), out);
      const std::size_t bytes = out.written().size() + compound_part_overhead_bytes;
      if (out.written().empty() || bytes > packet_payload_bytes(detector.shard)) continue;
      if (builder.parts() == compound_parts_max ||
          builder.size() + bytes > packet_payload_bytes(detector.shard)) {
        if (builder.parts() > 0) return builder.finish();
        continue;
      }
      builder.add(out.written());
    }
  }
  return builder.parts() > 0 ? builder.finish() : Bytes{};
}

}  // namespace

void record_death(DetectorState& detector, Instant now, Slot slot, bool confirmed) {
  ShardState& shard = detector.shard;
  Deaths& deaths = detector.deaths;
  // Checks first, so that a node without unconfirmed deaths never writes to the column.
  bool& unconfirmed = deaths.unconfirmed[index_of(slot)];
  if (unconfirmed == confirmed) unconfirmed = !confirmed;
  shard.counters.deaths_unconfirmed += !confirmed;
  if (!confirmed && now - deaths.unconfirmed_reported >= unconfirmed_report_interval &&
      send_to_shard(detector, now, shard_zero, detector_messages::UnconfirmedDeath{now})) {
    deaths.unconfirmed_reported = now;
  }
  const SwimOptions& swim = shard.options.swim;
  if (!swim.confirm_suspicions || swim.gossip_bytes_per_second_max == 0) return;
  if (deaths.recorded - deaths.repeated.back() == deaths.recent.size()) {
    ++shard.counters.death_repeats_dropped;
    return;
  }
  death_at(deaths, deaths.recorded++) = {slot, shard.members.incarnation(slot),
                                         shard.members.hash(slot), now};
  arm_repeats(detector, now);
}

bool had_unconfirmed_death(const DetectorState& detector, Instant now) {
  const Instant last = detector.deaths.unconfirmed_reported;
  return last != Instant{} && now - last < detector.shard.options.swim.gossip_to_the_dead_time;
}

void repeat_deaths(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  if (shard.is_overloaded() || !may_send_more(shard, now))
    return arm_repeats(detector, now + repeat_window);
  // One packet per poll, so that the tx buffers suffice for all successors.
  if (shard.out.packets_left() <= 2 * shard.out.packets_reserved() && shard.out.filled() > 0)
    return arm_repeats(detector, now);
  // A successor that has just returned may be on the same side of a partition as the dead member.
  const detector_messages::Urgent message{.returned_before = now - verdict_lifetime,
                                          .body = pack_repeats(detector, now)};
  if (!message.body.empty()) {
    send_to_other_shards(detector, message);
    notify_successors_for(detector, message);
  }
  arm_repeats(detector, now);
}

}  // namespace starling
