#include "core/node/urgent.h"

#include "core/node/broadcast.h"

namespace starling {

DetectTime detect_time(const Node& node, Slot slot) {
  const DetectTime own = detect_time_of(node.members.meta(slot));
  return own ? own : node.options.swim.detect_others;
}

void make_urgent(Node& node, Instant now, Subject subject) {
  constexpr Duration a_moment = std::chrono::seconds(1);
  constexpr std::uint32_t often = 3;
  Urgency& urgency = node.urgency;
  // Of two subjects that share a place the newer one has it: this holds back who fails and returns
  // without end, and nobody else.
  auto& said = urgency.said[static_cast<std::uint32_t>(subject) % urgency.said.size()];
  if (said.subject != subject || now - said.since >= a_moment) said = {subject, now, 0};
  if (++said.times > often) return;
  const unsigned peers = std::max(1u, node.options.swim.gossip_nodes);
  urgency.at_once = true;
  urgency.rounds = membership_transmits(node) / peers + 1;
  if (urgency.count < urgency.news.size()) urgency.news[urgency.count++] = subject;
}

void meet_soon(Node& node, Slot slot, bool came) {
  Following& following = node.following;
  if (following.looks_left_out == 0 || following.count == following.newcomers.size()) return;
  const DetectTime time = detect_time_of(node.members.meta(slot));
  if (!time || node.is_self(slot)) return;
  const NameHash hash = node.members.hash(slot);
  if (to_number(hash) - to_number(node.hosted.at(0).hash) > following.reach) return;
  Watched* const row = node.watched.find(slot);
  if (row != nullptr && came) row->counted = false;  // it may live elsewhere now
  if (row != nullptr && row->hash == hash && row->counted && row->time == time) return;
  following.newcomers[following.count++] = slot;
}

void watch_again(Node& node, Instant now, Slot slot) {
  // Somebody lives there after all: who has not fallen yet is spared.
  for (FallenPlace& place : node.fallen.places) {
    if (place.phase == FallenPlace::Phase::gone && place.at == node.members.endpoint(slot))
      place = {};
  }
  Watched* const row = node.watched.find(slot);
  if (row == nullptr) return;
  row->sent = row->in_vain = row->acks_while_dead = 0;
  if (!row->time || row->judged) return;
  row->due = now;
  node.wheel.arm(node.watch_timer(node.watched.place_of(*row)), now);
}

}  // namespace starling
