#include "core/shard/packets_in.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/direct/direct_messages.h"
#include "core/shard/user_messages.h"
#include "core/state/broadcast.h"
#include "core/state/freshness.h"
#include "core/state/route.h"
#include "wire/sync.h"

namespace starling {

namespace {

// A typical datagram causes at most an ack and a forwarded ping.
constexpr std::size_t replies_typical = 2;

// Anti-amplification limits per datagram. Real peers send one ping and a few updates. An attacker
// can compress 100 pings into less space than one ack, and direct the acks at a victim.
constexpr std::size_t pings_max = replies_typical;
constexpr std::size_t ping_expansion_max = 2;  // ping size, as a multiple of the datagram size
constexpr std::size_t exchanges_max = 8;  // sync and extension messages, which may cause replies
constexpr std::size_t bytes_per_exchange = 256;  // one more is allowed per this many datagram bytes
// Limit on the total bytes of extension messages, which are mostly id lists: a multiple of the
// datagram size, plus a fixed allowance. Real ids barely compress.
constexpr std::size_t id_expansion_max = 2, id_bytes_allowance = 64;

// Limit on queries: a fixed count, plus one per `bytes_per_query` datagram bytes. The size of each
// query is limited to a multiple of the datagram size.
constexpr std::size_t queries_max = 8, bytes_per_query = 16, query_expansion_max = 8;
// Limit on relay messages. Real peers send one per datagram.
constexpr std::size_t relays_per_datagram_max = 2;

void report_fault(ShardState& shard, Instant now, TraceKind kind, const Endpoint& from,
                  const WireError& error) {
  shard.report.trace(now, kind, {.endpoint = from, .error = error}, shard.counters);
}

template <class Message, class Apply>
void apply_decoded(ShardState& shard, Instant now, const Endpoint& from,
                   const Decoded<Message>& message, Apply&& apply) {
  if (message) {
    apply(*message);
    return;
  }
  ++shard.counters.messages_dropped;
  report_fault(shard, now, TraceKind::message_dropped, from, message.error());
}

// The hot path: most gossip consists of alive messages.
void apply_alive_message(ShardState& shard, Components& components, Instant now,
                         const RoutedMessage& routed, const Endpoint& from) {
  const Bytes body = routed.message.subspan(1);
  Alive canonical_alive;
  const AliveOrigin origin{.sender = &from,
                           .canonical = read_canonical_alive(body, canonical_alive),
                           .message = routed.message,
                           .sum = routed.sum,
                           .subject = routed.subject};
  if (origin.canonical) return apply_alive(*components.membership, now, canonical_alive, origin);
  apply_decoded(shard, now, from, decode_alive(body, shard.decode_scratch),
                [&](const Alive& alive) {
                  // A message may repeat the name field. Routing used the first value and decoding
                  // uses the last, which may belong to another shard.
                  if (!shard.owns(hash_name(alive.node))) {
                    ++shard.counters.messages_dropped;
                    return;
                  }
                  apply_alive(*components.membership, now, alive,
                              {.sender = &from, .message = routed.message, .sum = routed.sum});
                });
}

void dispatch_messages(ShardState& shard, Components& components, Instant now,
                       std::span<RoutedMessage> messages, const Endpoint& from);

bool crosses_cells(const ExtensionMessage& message) {
  const auto* const fragment = std::get_if<Fragment>(&message.body);
  const auto* const time = std::get_if<TimeMessage>(&message.body);
  const auto* const comparison = std::get_if<ComparisonMessage>(&message.body);
  return (fragment != nullptr && fragment->fleet) || (time != nullptr && time->fleet) ||
         (comparison != nullptr && comparison->set == ComparisonMessage::Set::fleet_heads);
}

// Handles a message with the fleet's label. Returns false if it must stay within a cell.
bool apply_fleet_message(ShardState& shard, Components& components, Instant now,
                         const Endpoint& from, Bytes message) {
  if (message.front() == std::byte{log_message_type} && log_message_subject(message).is_fleet()) {
    components.logs.on_message(now, message, from, true);
    return true;
  }
  if (message.front() != std::byte{extension_message_type}) return false;
  const Decoded<ExtensionMessage> decoded = decode_extension(message.subspan(1));
  if (const auto* frame = decoded ? std::get_if<DirectMessageFrame>(&decoded->body) : nullptr) {
    apply_direct_message(shard, now, from, decoded->cookie, *frame, true);
    return true;
  }
  if (!decoded || !crosses_cells(*decoded)) return false;
  RoutedMessage routed{.message = message};
  dispatch_messages(shard, components, now, std::span(&routed, 1), from);
  return true;
}

void apply_fragment(ShardState& shard, Components& components, Instant now, const Endpoint& from,
                    const Fragment& fragment) {
  RoutedMessage whole{.message = components.fragments.add(from, fragment)};
  if (whole.message.empty()) return;
  if (whole.message.front() < std::byte{sync_message_type} ||
      is_extension<Fragment>(whole.message)) {
    ++shard.counters.messages_dropped;
  } else if (fragment.fleet) {
    shard.counters.messages_dropped +=
        !apply_fleet_message(shard, components, now, from, whole.message);
  } else if (is_extension<DirectMessageFrame>(whole.message)) {
    apply_decoded(shard, now, from, decode_extension(whole.message.subspan(1)),
                  [&](const ExtensionMessage& direct) {
                    apply_direct_message(shard, now, from, direct.cookie,
                                         std::get<DirectMessageFrame>(direct.body));
                  });
  } else if (whole.message.front() == std::byte{log_message_type}) {
    components.logs.on_message(now, whole.message, from);
  } else {
    dispatch_messages(shard, components, now, std::span(&whole, 1), from);
  }
}

// Visitor that passes each extension message to its component.
struct ExtensionVisitor {
  ShardState& shard;
  Components& components;
  Instant now;
  const Endpoint& from;
  SyncCookie cookie;

