#include "core/detector/urgent.h"

#include <algorithm>
#include <utility>

#include "core/gossip/gossip.h"
#include "core/state/broadcast.h"
#include "core/state/member_announce.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

constexpr Duration urgent_round_interval = std::chrono::milliseconds(20);

bool should_notify(const ShardState& shard, const HeartbeatTarget& successor) {
  return successor.used && successor.represents_address && is_current(shard.members, successor) &&
         is_exposed(shard.members.state(successor.slot));
}

// One datagram of the oldest urgent updates, in shard.packet_scratch. The count includes updates
// that were skipped because they are no longer queued.
struct PackedMessages {
  Bytes body;
  std::uint32_t updates = 0;
};
PackedMessages pack(ShardState& shard) {
  const Urgency& urgency = shard.urgency;
  CompoundBuilder builder(shard.packet_scratch);
  PackedMessages packed;
  // If some successors have already received this packet, pack the same updates for the remaining
  // successors.
  const std::uint32_t limit = urgency.next > 0 ? urgency.packed : urgency.count;
  for (const Subject subject : urgency.updates.first(limit)) {
    const Bytes queued = shard.broadcasts.about(subject);
    const std::size_t bytes = queued.size() + compound_part_overhead_bytes;
    if (builder.parts() == compound_parts_max) break;
    if (builder.parts() > 0 && builder.size() + bytes > packet_payload_bytes(shard)) break;
    if (!queued.empty()) builder.add(full_message(shard, queued));
    ++packed.updates;
  }
  if (builder.parts() > 0) packed.body = builder.finish();
  return packed;
}

// Sends the message to the successors from index `next` on. Returns false if the tx buffers ran
// out, or if the optional `slice` was interrupted.
bool notify_successors(DetectorState& detector, const detector_messages::Urgent& message,
                       std::uint32_t& next, Slice* slice = nullptr) {
  ShardState& shard = detector.shard;
  const std::uint64_t bytes_before = shard.counters.bytes_out;
  for (; (next = detector.heartbeats.next_representative(next)) < detector.heartbeats.end();
       ++next) {
    if (slice != nullptr && slice->interrupted()) break;
    const HeartbeatTarget& successor = detector.heartbeats.at(next);
    if ((message.lone && !successor.lone()) || !should_notify(shard, successor)) continue;
    if (successor.returned_at >= message.returned_before) continue;
    if (shard.out.packets_left() <= shard.out.packets_reserved()) break;
    send_datagram(shard, shard.members.endpoint(successor.slot), message.body,
                  shard.members.versions(successor.slot).protocol_max >= 5);
    ++shard.counters.urgent_packets;
    if (slice != nullptr) slice->charge(row_cost::send);
  }
  spend_on_gossip(shard, shard.counters.bytes_out - bytes_before);
  return next >= detector.heartbeats.end();
}

// Sends every urgent update to all successors. Returns false if some must wait for tx buffers,
// for the allowance or for the next poll.
bool send_urgent_updates(DetectorState& detector, Instant now, Slice& slice) {
  ShardState& shard = detector.shard;
  Urgency& urgency = shard.urgency;
  if (shard.options.swim.gossip_bytes_per_second_max == 0) urgency.count = urgency.next = 0;
  while (urgency.count > 0) {
    if (!may_send_more(shard, now) || slice.interrupted()) return false;
    const PackedMessages packed = pack(shard);
    urgency.packed = packed.updates;
    if (!packed.body.empty()) {
      if (urgency.next == 0 && !shard.alone())
        send_to_other_shards(detector, detector_messages::Urgent{.body = packed.body});
      if (!notify_successors(detector, {.body = packed.body}, urgency.next, &slice)) return false;
    }
    urgency.next = 0;
    std::ranges::copy(urgency.updates.first(urgency.count).subspan(packed.updates),
                      urgency.updates.begin());
    urgency.count -= packed.updates;
  }
  return true;
}

// Returns true if most successors and hosted members share their address with other members.
bool among_gateways(const DetectorState& detector) {
  const ShardState& shard = detector.shard;
  constexpr std::uint32_t members_per_address = 4, members_min = 32;
  return detector.heartbeats.living() + shard.hosted.size() >
         members_min + members_per_address * detector.heartbeats.addresses();
}

}  // namespace

void notify_lone_successors(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  constexpr std::uint64_t updates_per_packet = 12, packets_max = 4;
  if (!among_gateways(detector) || (shard.alone() && detector.heartbeats.lone() == 0)) return;
  const std::uint64_t queued = shard.broadcasts.queued() + shard.intent_queue.queued() +
                               shard.query_queue.queued() + shard.event_queue.queued();
  const std::uint64_t fresh = queued - std::exchange(shard.urgency.queued, queued);
  if (fresh == 0 || shard.is_overloaded() || shard.urgency.count > 0) return;
  if (shard.options.swim.gossip_bytes_per_second_max == 0) return;
  for (auto left = std::min(packets_max, 1 + fresh / updates_per_packet); left > 0; --left) {
    if (!may_send_more(shard, now) || shard.out.packets_left() <= gossip_packets_max(shard)) return;
    // Run a gossip round first. The packet below counts as a transmission of every update in it,
    // which could use up the retransmissions before the gateways receive a copy.
    gossip_round(detector.gossip, now);
    const detector_messages::Urgent message{.lone = true, .body = gossip_body(shard, false)};
    if (message.body.empty()) return;
    if (!shard.alone()) send_to_other_shards(detector, message);
    notify_successors_for(detector, message);
  }
}

void urgent_tick(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  Urgency& urgency = shard.urgency;
  if (!urgency.immediate && urgency.count == 0) return;
  if (shard.is_overloaded()) {
    urgency.immediate = false;
    urgency.count = urgency.next = 0;
    return;
  }
  const TimerId again = detector.timer(DetectorTimer::urgent);
  // Notify the successors first. In a small cluster, one gossip round can reach the retransmit
  // limit and remove the update from the queue.
  Slice slice(shard.walks);
  const bool finished = send_urgent_updates(detector, now, slice);
  const bool interrupted = !finished && slice.interrupted();
  if (!interrupted && std::exchange(urgency.immediate, false) && !shard.wheel.armed(again))
    urgent_due(detector, now);
  if (!finished)
    shard.resume_walk(detector.timer(DetectorTimer::urgent_more), slice,
                      now + std::chrono::milliseconds(1));
}

void urgent_due(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  Urgency& urgency = shard.urgency;
  if (urgency.rounds == 0 || !has_queued_gossip(shard)) return;
  --urgency.rounds;
  // These extra rounds are subject to the allowance, if one is configured.
  const SwimOptions& swim = shard.options.swim;
  const bool counted =
      swim.gossip_bytes_per_second_max > 0 && swim.gossip_interval > Duration::zero();
  if (!shard.is_overloaded() && (!counted || may_send_more(shard, now)))
    gossip_round(detector.gossip, now);
  shard.wheel.arm(detector.timer(DetectorTimer::urgent), now + urgent_round_interval);
}

void notify_successors_for(DetectorState& detector, const detector_messages::Urgent& message) {
  std::uint32_t next = 0;
  // Successors that are skipped for lack of tx buffers receive the update by gossip.
  notify_successors(detector, message, next);
}

}  // namespace starling
