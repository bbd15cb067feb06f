#include "core/exchange/event_repair.h"

#include "core/exchange/event_ids.h"
#include "core/exchange/streams.h"
#include "core/exchange/sync.h"
#include "core/members/user_events.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

// A member that is asked may have missed the event as well, or be new.
constexpr std::uint32_t tries_max = 4;
// Those of them that come within a tick, and cost a datagram.
constexpr std::uint32_t tries_soon = 2;
// Exchanges for the sake of events, at most so many times as often as push/pulls.
constexpr int exchanges_a_push_pull = 8;

// Another lane's members are taken for what all are.
bool is_kin(const Node& node, std::string_view name) {
  const std::optional<Slot> slot = node.members.find(hash_name(name), name);
  if (slot) return speaks_rumours(node.members.versions(*slot));
  return !node.alone() && node.view->live_kin() == node.view->live_others();
}

}  // namespace

void event_repair_due(Node& node, Instant now) {
  EventRepair& repair = node.event_repair;
  if (repair.tries == tries_max || !node.events.misses(repair.from, repair.to)) {
    return look_for_gaps(node, now);
  }
  ++repair.tries;
  const Duration rare =
      std::max(node.options.swim.push_pull_interval / exchanges_a_push_pull, gossip_time(node));
  const bool soon = gossips_by_ids(node) && repair.tries <= tries_soon;
  const Duration again = soon ? node.options.swim.gossip_interval : rare;
  node.wheel.arm(timer(FixedTimer::event_repair), now + again);
  ++node.counters.repair_syncs;
  if (const std::optional<Slot> peer = draw_peer(node, now, PeerUse::event_repair)) {
    repair_events_from(node, now, node.members.name(*peer), node.members.endpoint(*peer));
  }
}

void repair_events_from(Node& node, Instant now, std::string_view name, const Endpoint& peer) {
  // Events that fit into no datagram are in no list.
  const bool soon = gossips_by_ids(node) && node.event_repair.tries <= tries_soon;
  if (node.sync && node.event_repair.tries != tries_soon + 1 && is_kin(node, name)) {
    return send_event_list(node, now, peer);
  }
  if (soon) return;  // too early for members of Serf's kind
  // A peer that is not of this kind answers with all members: cheap in a small cluster. In a large
  // one it is asked first what it is.
  if (node.nodes() <= small_cluster_max) {
    return dial_push_pull(node, now, peer, {.events_only = true});
  }
  if (node.sync) compare_with(node, now, name, peer);
}

}  // namespace starling
