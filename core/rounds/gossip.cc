#include "core/rounds/gossip.h"

#include <algorithm>
#include <optional>

#include "core/node/broadcast.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

// How soon surplus rounds go on. A few turns in each tick spread them instead of sending bursts.
constexpr Duration surplus_interval = std::chrono::milliseconds(20);
// Rounds in a row that may find nothing to send: to members of one kind there may be nothing to
// say.
constexpr int rounds_in_vain_max = 8;

bool gets_gossip(const Node& node, Instant now, Slot slot) {
  if (node.is_self(slot)) return false;
  const MemberState state = node.members.state(slot);
  if (state == MemberState::left) return false;
  if (state != MemberState::dead) return true;
  return now - node.members.state_changed(slot) <= node.options.swim.gossip_to_the_dead_time;
}

// Members for which `wanted` holds: first of all those that did not get the last packets of `lane`,
// then those that got theirs longest ago. So an update reaches as many as it is sent to, and in a
// small cluster everybody. How many were found.
template <class Wanted>
std::size_t sample(Node& node, ShardId lane, std::span<Slot> chosen, const Wanted& wanted) {
  RecentTargets& recent = node.gossiping.recent[static_cast<std::size_t>(lane)];
  recent.keep(std::max<std::size_t>(serf_transmits(node), node.options.swim.gossip_nodes) - 1);
  std::size_t found = node.peers.sample(
      node.rng, chosen, [&](Slot slot) { return recent.contains(slot) || !wanted(slot); });
  for (std::size_t back = recent.size(); back > 0 && found < chosen.size(); --back) {
    const Slot slot = recent.at(back - 1);
    const bool there = node.members.occupied(slot) && node.members.listed(slot);
    if (there && wanted(slot)) chosen[found++] = slot;
  }
  for (const Slot slot : chosen.first(found)) recent.add(slot);
  return found;
}

// The other lanes must know how many members here gossip may go to. In a long list the dead are few
// enough not to matter, and too many to look at.
std::uint32_t count_dead_targets(const Node& node, Instant now) {
  constexpr std::uint32_t few = 64;
  if (node.alone() || node.peers.size() > few) return 0;
  std::uint32_t count = 0;
  for (const Slot slot : node.peers.all()) {
    count += node.members.state(slot) == MemberState::dead && gets_gossip(node, now, slot);
  }
  return count;
}

bool send_to_own_members(Node& node, Instant now, std::size_t packets) {
  std::array<Slot, RecentTargets::slots_max> chosen;
  const std::size_t count = sample(node, node.id, std::span(chosen).first(packets),
                                   [&](Slot slot) { return gets_gossip(node, now, slot); });
  // There may be nothing for one of our kind, and something for the next.
  bool sent = false;
  for (const Slot slot : std::span(chosen).first(count)) {
    const bool told = send_gossip(node, slot);
    sent |= told;
    if (!told && !anything_to_gossip(node)) break;
  }
  return sent;
}

// Of another lane only its owner knows the members: a packet for it says for which kind it is.
struct Group {
  ShardId lane;
  bool kin;
};

// Whose turn it is: each group gets as many packets as it has members, spread evenly. Of a small
// cluster, packets in a row reach everybody. Nobody: there are fewer members than `drawn` packets.
std::optional<Group> next_group(Node& node, std::size_t drawn) {
  std::array<std::int64_t, 2 * lanes_max> members{};
  std::int64_t total = 0;
  for (std::uint32_t i = 0; i < node.lanes; ++i) {
    const LaneView& lane = node.view->lane(ShardId{static_cast<std::uint8_t>(i)});
    const std::uint32_t targets = lane.gossip_targets.load(std::memory_order_relaxed);
    const std::uint32_t kin = std::min(targets, lane.live_kin.load(std::memory_order_relaxed));
    members[2 * i] = targets - kin;
    members[2 * i + 1] = kin;
    total += targets;
  }
  if (static_cast<std::int64_t>(drawn) >= total) return std::nullopt;
  std::array<std::int64_t, 2 * lanes_max>& due = node.gossiping.due;
  std::size_t next = due.size();
  for (std::size_t i = 0; i < 2 * node.lanes; ++i) {
    if (members[i] == 0) {
      due[i] = Gossiping::nobody_yet;
      continue;
    }
    // Not at every node at the same moment.
    if (due[i] == Gossiping::nobody_yet) {
      due[i] =
          static_cast<std::int64_t>(node.rng.below(static_cast<std::uint64_t>(total))) - total / 2;
    }
    // What is left of a time with other members must not decide for long who gets packets.
    due[i] = std::clamp(due[i], -total, total) + members[i];
    if (next == due.size() || due[i] > due[next]) next = i;
  }
  due[next] -= total;
  return Group{.lane = ShardId{static_cast<std::uint8_t>(next / 2)}, .kin = next % 2 != 0};
}

