#include "core/rounds/urgent.h"

#include <algorithm>
#include <utility>

#include "core/node/broadcast.h"
#include "core/node/member_announce.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/rounds/gossip.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

constexpr Duration between_rounds = std::chrono::milliseconds(20);

bool hears(const ShardState& shard, const HeartbeatTarget& follower) {
  return follower.used && follower.speaks && shard.members.occupied(follower.slot) &&
         shard.members.hash(follower.slot) == follower.hash &&
         is_exposed(shard.members.state(follower.slot));
}

// One datagram of the oldest urgent updates, in shard.packet_scratch. The count includes updates
// that were skipped because they are no longer queued.
struct Packed {
  Bytes body;
  std::uint32_t news = 0;
};
Packed pack(ShardState& shard) {
  const Urgency& urgency = shard.urgency;
  CompoundBuilder builder(shard.packet_scratch);
  Packed packed;
  // If some successors have already received this packet, pack the same updates for the rest.
  const std::uint32_t most = urgency.next > 0 ? urgency.packed : urgency.count;
  for (const Subject subject : urgency.news.first(most)) {
    const Bytes queued = shard.broadcasts.about(subject);
    const std::size_t bytes = queued.size() + compound_part_overhead_bytes;
    if (builder.parts() == compound_parts_max) break;
    if (builder.parts() > 0 && builder.size() + bytes > tx_buffer_size(shard)) break;
    if (!queued.empty()) builder.add(in_full(shard, queued));
    ++packed.news;
  }
  if (builder.parts() > 0) packed.body = builder.finish();
  return packed;
}

// Sends `body` to the successors from index `next` on. Returns false if the tx buffers ran out.
bool notify_successors(ShardState& shard, Bytes body, std::uint32_t& next, bool lone = false) {
  const std::uint64_t bytes_before = shard.counters.bytes_out;
  for (; (next = shard.heartbeats.next_speaker(next)) < shard.heartbeats.end(); ++next) {
    const HeartbeatTarget& follower = shard.heartbeats.at(next);
    if ((lone && !follower.lone()) || !hears(shard, follower)) continue;
    if (shard.out.packets_left() <= shard.out.packets_reserved()) break;
    send_datagram(shard, shard.members.endpoint(follower.slot), body,
                  shard.members.versions(follower.slot).protocol_max >= 5);
    ++shard.counters.urgent_packets;
  }
  spend_on_gossip(shard, shard.counters.bytes_out - bytes_before);
  return next >= shard.heartbeats.end();
}

// Sends every urgent update to all successors. Returns false if some must wait for tx buffers or
// for the allowance.
bool tell_news(ShardState& shard, Instant now) {
  Urgency& urgency = shard.urgency;
  if (shard.options.swim.gossip_bytes_per_second_max == 0) urgency.count = urgency.next = 0;
  while (urgency.count > 0) {
    if (!may_send_more(shard, now)) return false;
    const Packed packed = pack(shard);
    urgency.packed = packed.news;
    if (!packed.body.empty()) {
      if (urgency.next == 0 && !shard.alone())
        post_all(shard, shard_messages::Urgent{.body = packed.body});
      if (!notify_successors(shard, packed.body, urgency.next)) return false;
    }
    urgency.next = 0;
    std::ranges::copy(urgency.news.first(urgency.count).subspan(packed.news), urgency.news.begin());
    urgency.count -= packed.news;
  }
  return true;
}

// Returns true if most successors and hosted members share their address with other members.
bool among_gateways(const ShardState& shard) {
  constexpr std::uint32_t members_an_address = 4, members_least = 32;
  return shard.heartbeats.living() + shard.hosted.size() >
         members_least + members_an_address * shard.heartbeats.addresses();
}

}  // namespace

void notify_lone_successors(ShardState& shard, Instant now) {
  constexpr std::uint64_t statements_a_packet = 12, packets_max = 4;
  if (!among_gateways(shard) || (shard.alone() && shard.heartbeats.lone() == 0)) return;
  const std::uint64_t queued = shard.broadcasts.queued() + shard.intent_queue.queued() +
                               shard.query_queue.queued() + shard.event_queue.queued();
  const std::uint64_t fresh = queued - std::exchange(shard.urgency.queued, queued);
  if (fresh == 0 || shard.is_overloaded() || shard.urgency.count > 0) return;
  if (shard.options.swim.gossip_bytes_per_second_max == 0) return;
  for (auto left = std::min(packets_max, 1 + fresh / statements_a_packet); left > 0; --left) {
    if (!may_send_more(shard, now) || shard.out.packets_left() <= gossip_packets_max(shard)) return;
    // Run a gossip round first. The packet below counts as a transmission of every update in it,
    // which could use up the retransmissions before the gateways receive a copy.
    gossip_round(shard, now);
    const shard_messages::Urgent mail{.lone = true, .body = gossip_body(shard, false)};
    if (mail.body.empty()) return;
    if (!shard.alone()) post_all(shard, mail);
    notify_successors_for(shard, mail);
  }
}

void urgent_tick(ShardState& shard, Instant now) {
  Urgency& urgency = shard.urgency;
  if (!urgency.at_once && urgency.count == 0) return;
  if (shard.is_overloaded()) {
    urgency.at_once = false;
    urgency.count = urgency.next = 0;
    return;
  }
  const TimerId again = timer(FixedTimer::urgent);
  // Notify the successors first. In a small cluster, one gossip round can reach the retransmit
  // limit and remove the update from the queue.
  const bool told = tell_news(shard, now);
  if (std::exchange(urgency.at_once, false) && !shard.wheel.armed(again)) urgent_due(shard, now);
  if (!told) shard.wheel.arm(timer(FixedTimer::urgent_more), now + std::chrono::milliseconds(1));
}

void urgent_due(ShardState& shard, Instant now) {
  Urgency& urgency = shard.urgency;
  if (urgency.rounds == 0 || !anything_to_gossip(shard)) return;
  --urgency.rounds;
  // These extra rounds are subject to the allowance, if one is configured.
  const SwimOptions& swim = shard.options.swim;
  const bool counted =
      swim.gossip_bytes_per_second_max > 0 && swim.gossip_interval > Duration::zero();
  if (!shard.is_overloaded() && (!counted || may_send_more(shard, now))) gossip_round(shard, now);
  shard.wheel.arm(timer(FixedTimer::urgent), now + between_rounds);
}

void notify_successors_for(ShardState& shard, const shard_messages::Urgent& mail) {
  std::uint32_t next = 0;
  // Successors that are skipped for lack of tx buffers receive the update by gossip.
  notify_successors(shard, mail.body, next, mail.lone);
}

}  // namespace starling
