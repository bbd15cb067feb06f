#include "core/state/broadcast.h"

#include "core/state/member_announce.h"
#include "core/swim/scaling.h"
#include "wire/log_messages.h"

namespace starling {

namespace {

// A Serf message is sent as a memberlist user message, which adds one type byte to each part.
constexpr std::size_t user_part_overhead_bytes = compound_part_overhead_bytes + 1;

Dissemination& queue_of(ShardState& shard, SerfQueue queue) {
  return queue == SerfQueue::intents ? shard.intent_queue : shard.query_queue;
}

// A Serf copy ends with its age, from which a new member decides whether a log will deliver the
// event. To keep it current, the queue stores the age minus the time of queuing, modulo 2^32 ms.
// This bit of the Recipients byte marks such an entry.
constexpr std::uint8_t relative_age_flag = 0x80;

bool ends_with_log_position(Bytes message) {
  constexpr std::size_t part_bytes = 2 + log_head_bytes;
  return message.size() >= part_bytes &&
         find_event_part(message.last(part_bytes), EventPart::log).size() == log_head_bytes;
}

// Copies `message` to the shard's scratch buffer after `prefix`, and adds `age_change` to its age.
// Returns an empty span if it does not fit.
Bytes prefixed_message(ShardState& shard, std::uint8_t prefix, Bytes message, Duration age_change) {
  Writer out(shard.user_scratch);
  out.u8(prefix);
  out.put(message);
  if (!out.ok()) return {};
  if (age_change != Duration::zero()) {
    out.rewind(out.size() - sizeof(std::uint32_t));
    out.u32(Reader(message.last(sizeof(std::uint32_t))).u32() +
            static_cast<std::uint32_t>(age_change / std::chrono::milliseconds(1)));
  }
  return out.written();
}

void add_serf(ShardState& shard, CompoundBuilder& builder, Bytes message,
              Duration age_change = {}) {
  const Bytes part =
      prefixed_message(shard, std::to_underlying(MessageType::user), message, age_change);
  if (part.empty()) return;
  builder.add(part);
  ++shard.counters.serf_messages_out;
  shard.counters.serf_message_bytes_out += message.size();
}

std::size_t fill_serf(ShardState& shard, Dissemination& queue, CompoundBuilder& builder,
                      std::size_t bytes_max) {
  const std::uint32_t factor = &queue == &shard.query_queue ? query_transmit_factor : 1;
  const FetchLimits limits{.overhead = user_part_overhead_bytes,
                           .bytes_max = bytes_max,
                           .transmits_max = factor * serf_transmits(shard)};
  return queue.fetch(limits, [&](Bytes message) { add_serf(shard, builder, message); });
}

std::size_t fill_members(ShardState& shard, CompoundBuilder& builder, std::size_t bytes_max,
                         bool starling_peers) {
  const FetchLimits limits{.overhead = compound_part_overhead_bytes,
                           .bytes_max = bytes_max,
                           .transmits_max = membership_transmits(shard)};
  MemberIdBatch ids(shard, builder);
  const std::size_t used = shard.broadcasts.fetch(limits, [&](Bytes message) {
    if (starling_peers && is_announced_by_id(message)) return ids.add(message);
    builder.add(full_message(shard, message));
    return message.size() + compound_part_overhead_bytes;
  });
  ids.finish();
  return used;
}

// Each queued event is prefixed with a Recipients byte. For size accounting, that byte stands in
// for the user message type byte.
std::size_t fill_events(ShardState& shard, CompoundBuilder& builder, std::size_t bytes_max,
                        bool starling_peers) {
  const FetchLimits limits{.overhead = compound_part_overhead_bytes,
                           .bytes_max = bytes_max,
                           .transmits_max = serf_transmits(shard)};
  return shard.event_queue.fetch(limits, [&](Bytes queued) {
    const auto prefix = std::to_integer<std::uint8_t>(queued.front());
    const auto recipients = static_cast<Recipients>(prefix & ~relative_age_flag);
    if (starling_peers && recipients == Recipients::serf_peers) return;
    const bool has_age = (prefix & relative_age_flag) != 0;
    add_serf(shard, builder, queued.subspan(1),
             has_age ? shard.overload.poll_start.time_since_epoch() : Duration());
    ++shard.counters.user_events_out;
  });
}

}  // namespace

Subject refutation_subject(const ShardState& shard, const Hosted& member) {
  return Subject{shard.members.capacity() + to_number(member.id)};
}

void broadcast_serf(ShardState& shard, SerfQueue queue, Bytes message, Ticket ticket) {
  queue_of(shard, queue).enqueue(no_subject, message, ticket);
}

void broadcast_event(ShardState& shard, Bytes message, Recipients recipients) {
  const Bytes entry = prefixed_message(shard, std::to_underlying(recipients), message, {});
  if (!entry.empty()) shard.event_queue.enqueue(no_subject, entry, 0);
}

void broadcast_serf_copy(ShardState& shard, Bytes message) {
  // A node without peers also queues the event, until one joins.
  if (shard.peers_without_logs() == 0 && shard.has_live_peers()) return;
  const std::uint32_t starling_peers =
      shard.alone() ? shard.live_starling_peers : shard.view->live_starling_peers();
  const Recipients recipients =
      starling_peers > shard.log_peers() ? Recipients::all : Recipients::serf_peers;
  if (!ends_with_log_position(message)) return broadcast_event(shard, message, recipients);
  const Bytes entry = prefixed_message(shard, std::to_underlying(recipients) | relative_age_flag,
                                       message, -shard.overload.poll_start.time_since_epoch());
  if (!entry.empty()) shard.event_queue.enqueue(no_subject, entry, 0);
}

std::uint32_t membership_transmits(const ShardState& shard) {
  return retransmit_limit(shard.options.swim.retransmit_mult, shard.nodes());
}

std::uint32_t serf_transmits(const ShardState& shard) {
  return retransmit_limit(shard.options.swim.retransmit_mult, shard.serf_total());
}

void fill_broadcasts(ShardState& shard, CompoundBuilder& builder, std::size_t bytes_max,
                     bool starling_peers) {
  if (!has_queued_gossip(shard)) return;
  std::size_t left = bytes_max;
  left -= fill_members(shard, builder, left, starling_peers);
  for (Dissemination* queue : {&shard.intent_queue, &shard.query_queue}) {
    if (left <= user_part_overhead_bytes) return;
    left -= fill_serf(shard, *queue, builder, left);
  }
  if (left > user_part_overhead_bytes) fill_events(shard, builder, left, starling_peers);
}

}  // namespace starling
