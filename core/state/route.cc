#include "core/state/route.h"

#include "wire/extension.h"
#include "wire/serf_messages.h"
#include "wire/sync.h"

namespace starling {

namespace {

template <class Message>
std::string_view subject_of(const Decoded<Message>& message) {
  return message ? message->node : std::string_view{};
}

Route route_by_subject(const ShardState& shard, std::string_view subject) {
  if (subject.empty()) return {shard.id};
  const NameHash hash = hash_name(subject);
  return {shard.buckets.owner(hash), hash};
}

Route route_of_user_message(const ShardState& shard, Bytes message) {
  if (message.empty() || shard.options.plain_memberlist()) return {shard.id};
  const Bytes body = message.subspan(1);
  std::string_view subject;
  switch (static_cast<SerfType>(message.front())) {
    case SerfType::leave:
      subject = subject_of(decode_leave_intent(body));
      break;
    case SerfType::join:
      subject = subject_of(decode_join_intent(body));
      break;
    case SerfType::user_event:
    case SerfType::query:
    case SerfType::query_response:
      return {shard_zero};
    default:
      return {shard.id};
  }
  return route_by_subject(shard, subject);
}

// See sync/member_pull.h.
ShardId owner_of_sync(const ShardState& shard, Bytes body) {
  const auto message = read_message<SyncMessage>(body);
  if (!message) return shard.id;
  if (const auto* const sums = std::get_if<SumsRequest>(&message->body))
    return shard.buckets.owner(NameHash{sums->prefix});
  if (const auto* const page = std::get_if<PageRequest>(&message->body))
    return shard.buckets.owner(NameHash{page->range.first});
  return message->is_response() ? owner_of(shard, SequenceNumber{message->id}) : shard_zero;
}

// Slow path for messages whose layout differs from Go's encoding: decodes the whole message.
std::string_view decoded_subject(ShardState& shard, Bytes message) {
  const Bytes body = message.subspan(1);
  shard.decode_scratch.reset();
  switch (static_cast<MessageType>(message.front())) {
    case MessageType::alive:
      return subject_of(decode_alive(body, shard.decode_scratch));
    case MessageType::suspect:
      return subject_of(decode_suspect(body, shard.decode_scratch));
    case MessageType::dead:
      return subject_of(decode_dead(body, shard.decode_scratch));
    default:
      return {};
  }
}

}  // namespace

ShardId owner_of(const ShardState& shard, SequenceNumber sequence) {
  const std::uint32_t shard_id = to_number(sequence) >> 24;
  return shard_id < shard.shards ? ShardId{static_cast<std::uint8_t>(shard_id)} : shard.id;
}

Route route_of(ShardState& shard, Bytes message) {
  if (message.empty()) return {shard.id};
  const Bytes body = message.subspan(1);
  if (message.front() == std::byte{sync_message_type}) return {owner_of_sync(shard, body)};
  if (is_about_members(message)) return {shard.id};
  if (message.front() == std::byte{extension_message_type}) return {shard_zero};
  switch (static_cast<MessageType>(message.front())) {
    case MessageType::alive:
    case MessageType::suspect:
    case MessageType::dead: {
      const std::string_view subject = peek_node(message);
      return route_by_subject(shard, subject.empty() ? decoded_subject(shard, message) : subject);
    }
    case MessageType::ack: {
      shard.decode_scratch.reset();
      const Decoded<Ack> ack = decode_ack(body, shard.decode_scratch);
      return {ack ? owner_of(shard, ack->sequence) : shard.id};
    }
    case MessageType::nack: {
      const Decoded<Nack> nack = decode_nack(body);
      return {nack ? owner_of(shard, nack->sequence) : shard.id};
    }
    case MessageType::user:
      return route_of_user_message(shard, body);
    default:
      return {shard.id};
  }
}

void post_batch(ShardState& shard, ShardId to, const Endpoint& from,
                std::span<const RoutedMessage> routed_messages) {
  const bool sent = shard.queues.send_batch(to, from, routed_messages);
  (sent ? shard.counters.shard_messages_sent : shard.counters.shard_messages_dropped) +=
      routed_messages.size();
}

}  // namespace starling
