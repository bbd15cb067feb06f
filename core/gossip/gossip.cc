#include "core/gossip/gossip.h"

#include <algorithm>
#include <optional>

#include "core/gossip/state.h"
#include "core/state/broadcast.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

// The delay before surplus rounds resume. It spreads them over the gossip interval, avoiding
// bursts.
constexpr Duration surplus_interval = std::chrono::milliseconds(20);
// The maximum number of consecutive empty rounds. A round can be empty despite a backlog, because
// some updates are only for Serf peers or only for starling peers.
constexpr int failed_rounds_max = 8;
constexpr std::uint32_t large_table_members = 16'384;

bool gets_gossip(const ShardState& shard, Instant now, Slot slot) {
  if (shard.is_self(slot)) return false;
  const MemberState state = shard.members.state(slot);
  if (state == MemberState::left) return false;
  if (state != MemberState::dead) return true;
  return now - shard.members.state_changed(slot) <= shard.options.swim.gossip_to_the_dead_time;
}

// Picks members that satisfy `eligible` and returns their number. Prefers members that have not
// recently received gossip that originated on shard `shard_id`, then those that received it longest
// ago. Each transmission of an update thus reaches a different member, so in a small cluster it
// reaches all of them.
template <class Eligible>
std::size_t sample_members(GossipState& gossip, ShardId shard_id, std::span<Slot> chosen,
                           const Eligible& eligible) {
  ShardState& shard = gossip.shard;
  RecentTargets& recent = gossip.recent[static_cast<std::size_t>(shard_id)];
  recent.keep(std::max<std::size_t>(serf_transmits(shard), shard.options.swim.gossip_nodes) - 1);
  std::size_t found = 0;
  // Among a gateway's own members, a sample takes milliseconds and rarely finds another peer.
  if (gossip.sample_exhausted_at != shard.overload.poll_start || recent.size() == 0) {
    found = shard.peers.sample(shard.rng, chosen,
                               [&](Slot slot) { return !eligible(slot) || recent.contains(slot); });
    if (found < chosen.size() && shard.peers.size() > PeerList::sample_attempts_max)
      gossip.sample_exhausted_at = shard.overload.poll_start;
  }
  for (std::size_t back = recent.size(); back > 0 && found < chosen.size(); --back) {
    const Slot slot = recent.at(back - 1);
    const bool listed = shard.members.occupied(slot) && shard.members.listed(slot);
    if (listed && eligible(slot)) chosen[found++] = slot;
  }
  for (const Slot slot : chosen.first(found)) recent.add(slot);
  return found;
}

// Like sample_members(), which beside a large gateway would pick only its members. The nodes then
// take turns, from a random start. One turn goes to any member, because dead members need gossip
// too, as does a gateway whose first member has left.
template <class Eligible>
std::size_t sample(GossipState& gossip, ShardId shard_id, std::span<Slot> chosen,
                   const Eligible& eligible, bool starling_peers = false) {
  constexpr std::uint32_t turns_max = 64;  // each scans the bitmap
  ShardState& shard = gossip.shard;
  if (!shard.is_mostly_hosted()) return sample_members(gossip, shard_id, chosen, eligible);
  std::uint64_t& turn = gossip.turns[2 * static_cast<std::size_t>(shard_id) + starling_peers];
  if (turn == 0) turn = shard.rng.next();
  std::size_t found = 0;
  for (std::uint32_t i = 0; i <= std::min(shard.live_nodes, turns_max) && found < chosen.size();
       ++i) {
    const auto rank = static_cast<std::uint32_t>(turn++ % (shard.live_nodes + 1));
    if (rank == shard.live_nodes) {
      found += sample_members(gossip, shard_id, chosen.subspan(found, 1), eligible);
    } else if (const Slot slot = nth_slot(shard.live_node_bits, rank); eligible(slot)) {
      chosen[found++] = slot;
    }
  }
  return found > 0 ? found : sample_members(gossip, shard_id, chosen, eligible);
}

// Counts the dead members that still receive gossip, so that other shards know this shard's number
// of targets. Returns 0 if the shard has more than 64 members, where the scan is expensive and a
// few dead members barely change that number.
std::uint32_t count_dead_targets(const ShardState& shard, Instant now) {
  constexpr std::uint32_t few = 64;
  if (shard.alone() || shard.peers.size() > few) return 0;
  std::uint32_t count = 0;
  for (const Slot slot : shard.peers.all()) {
    count += shard.members.state(slot) == MemberState::dead && gets_gossip(shard, now, slot);
  }
  return count;
}