  void operator()(const DirectMessageFrame& message) {
    apply_direct_message(shard, now, from, cookie, message);
  }
  void operator()(const Fragment& message) {
    apply_fragment(shard, components, now, from, message);
  }
  void operator()(const TimeMessage& message) { components.time.on_message(now, from, message); }
  void operator()(const ProgressReport& message) { components.detector.on_progress(now, message); }
  void operator()(const QueryReplies& message) {
    apply_query_replies(*components.query, now, from, message);
  }
  void operator()(const ReplyReceipt& message) {
    apply_reply_receipt(*components.query, now, message);
  }
  void operator()(const QueryFetch& message) {
    apply_query_fetch(*components.query, now, from, cookie, message);
  }
  void operator()(const MemberIHave& message) {
    apply_member_ihave(*components.membership, now, {from, cookie}, message);
  }
  void operator()(const MemberIWant& message) {
    serve_member_iwant(shard, {from, cookie}, message);
  }
  void operator()(const ClockSync& message) {
    apply_clock_sync(*components.sync, now, from, cookie, message);
  }
  void operator()(const ComparisonMessage& message) {
    const bool fleet = message.set == ComparisonMessage::Set::fleet_heads;
    if (message.set != ComparisonMessage::Set::events)
      return components.logs.comparison().on_message(now, {from, cookie, fleet}, message);
    apply_event_message(*components.event_gossip, now, from, cookie, message);
  }
  void operator()(const auto& message) {
    apply_event_message(*components.event_gossip, now, from, cookie, message);
  }
};

void apply_extension(ShardState& shard, Components& components, Instant now, Bytes message,
                     const Endpoint& from) {
  const Decoded<ExtensionMessage> decoded = decode_extension(message.subspan(1));
  if (!decoded || !(shard.digests || is_extension<TimeMessage>(message))) {
    ++shard.counters.messages_dropped;
    if (decoded) return;
    shard.report.trace(now, TraceKind::message_dropped,
                       {.endpoint = from, .error = decoded.error()}, shard.counters);
    return;
  }
  std::visit(ExtensionVisitor{shard, components, now, from, decoded->cookie}, decoded->body);
}

}  // namespace

void apply_message(ShardState& shard, Components& components, Instant now,
                   const RoutedMessage& routed, const Endpoint& from) {
  const Bytes message = routed.message;
  if (message.empty()) return;
  if (message.front() == std::byte{sync_message_type})
    return apply_sync(*components.sync, now, message, from);
  if (message.front() == std::byte{extension_message_type}) {
    return apply_extension(shard, components, now, message, from);
  }
  const Bytes body = message.subspan(1);
  Scratch& scratch = shard.decode_scratch;
  scratch.reset();
  switch (static_cast<MessageType>(message.front())) {
    case MessageType::ping:
      return apply_decoded(shard, now, from, decode_ping(body, scratch), [&](const Ping& ping) {
        components.detector.on_ping(now, ping, {from, message.size()});
      });
    case MessageType::indirect_ping:
      return apply_decoded(
          shard, now, from, decode_indirect_ping(body, scratch), [&](const IndirectPing& ping) {
            components.detector.on_indirect_ping(now, ping, {from, message.size()});
          });
    case MessageType::ack:
      return apply_decoded(shard, now, from, decode_ack(body, scratch),
                           [&](const Ack& ack) { components.detector.on_ack(now, ack, from); });
    case MessageType::nack:
      return apply_decoded(shard, now, from, decode_nack(body),
                           [&](const Nack& nack) { components.detector.on_nack(nack); });
    case MessageType::suspect:
      return apply_decoded(shard, now, from, decode_suspect(body, scratch),
                           [&](const Suspect& suspect) { apply_suspect(shard, now, suspect); });
    case MessageType::alive:
      return apply_alive_message(shard, components, now, routed, from);
    case MessageType::dead:
      return apply_decoded(shard, now, from, decode_dead(body, scratch),
                           [&](const Dead& dead) { components.detector.on_dead(now, dead); });
    case MessageType::user:
      if (apply_application_message(*components.messaging, now, body, from)) return;
      return apply_user_message(shard, components, now, body, from);
    case MessageType::push_pull:
    case MessageType::compound:
    case MessageType::compress:
    case MessageType::encrypt:
    case MessageType::has_crc:
    case MessageType::error:
      break;
  }
  ++shard.counters.messages_dropped;
  report_fault(shard, now, TraceKind::message_dropped, from,
               {.layer = "datagram", .field = "type", .fault = WireFault::unsupported});
}

namespace {

// Number of messages whose member rows are prefetched together before the first is applied.
constexpr std::size_t prefetch_batch_size = batch_messages_max;

bool is_serf(Bytes message, SerfType type) {
  return message.size() > 2 &&
         message[0] == std::byte{static_cast<std::uint8_t>(MessageType::user)} &&
         message[1] == std::byte{static_cast<std::uint8_t>(type)};
}
bool is_query(Bytes message) {
  return is_serf(message, SerfType::query);
}

// Senders pack the newest query first. Sorting by Lamport time restores the order in which the
// queries were issued.
void order_queries(ShardState& shard, std::span<RoutedMessage> routed_messages) {
  if (std::ranges::count_if(routed_messages, is_query, &RoutedMessage::message) < 2) return;
  std::array<std::pair<LamportTime, Bytes>, prefetch_batch_size> queries;
  std::size_t count = 0;
  for (const RoutedMessage& routed : routed_messages) {
    if (!is_query(routed.message)) continue;
    shard.decode_scratch.reset();
    const auto query = decode_query(routed.message.subspan(2), shard.decode_scratch);
    queries[count++] = {query ? query->time : LamportTime{}, routed.message};
  }
  std::ranges::sort(std::span(queries).first(count), {}, &std::pair<LamportTime, Bytes>::first);
  const std::pair<LamportTime, Bytes>* next = queries.data();
  for (RoutedMessage& routed : routed_messages) {
    if (is_query(routed.message)) routed.message = (next++)->second;
  }
}

void prefetch_rows(const ShardState& shard, std::span<const RoutedMessage> routed_messages) {
  if (routed_messages.size() < 2) return;
  // With one shard, drop_known_alives() has just read the KnownAlives entries, so they are cached.
  const bool shared = !shard.alone();
  for (const RoutedMessage& routed : routed_messages) {
    if (routed.subject != NameHash{}) shard.members.prefetch(routed.subject);
  }
  for (const RoutedMessage& routed : routed_messages) {
    if (routed.subject == NameHash{}) continue;
    const Slot row = shard.members.prefetch_row(routed.subject);
    if (row != no_slot) shard.broadcasts.prefetch(subject_of(row));
    if (shard.digests) shard.digests->digest.prefetch(routed.subject);
    if (shared && routed.sum != KnownAlives::Sum::none) {
      shard.view->known->prefetch_to_record(routed.subject);
    }
  }
}

bool is(Bytes message, MessageType type) {
  return message.front() == std::byte{static_cast<std::uint8_t>(type)};
}

// Like peek_node(), but includes join intents, which are most of the gossip of a mass join.
std::string_view peek_subject(Bytes message) {
  if (!is_serf(message, SerfType::join)) return peek_node(message);
  const Decoded<JoinIntent> intent = decode_join_intent(message.subspan(2));
  return intent ? intent->node : std::string_view();
}

// Fills `routed_messages` with `messages` and their subjects, omitting alive messages that are
// already known. Returns the number kept. If `updates_likely`, prefetches the members' table
// entries.
std::size_t drop_known_alives(const ShardState& shard, std::span<const Bytes> messages,
                              std::span<RoutedMessage, prefetch_batch_size> routed_messages,
                              bool updates_likely) {
  // With an allow list the sender matters, so every message must be checked.
  const bool check_known = shard.view->known && shard.admission.empty();
  const KnownAlives* const known = check_known ? &*shard.view->known : nullptr;
  for (std::size_t i = 0; i < messages.size(); ++i) {
    const std::string_view name =
        shard.alone() ? peek_subject(messages[i]) : peek_node(messages[i]);
    routed_messages[i] = {name.empty() ? NameHash{} : hash_name(name), messages[i]};
    if (known == nullptr || name.empty() || !is(messages[i], MessageType::alive)) continue;
    known->prefetch(routed_messages[i].subject);
    if (updates_likely) shard.members.prefetch(routed_messages[i].subject);
    routed_messages[i].sum = known->sum_of(messages[i]);
  }
  if (known == nullptr) return messages.size();
  const auto old = [&](const RoutedMessage& routed) {
    return routed.sum != KnownAlives::Sum::none && known->contains(routed.subject, routed.sum);
  };
  const std::span<RoutedMessage> all = std::span(routed_messages).first(messages.size());
  return messages.size() - std::ranges::remove_if(all, old).size();
}

// Routes a ping to the same shard as the suspect or dead message about a hosted member that shares
// its datagram. The ack carries the refutation only if the member's owner shard sends it. The ack
// may be the only way to deliver the refutation, because a node that was cut off has no peers to
// gossip to.
void route_ping_with_accusation(ShardState& shard, std::span<const RoutedMessage> messages,
                                std::span<Route> routes) {
  if (messages.size() != 2) return;
  for (const std::size_t i : {0, 1}) {
    const Bytes accusation = messages[i].message;
    const bool accuses = is(accusation, MessageType::dead) || is(accusation, MessageType::suspect);
    if (!accuses || !is(messages[1 - i].message, MessageType::ping)) continue;
    if (shard.hosted.find(peek_node(accusation)) != nullptr) routes[1 - i].owner = routes[i].owner;
  }
}

// Applies each message that this shard owns, and forwards the others to their owners in batches.
// Order is preserved per shard, but not across shards.
void route_to_owners(ShardState& shard, Components& components, Instant now,
                     std::span<const RoutedMessage> messages, const Endpoint& from) {
  std::array<Route, prefetch_batch_size> routes;
  std::uint32_t owners = 0;
  for (std::size_t i = 0; i < messages.size(); ++i) {
    routes[i] = route_of(shard, messages[i].message);
  }
  route_ping_with_accusation(shard, messages, routes);
  for (const Route& route : std::span(routes).first(messages.size())) {
    owners |= 1u << static_cast<unsigned>(route.owner);
  }
  for (; owners != 0; owners &= owners - 1) {
    const ShardId owner{static_cast<std::uint8_t>(std::countr_zero(owners))};
    std::array<RoutedMessage, prefetch_batch_size> routed_messages;
    std::size_t count = 0;
    for (std::size_t i = 0; i < messages.size(); ++i) {
      if (routes[i].owner != owner) continue;
      routed_messages[count++] = {routes[i].subject, messages[i].message, messages[i].sum};
    }
    const std::span<RoutedMessage> share = std::span(routed_messages).first(count);
    if (owner == shard.id) {
      apply_routed_messages(shard, components, now, from, share);
    } else {
      post_batch(shard, owner, from, share);
    }
  }
}

void dispatch_messages(ShardState& shard, Components& components, Instant now,
                       std::span<RoutedMessage> messages, const Endpoint& from) {
  if (shard.alone()) return apply_routed_messages(shard, components, now, from, messages);
  route_to_owners(shard, components, now, messages, from);
}

// Anti-amplification: drops the requests that exceed the allowance for a datagram of `bytes` bytes.
// Compacts `messages` in place and returns the number kept.
std::size_t limit_amplification(std::span<Bytes> messages, std::size_t bytes,
                                ClusterProtocol protocol) {
  const bool serf = protocol == ClusterProtocol::serf;
  std::size_t pings = 0, exchanges = 0, id_bytes = 0, queries = 0, relays = 0, kept = 0;
  for (const Bytes message : messages) {
    const auto type = std::to_integer<std::uint8_t>(message.front());
    bool surplus = false;
    if (type == static_cast<std::uint8_t>(MessageType::ping) ||
        type == static_cast<std::uint8_t>(MessageType::indirect_ping)) {
      surplus = ++pings > pings_max || message.size() > ping_expansion_max * bytes;
    } else if (type == sync_message_type || type == extension_message_type) {
      // Direct requests are zero-padded to the size of the response, so they compress well.
      if (type == extension_message_type && !is_extension<DirectMessageFrame>(message))
        id_bytes += message.size();
      surplus = ++exchanges > exchanges_max + bytes / bytes_per_exchange ||
                id_bytes > id_expansion_max * bytes + id_bytes_allowance;
    } else if (serf && is_serf(message, SerfType::query)) {
      surplus = ++queries > queries_max + bytes / bytes_per_query ||
                message.size() > query_expansion_max * bytes;
    } else if (serf && is_serf(message, SerfType::relay)) {
      surplus = ++relays > relays_per_datagram_max;
    }
    if (!surplus) messages[kept++] = message;
  }
  return kept;
}

// Prefetches a datagram. A device or another core wrote it, and parsing does not read it
// sequentially.
void prefetch_datagram(Bytes datagram) {
  constexpr std::size_t bytes_max = 2'048;
  for (std::size_t at = 0; at < std::min(datagram.size(), bytes_max); at += cache_line_bytes) {
    __builtin_prefetch(datagram.data() + at);
  }
}

// Returns true if the datagram was a message of the sender logs.
bool apply_packet(ShardState& shard, Components& components, Instant now, const RxPacket& packet,
                  bool updates_likely) {
  ++shard.counters.packets_in;
  shard.counters.bytes_in += packet.bytes.size();
  shard.envelope_decoder.reset();
  if (const std::string& fleet = shard.options.fleet_label;
      !fleet.empty() && label_of(packet.bytes) == fleet) {
    const Bytes message = open_fleet_packet(shard, now, packet);
    if (!message.empty() && !apply_fleet_message(shard, components, now, packet.from, message))
      ++shard.counters.packets_dropped;
    return false;
  }
  const EnvelopeDecoder::Result result = shard.envelope_decoder.decode_envelope(
      packet.bytes, shard.policy, shard.cipher, shard.parts, shard.freshness.kinds);
  if (result.envelope.kind != EnvelopeKind::plain &&
      !witness_datagram(shard, now, {packet.from}, result.envelope,
                        shard.parts.first(result.parts))) {
    return false;
  }
  if (result.faulty) {
    ++shard.counters.packets_dropped;
    shard.counters.packets_decrypt_failed += std::string_view(result.fault.layer) == "encryption";
    // Include the label, so that the log shows which cluster the packet came from.
    shard.report.trace(
        now, TraceKind::packet_dropped,
        {.name = label_of(packet.bytes), .endpoint = packet.from, .error = result.fault},
        shard.counters);
  }
  // A log message is a whole datagram. In a compound or compressed, it could be used for
  // amplification, and apply_message() drops it.
  if (result.parts == 1 && shard.parts[0].front() == std::byte{log_message_type} &&
      shard.parts[0].size() <= packet.bytes.size()) {
    components.logs.on_message(now, shard.parts[0], packet.from);
    return true;
  }
  const std::size_t allowed = limit_amplification(shard.parts.first(result.parts),
                                                  packet.bytes.size(), shard.options.protocol);
  shard.counters.messages_dropped += result.parts - allowed;
  std::span<const Bytes> parts = shard.parts.first(allowed);
  if (parts.size() == 1) {
    RoutedMessage routed{.message = parts.front()};
    // A single message, such as a ping, needs neither prefetching nor ordering.
    if (shard.alone()) {
      apply_message(shard, components, now, routed, packet.from);
    } else {
      route_to_owners(shard, components, now, std::span(&routed, 1), packet.from);
    }
    return false;
  }
  while (!parts.empty()) {
    const std::size_t count = std::min(parts.size(), prefetch_batch_size);
    std::array<RoutedMessage, prefetch_batch_size> routed_messages;
    dispatch_messages(
        shard, components, now,
        std::span(routed_messages)
            .first(drop_known_alives(shard, parts.first(count), routed_messages, updates_likely)),
        packet.from);
    parts = parts.subspan(count);
  }
  return false;
}

}  // namespace

void apply_routed_messages(ShardState& shard, Components& components, Instant now,
                           const Endpoint& from, std::span<RoutedMessage> routed_messages) {
  prefetch_rows(shard, routed_messages);
  if (!shard.options.plain_memberlist()) order_queries(shard, routed_messages);
  for (const RoutedMessage& routed : routed_messages)
    apply_message(shard, components, now, routed, from);
}

PacketsTaken apply_packets(ShardState& shard, Components& components, Instant now,
                           std::span<const RxPacket> packets, const Budget& budget) {
  PacketsTaken taken;
  std::uint64_t applied = shard.counters.alive_messages_applied;
  for (const RxPacket& packet : packets) {
    if (shard.out.packets_left() < shard.out.packets_reserved() + replies_typical) break;
    if (++taken.count < packets.size()) prefetch_datagram(packets[taken.count].bytes);
    // Updates arrive in bursts: if the last packet had one, this packet probably does too.
    const std::uint64_t before = std::exchange(applied, shard.counters.alive_messages_applied);
    taken.log_messages +=
        apply_packet(shard, components, now, packet, shard.alone() && applied > before);
    if (budget.spent()) break;
  }
  return taken;
}

}  // namespace starling
