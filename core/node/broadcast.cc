#include "core/node/broadcast.h"

#include "core/node/member_ids.h"
#include "core/swim/scaling.h"

namespace starling {

namespace {

// Serf's messages travel as user messages: one type byte more than memberlist counts for a part.
constexpr std::size_t user_part_overhead_bytes = compound_part_overhead_bytes + 1;

Dissemination& queue_of(Node& node, SerfQueue queue) {
  return queue == SerfQueue::intents ? node.intent_queue : node.query_queue;
}

void add_serf(Node& node, CompoundBuilder& builder, Bytes message) {
  Writer out(node.user_scratch);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  out.put(message);
  if (!out.ok()) return;
  builder.add(out.written());
  ++node.counters.serf_messages_out;
  node.counters.serf_message_bytes_out += message.size();
}

std::size_t fill_serf(Node& node, Dissemination& queue, CompoundBuilder& builder,
                      std::size_t bytes_max) {
  const FetchLimits limits{.overhead = user_part_overhead_bytes,
                           .bytes_max = bytes_max,
                           .transmits_max = serf_transmits(node)};
  return queue.fetch(limits, [&](Bytes message) { add_serf(node, builder, message); });
}

std::size_t fill_members(Node& node, CompoundBuilder& builder, std::size_t bytes_max, bool kin) {
  const FetchLimits limits{.overhead = compound_part_overhead_bytes,
                           .bytes_max = bytes_max,
                           .transmits_max = membership_transmits(node)};
  IdsAlong ids(node, builder);
  const std::size_t used = node.broadcasts.fetch(limits, [&](Bytes message) {
    if (kin && goes_by_id(message)) return ids.add(message);
    builder.add(in_full(node, message));
    return message.size() + compound_part_overhead_bytes;
  });
  ids.finish();
  return used;
}

// Events are queued with a byte before them that says for whom they are. It takes the place of the
// type byte in the reckoning.
std::size_t fill_events(Node& node, CompoundBuilder& builder, std::size_t bytes_max, bool kin) {
  const FetchLimits limits{.overhead = compound_part_overhead_bytes,
                           .bytes_max = bytes_max,
                           .transmits_max = serf_transmits(node)};
  return node.event_queue.fetch(limits, [&](Bytes queued) {
    const auto readers = Readers{std::to_integer<std::uint8_t>(queued.front())};
    if (kin && readers == Readers::strangers) return;
    add_serf(node, builder, queued.subspan(1));
    ++node.counters.user_events_out;
  });
}

}  // namespace

Subject refutation_subject(const Node& node, const Hosted& member) {
  return Subject{node.members.capacity() + to_number(member.id)};
}

void broadcast_serf(Node& node, SerfQueue queue, Bytes message, Ticket ticket) {
  queue_of(node, queue).enqueue(no_subject, message, ticket);
}

void broadcast_event(Node& node, Bytes message, Readers readers) {
  Writer out(node.user_scratch);
  out.u8(static_cast<std::uint8_t>(readers));
  out.put(message);
  if (out.ok()) node.event_queue.enqueue(no_subject, out.written(), 0);
}

std::uint32_t membership_transmits(const Node& node) {
  return retransmit_limit(node.options.swim.retransmit_mult, node.nodes());
}

std::uint32_t serf_transmits(const Node& node) {
  return retransmit_limit(node.options.swim.retransmit_mult, node.serf_total());
}

void fill_broadcasts(Node& node, CompoundBuilder& builder, std::size_t bytes_max, bool kin) {
  if (!anything_to_gossip(node)) return;
  std::size_t left = bytes_max;
  left -= fill_members(node, builder, left, kin);
  for (Dissemination* queue : {&node.intent_queue, &node.query_queue}) {
    if (left <= user_part_overhead_bytes) return;
    left -= fill_serf(node, *queue, builder, left);
  }
  if (left > user_part_overhead_bytes) fill_events(node, builder, left, kin);
}

}  // namespace starling