bool send_to_own_members(GossipState& gossip, Instant now, std::size_t packets) {
  ShardState& shard = gossip.shard;
  std::array<Slot, RecentTargets::slots_max> chosen;
  const std::size_t count = sample(gossip, shard.id, std::span(chosen).first(packets),
                                   [&](Slot slot) { return gets_gossip(shard, now, slot); });
  // The queues may have nothing for a starling peer but something for the next target.
  bool sent = false;
  for (const Slot slot : std::span(chosen).first(count)) {
    const bool sent_to_member = send_gossip(shard, slot);
    sent |= sent_to_member;
    if (!sent_to_member && !has_queued_gossip(shard)) break;
  }
  return sent;
}

// The Serf peers or the starling peers of one shard. Only the owner knows the individual members,
// so other shards address their packets to a group.
struct Group {
  ShardId shard;
  bool starling_peers;
};

// Picks the group for the next packet by smooth weighted round-robin, weighted by member count. In
// a small cluster, consecutive packets thus reach every member. `picked` is the number of packets
// already assigned in this round. Returns nullopt if that covers all members.
std::optional<Group> next_group(GossipState& gossip, std::size_t picked) {
  ShardState& shard = gossip.shard;
  std::array<std::int64_t, 2 * shards_max> members{};
  std::int64_t total = 0;
  for (std::uint32_t i = 0; i < shard.shards; ++i) {
    const ShardView& shard_id = shard.view->shard(ShardId{static_cast<std::uint8_t>(i)});
    const std::uint32_t targets = shard_id.gossip_targets.load(std::memory_order_relaxed);
    const std::uint32_t starling_peers =
        std::min(targets, shard_id.gossip_starling_targets.load(std::memory_order_relaxed));
    members[2 * i] = targets - starling_peers;
    members[2 * i + 1] = starling_peers;
    total += targets;
  }
  if (static_cast<std::int64_t>(picked) >= total) return std::nullopt;
  std::array<std::int64_t, 2 * shards_max>& due = gossip.due;
  std::size_t next = due.size();
  for (std::size_t i = 0; i < 2 * shard.shards; ++i) {
    if (members[i] == 0) {
      due[i] = GossipState::no_credit;
      continue;
    }
    // Start at a random credit, so that nodes do not pick the same group at the same time.
    if (due[i] == GossipState::no_credit) {
      due[i] =
          static_cast<std::int64_t>(shard.rng.below(static_cast<std::uint64_t>(total))) - total / 2;
    }
    // Clamp the credit, so that an earlier membership does not skew the choice for long.
    due[i] = std::clamp(due[i], -total, total) + members[i];
    if (next == due.size() || due[i] > due[next]) next = i;
  }
  due[next] -= total;
  return Group{.shard = ShardId{static_cast<std::uint8_t>(next / 2)},
               .starling_peers = next % 2 != 0};
}

// Gossip for members of other shards is passed to their owners in shard messages.
bool send_through_shards(GossipState& gossip, Instant now, std::size_t packets) {
  ShardState& shard = gossip.shard;
  bool sent = false;
  for (std::size_t picked = 0; picked < packets; ++picked) {
    const std::optional<Group> group = next_group(gossip, picked);
    if (!group) break;
    if (group->shard == shard.id) {
      sent |= send_to_own_members(gossip, now, 1);
      continue;
    }
    const Bytes body = gossip_body(shard, group->starling_peers);
    if (body.empty() && !has_queued_gossip(shard)) break;
    if (body.empty()) continue;
    sent |= post(shard, group->shard,
                 gossip_messages::Gossip{.starling_peers = group->starling_peers, .body = body});
    shard.gossip_limits.allowance.spend(body.size());
  }
  return sent;
}

// Returns true if the queues exceed the packets of one tick, so that some updates would not be sent
// even once in this tick.
bool backlogged(const ShardState& shard) {
  std::size_t queued = 0;
  for (const Dissemination* queue :
       {&shard.broadcasts, &shard.intent_queue, &shard.query_queue, &shard.event_queue}) {
    queued += queue->bytes() + queue->size() * compound_part_overhead_bytes;
  }
  return queued > shard.options.swim.gossip_nodes * shard.options.swim.udp_buffer_bytes;
}

