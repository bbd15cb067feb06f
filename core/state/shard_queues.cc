#include "core/state/shard_queues.h"

#include <algorithm>
#include <cstring>

namespace starling {

namespace {

// Precedes each message in a batch.
struct RoutingLabel {
  NameHash subject;
  KnownAlives::Sum sum;
  std::uint32_t bytes;
};

// A low-priority message must leave 1/8 of the maximum record size free in the ring.
constexpr std::size_t reserved_share = 8;
// Upper bound on the bytes that one command sends to one shard.
constexpr std::size_t command_message_bytes = 8'192;

// Size of the unused ring from a shard to itself. Every ring in use is larger.
constexpr std::size_t smallest_ring_bytes = 64;
std::size_t ring_bytes_of(std::size_t from, std::size_t to, std::size_t ring_bytes) {
  return from == to ? smallest_ring_bytes : ring_bytes;
}

}  // namespace

std::size_t read_batch(Bytes batch, std::span<RoutedMessage, batch_messages_max> routed_messages) {
  std::size_t count = 0;
  while (!batch.empty() && count < routed_messages.size()) {
    RoutingLabel label;
    CHECK(batch.size() >= sizeof label);
    std::memcpy(&label, batch.data(), sizeof label);
    batch = batch.subspan(sizeof label);
    CHECK(batch.size() >= label.bytes);
    routed_messages[count++] = {label.subject, batch.first(label.bytes), label.sum};
    batch = batch.subspan(label.bytes);
  }
  return count;
}

bool ShardQueues::has_space(ShardId to, std::size_t bytes, bool low_priority) const {
  const RingWriter& ring = ends_.to[static_cast<std::size_t>(to)];
  if (bytes > ring.record_bytes_max()) return false;
  return !low_priority || ring.space() >= bytes + ring.record_bytes_max() / reserved_share;
}

// Copies the messages directly into the ring, without an intermediate buffer.
bool ShardQueues::send_batch(ShardId to, const Endpoint& from,
                             std::span<const RoutedMessage> routed_messages) {
  std::size_t content = routed_messages.size() * sizeof(RoutingLabel);
  for (const RoutedMessage& routed : routed_messages) content += routed.message.size();
  const std::size_t bytes = shard_messages::Codec::bytes(shard_messages::MessageBatch{}) + content;
  if (!has_space(to, bytes, true)) return false;
  MutableBytes buffer = ring_to(to).claim(bytes);
  if (buffer.empty()) return false;
  const shard_messages::MessageBatch batch{
      .from = from, .routed_messages = buffer.last(content)};  // the content is written below
  buffer = buffer.subspan(shard_messages::Codec::write_struct(buffer, Channel::shard, batch));
  const auto append = [&buffer](Bytes part) {
    if (!part.empty()) std::memcpy(buffer.data(), part.data(), part.size());
    buffer = buffer.subspan(part.size());
  };
  for (const RoutedMessage& routed : routed_messages) {
    const RoutingLabel label{routed.subject, routed.sum,
                             static_cast<std::uint32_t>(routed.message.size())};
    append(std::as_bytes(std::span(&label, 1)));
    append(routed.message);
  }
  ring_to(to).commit();
  record_written(to);
  return true;
}

bool ShardQueues::accepts_commands() const {
  for (const RingWriter& ring : ends_.to) {
    if (ring.space() < std::min(ring.record_bytes_max(), command_message_bytes)) return false;
  }
  return true;
}

bool ShardQueues::has_headroom() const {
  for (const RingWriter& ring : ends_.to) {
    if (ring.record_bytes_max() < smallest_ring_bytes) continue;  // a shard's ring to itself
    if (ring.space() < ring.record_bytes_max() / 2) return false;
  }
  return true;
}

bool ShardQueues::has_headroom(ShardId to) const {
  const RingWriter& ring = ends_.to[static_cast<std::size_t>(to)];
  return ring.space() >= ring.record_bytes_max() / 2;
}

std::vector<ShardQueues> make_shard_queues(Arena& arena, std::uint32_t shards,
                                           std::size_t ring_bytes) {
  std::vector<ShardQueues::Ends> ends(shards);
  for (ShardQueues::Ends& end : ends) {
    end.to.reserve(shards);
    end.from.reserve(shards);
  }
  for (std::size_t from = 0; from < shards; ++from) {
    for (std::size_t to = 0; to < shards; ++to) {
      auto [writer, reader] = make_ring(arena, ring_bytes_of(from, to, ring_bytes));
      ends[from].to.push_back(std::move(writer));
      ends[to].from.push_back(std::move(reader));
    }
  }
  std::vector<ShardQueues> queues;
  for (ShardQueues::Ends& end : ends) queues.emplace_back(std::move(end));
  return queues;
}

std::size_t shard_queues_footprint(std::uint32_t shards, std::size_t ring_bytes) {
  Footprint sum;
  for (std::size_t from = 0; from < shards; ++from) {
    for (std::size_t to = 0; to < shards; ++to) {
      sum.add(ring_footprint(ring_bytes_of(from, to, ring_bytes)));
    }
  }
  return sum.total();
}

}  // namespace starling
