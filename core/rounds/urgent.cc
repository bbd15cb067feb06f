#include "core/rounds/urgent.h"

#include <algorithm>
#include <utility>

#include "core/node/broadcast.h"
#include "core/node/member_ids.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/rounds/gossip.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

constexpr Duration between_rounds = std::chrono::milliseconds(20);

bool hears(const Node& node, const Watched& follower) {
  return follower.used && follower.speaks && node.members.occupied(follower.slot) &&
         node.members.hash(follower.slot) == follower.hash &&
         is_exposed(node.members.state(follower.slot));
}

// The first of the news, as many as one datagram holds, in node.packet_scratch; and how many they
// are. What is no longer queued counts, too.
struct Packed {
  Bytes body;
  std::uint32_t news = 0;
};
Packed pack(Node& node) {
  const Urgency& urgency = node.urgency;
  CompoundBuilder builder(node.packet_scratch);
  Packed packed;
  // Some have been told a packet already: the others are told the same.
  const std::uint32_t most = urgency.next > 0 ? urgency.packed : urgency.count;
  for (const Subject subject : urgency.news.first(most)) {
    const Bytes queued = node.broadcasts.about(subject);
    const std::size_t bytes = queued.size() + compound_part_overhead_bytes;
    if (builder.parts() == compound_parts_max) break;
    if (builder.parts() > 0 && builder.size() + bytes > packet_room(node)) break;
    if (!queued.empty()) builder.add(in_full(node, queued));
    ++packed.news;
  }
  if (builder.parts() > 0) packed.body = builder.finish();
  return packed;
}

// Sends the body to the followers from `next` on; false when the blanks ran out.
bool tell_followers(Node& node, Bytes body, std::uint32_t& next, bool lone = false) {
  const std::uint64_t bytes_before = node.counters.bytes_out;
  for (; (next = node.watched.next_speaker(next)) < node.watched.end(); ++next) {
    const Watched& follower = node.watched.at(next);
    if ((lone && !follower.lone()) || !hears(node, follower)) continue;
    if (node.out.packets_left() <= node.out.packets_reserved()) break;
    send_datagram(node, node.members.endpoint(follower.slot), body,
                  node.members.versions(follower.slot).protocol_max >= 5);
    ++node.counters.urgent_packets;
  }
  spend_on_gossip(node, node.counters.bytes_out - bytes_before);
  return next >= node.watched.end();
}

// Each of the news to all who follow us. False: the rest waits for blanks, or for the allowance.
bool tell_news(Node& node, Instant now) {
  Urgency& urgency = node.urgency;
  if (node.options.swim.gossip_bytes_per_second_max == 0) urgency.count = urgency.next = 0;
  while (urgency.count > 0) {
    if (!may_send_more(node, now)) return false;
    const Packed packed = pack(node);
    urgency.packed = packed.news;
    if (!packed.body.empty()) {
      if (urgency.next == 0 && !node.alone()) post_all(node, mails::Urgent{.body = packed.body});
      if (!tell_followers(node, packed.body, urgency.next)) return false;
    }
    urgency.next = 0;
    std::ranges::copy(urgency.news.first(urgency.count).subspan(packed.news), urgency.news.begin());
    urgency.count -= packed.news;
  }
  return true;
}

// Whether most members, as far as we look after them or host them, share their address.
bool among_gateways(const Node& node) {
  constexpr std::uint32_t members_an_address = 4, members_least = 32;
  return node.watched.living() + node.hosted.size() >
         members_least + members_an_address * node.watched.addresses();
}

}  // namespace

void tell_lone_followers(Node& node, Instant now) {
  constexpr std::uint64_t statements_a_packet = 12, packets_max = 4;
  if (!among_gateways(node) || (node.alone() && node.watched.lone() == 0)) return;
  const std::uint64_t queued = node.broadcasts.queued() + node.intent_queue.queued() +
                               node.query_queue.queued() + node.event_queue.queued();
  const std::uint64_t fresh = queued - std::exchange(node.urgency.queued, queued);
  if (fresh == 0 || node.overrun() || node.urgency.count > 0) return;
  if (node.options.swim.gossip_bytes_per_second_max == 0) return;
  for (auto left = std::min(packets_max, 1 + fresh / statements_a_packet); left > 0; --left) {
    if (!may_send_more(node, now) || node.out.packets_left() <= gossip_packets_max(node)) return;
    // Each packet counts for all that it holds: the gateways must get their copies first.
    gossip_round(node, now);
    const mails::Urgent mail{.lone = true, .body = gossip_body(node, false)};
    if (mail.body.empty()) return;
    if (!node.alone()) post_all(node, mail);
    tell_followers_for(node, mail);
  }
}

void urgent_turn(Node& node, Instant now) {
  Urgency& urgency = node.urgency;
  if (!urgency.at_once && urgency.count == 0) return;
  if (node.overrun()) {
    urgency.at_once = false;
    urgency.count = urgency.next = 0;
    return;
  }
  const TimerId again = timer(FixedTimer::urgent);
  // First of all: a small cluster's gossip may have said it often enough after one round, and then
  // it is no longer queued.
  const bool told = tell_news(node, now);
  if (std::exchange(urgency.at_once, false) && !node.wheel.armed(again)) urgent_due(node, now);
  if (!told) node.wheel.arm(timer(FixedTimer::urgent_more), now + std::chrono::milliseconds(1));
}

void urgent_due(Node& node, Instant now) {
  Urgency& urgency = node.urgency;
  if (urgency.rounds == 0 || !anything_to_gossip(node)) return;
  --urgency.rounds;
  // Rounds that come sooner than they would spend the allowance, if there is one.
  const SwimOptions& swim = node.options.swim;
  const bool counted =
      swim.gossip_bytes_per_second_max > 0 && swim.gossip_interval > Duration::zero();
  if (!node.overrun() && (!counted || may_send_more(node, now))) gossip_round(node, now);
  node.wheel.arm(timer(FixedTimer::urgent), now + between_rounds);
}

void tell_followers_for(Node& node, const mails::Urgent& mail) {
  std::uint32_t next = 0;
  // Who is missed for want of blanks hears of it by gossip.
  tell_followers(node, mail.body, next, mail.lone);
}

}  // namespace starling