bool may_send_surplus(ShardState& shard, Instant now) {
  // Pending urgent updates have priority on the allowance.
  if (shard.is_overloaded() || shard.urgency.count > 0) return false;
  // The backlog beside a large pull is part of that table, which pulls transfer far more cheaply.
  if (shard.pulling && shard.nodes() > large_table_members) return false;
  const std::size_t round_bytes =
      shard.options.swim.gossip_nodes * shard.options.swim.udp_buffer_bytes;
  const std::size_t round_packets = gossip_packets_max(shard);
  // Leave enough for the next regular round, which is sent even without an allowance.
  return shard.gossip_limits.allowance.allowance(now) >= 2 * round_bytes &&
         shard.out.packets_left() >= shard.out.packets_reserved() + round_packets;
}

// Leaves a backlog to the next poll and returns true if the budget is spent.
bool defer_surplus(GossipState& gossip) {
  if (!backlogged(gossip.shard) || !gossip.shard.walks.budget_spent()) return false;
  gossip.shard.walks.resume(gossip.timer(GossipTimer::gossip_surplus));
  return true;
}

void prune_queues(GossipState& gossip) {
  ShardState& shard = gossip.shard;
  Slice slice(shard.walks);
  for (Dissemination*& queue : gossip.pruned) {
    while (queue != nullptr && queue->size() > shard.options.serf.queue_depth_max) {
      if (!slice.take(row_cost::read))
        return shard.walks.resume(gossip.timer(GossipTimer::queue_prune));
      queue->prune(queue->size() - 1);
    }
    queue = nullptr;
  }
}

}  // namespace

bool gossip_round(GossipState& gossip, Instant now) {
  ShardState& shard = gossip.shard;
  const std::size_t packets =
      std::min<std::size_t>(shard.options.swim.gossip_nodes, RecentTargets::slots_max);
  const std::uint64_t bytes_before = shard.counters.bytes_out;
  const bool sent = shard.alone() ? send_to_own_members(gossip, now, packets)
                                  : send_through_shards(gossip, now, packets);
  shard.gossip_limits.allowance.spend(shard.counters.bytes_out - bytes_before);
  return sent;
}

bool may_send_more(ShardState& shard, Instant now) {
  return shard.gossip_limits.allowance.allowance(now) >= shard.options.swim.udp_buffer_bytes;
}

void gossip_tick(GossipState& gossip, Instant now) {
  gossip.shard.dead_gossip_targets = count_dead_targets(gossip.shard, now);
  // A query that waited for the next peer would run there after its deadline, and out of order.
  if (!gossip_round(gossip, now) && !gossip.shard.has_live_peers())
    gossip.shard.query_queue.prune(0);
  if (!defer_surplus(gossip)) gossip_surplus_tick(gossip, now);
}

void gossip_surplus_tick(GossipState& gossip, Instant now) {
  ShardState& shard = gossip.shard;
  if (shard.options.swim.gossip_bytes_per_second_max == 0) return;
  for (int failed_attempts = 0; failed_attempts < failed_rounds_max && backlogged(shard);) {
    if (!may_send_surplus(shard, now)) {
      shard.wheel.arm(gossip.timer(GossipTimer::gossip_surplus), now + surplus_interval);
      return;
    }
    failed_attempts = gossip_round(gossip, now) ? 0 : failed_attempts + 1;
    if (failed_attempts == 0 && defer_surplus(gossip)) return;
    // Among dead members, each further round would exhaust a whole sample.
    if (!shard.has_live_peers() && shard.walks.budget_spent()) return;
  }
}

void forward_shard_gossip(GossipState& gossip, Instant now, ShardId from,
                          const gossip_messages::Gossip& request) {
  ShardState& shard = gossip.shard;
  std::array<Slot, 1> chosen;
  const auto is_in_group = [&](Slot slot) {
    const bool starling_peers = speaks_extensions(shard.members.versions(slot));
    return starling_peers == request.starling_peers && gets_gossip(shard, now, slot);
  };
  std::size_t found = sample(gossip, from, chosen, is_in_group, request.starling_peers);
  // The group had a member when the packet was built. Fall back to any target.
  if (found == 0) {
    found = sample(gossip, from, chosen, [&](Slot slot) { return gets_gossip(shard, now, slot); });
  }
  if (found > 0) send_gossip(shard, chosen[0], request.body);
}