// What this lane has to say to members of other lanes goes there by mail.
bool send_through_lanes(Node& node, Instant now, std::size_t packets) {
  bool sent = false;
  for (std::size_t drawn = 0; drawn < packets; ++drawn) {
    const std::optional<Group> group = next_group(node, drawn);
    if (!group) break;
    if (group->lane == node.id) {
      sent |= send_to_own_members(node, now, 1);
      continue;
    }
    const Bytes body = gossip_body(node, group->kin);
    if (body.empty() && !anything_to_gossip(node)) break;
    if (body.empty()) continue;
    sent |= post(node, group->lane, mails::Gossip{.kin = group->kin, .body = body});
    node.gossiping.allowance.spend(body.size());
  }
  return sent;
}

// Whether more is queued than the packets of one tick hold together: then some of it is not sent in
// this tick at all, however often it still has to be.
bool backlogged(const Node& node) {
  std::size_t queued = 0;
  for (const Dissemination* queue :
       {&node.broadcasts, &node.intent_queue, &node.query_queue, &node.event_queue}) {
    queued += queue->bytes() + queue->size() * compound_part_overhead_bytes;
  }
  return queued > node.options.swim.gossip_nodes * node.options.swim.udp_buffer_bytes;
}

bool may_send_surplus(Node& node, Instant now) {
  // Urgent news that waits for the allowance has it first.
  if (node.overrun() || node.urgency.count > 0) return false;
  const std::size_t round_bytes =
      node.options.swim.gossip_nodes * node.options.swim.udp_buffer_bytes;
  const std::size_t round_packets = gossip_packets_max(node);
  return node.gossiping.allowance.allowance(now) >= round_bytes &&
         node.out.packets_left() >= node.out.packets_reserved() + round_packets;
}

}  // namespace

bool gossip_round(Node& node, Instant now) {
  const std::size_t packets =
      std::min<std::size_t>(node.options.swim.gossip_nodes, RecentTargets::slots_max);
  const std::uint64_t bytes_before = node.counters.bytes_out;
  const bool sent = node.alone() ? send_to_own_members(node, now, packets)
                                 : send_through_lanes(node, now, packets);
  node.gossiping.allowance.spend(node.counters.bytes_out - bytes_before);
  return sent;
}

bool may_send_more(Node& node, Instant now) {
  return node.gossiping.allowance.allowance(now) >= node.options.swim.udp_buffer_bytes;
}

void gossip_turn(Node& node, Instant now) {
  node.gossiping.dead_targets = count_dead_targets(node, now);
  gossip_round(node, now);
  gossip_surplus_turn(node, now);
}

void gossip_surplus_turn(Node& node, Instant now) {
  if (node.options.swim.gossip_bytes_per_second_max == 0) return;
  for (int in_vain = 0; in_vain < rounds_in_vain_max && backlogged(node);) {
    if (!may_send_surplus(node, now)) {
      node.wheel.arm(timer(FixedTimer::gossip_surplus), now + surplus_interval);
      return;
    }
    in_vain = gossip_round(node, now) ? 0 : in_vain + 1;
  }
}

void send_for_others(Node& node, Instant now, ShardId from, const mails::Gossip& mail) {
  std::array<Slot, 1> chosen;
  std::size_t found = sample(node, from, chosen, [&](Slot slot) {
    const bool kin = speaks_rumours(node.members.versions(slot));
    return kin == mail.kin && gets_gossip(node, now, slot);
  });
  // There was one when the packet was made.
  if (found == 0) {
    found = sample(node, from, chosen, [&](Slot slot) { return gets_gossip(node, now, slot); });
  }
  if (found > 0) send_gossip(node, chosen[0], mail.body);
}

}  // namespace starling