void queue_check_tick(GossipState& gossip, Instant now) {
  ShardState& shard = gossip.shard;
  const SerfOptions& serf = shard.options.serf;
  shard.wheel.arm(gossip.timer(GossipTimer::queue_check), now + serf.queue_check_interval);
  const struct {
    std::string_view name;
    Dissemination& queue;
  } queues[] = {
      {"Intent", shard.intent_queue}, {"Event", shard.event_queue}, {"Query", shard.query_queue}};
  std::size_t count = 0;
  for (const auto& [name, queue] : queues) {
    if (queue.size() < serf.queue_depth_warning) continue;
    shard.report.trace(now, TraceKind::queue_warning, {.number = queue.size(), .text = name},
                       shard.counters);
    gossip.pruned[count++] = &queue;
  }
  prune_queues(gossip);
}

// An idle single-shard node is not woken for gossip ticks. With several shards the tick always
// runs, because it also counts the gossip targets for the other shards.
void arm_gossip(GossipState& gossip, Instant now) {
  ShardState& shard = gossip.shard;
  const Duration interval = shard.options.swim.gossip_interval;
  const TimerId tick = gossip.timer(GossipTimer::gossip);
  if (interval <= Duration::zero()) return;
  // A peer that receives an id must request the update, which adds latency at each hop.
  // Announcements therefore get an immediate extra round, at most once per interval. Regular ticks
  // keep their phase: if they followed the updates, all nodes would gossip at the same instants,
  // and an update would advance only one hop per interval.
  const TimerId surplus = gossip.timer(GossipTimer::gossip_surplus);
  if (shard.announcements_queued && !shard.is_overloaded() && !shard.wheel.armed(surplus)) {
    shard.wheel.arm(surplus, std::max(now, gossip.last_announce_round + interval));
  }
  if (shard.wheel.armed(tick)) return;
  if (shard.alone() && !has_queued_gossip(shard)) return;
  shard.wheel.arm(tick, gossip.last_tick + ((now - gossip.last_tick) / interval + 1) * interval);
}

void start_gossip(GossipState& gossip, Instant now) {
  gossip.last_tick = now;
  const Duration interval = gossip.shard.options.serf.queue_check_interval;
  if (interval > Duration::zero())
    gossip.shard.wheel.arm(gossip.timer(GossipTimer::queue_check), now + interval);
}

namespace {

struct GossipMessageVisitor {
  GossipState& gossip;
  Instant now;
  ShardId from;

  void operator()(const gossip_messages::Gossip& incoming) {
    forward_shard_gossip(gossip, now, from, incoming);
  }
};

}  // namespace

GossipState::GossipState(const ComponentSetup& setup)
    : shard(setup.shard), timer{setup.first_timer} {}

ComponentNeeds gossip_needs(const EngineOptions&) {
  return {.timers = ComponentTimers<GossipTimer>::fixed_count};
}

Component<GossipState> make_gossip(const ComponentSetup& setup) {
  return own_component(std::make_unique<GossipState>(setup));
}

void on_shard_message(GossipState& gossip, Instant now, ShardId from, Bytes record) {
  std::visit(GossipMessageVisitor{gossip, now, from}, gossip_messages::Codec::read(record));
}

void on_timer(GossipState& gossip, Instant now, TimerId id) {
  ShardState& shard = gossip.shard;
  switch (gossip.timer.kind_of(id)) {
    case GossipTimer::gossip:
      gossip.last_tick = now;
      shard.announcements_queued = false;
      return gossip_tick(gossip, now);
    case GossipTimer::gossip_surplus:
      if (!shard.announcements_queued ||
          now < gossip.last_announce_round + shard.options.swim.gossip_interval) {
        return gossip_surplus_tick(gossip, now);
      }
      shard.announcements_queued = false;
      gossip.last_announce_round = now;
      return gossip_tick(gossip, now);
    case GossipTimer::queue_check:
      return queue_check_tick(gossip, now);
    case GossipTimer::queue_prune:
      return prune_queues(gossip);
    case GossipTimer::count:
      break;
  }
}

}  // namespace starling
