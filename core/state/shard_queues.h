// Messages between the shards of one node, sent through one byte ring per ordered pair of shards.
//
// A shard treats other shards like peers. It forwards network messages as raw bytes, and the
// member's owner decodes and applies them as if it had received them itself. A full ring drops and
// counts the record, as a socket would, so a shard never blocks on another. Anti-entropy repairs
// dropped network messages. Application commands are small: part of each ring is reserved for them,
// and no command is accepted unless that space is free. A shard that waits for a response resends
// its request (state/shard_requests.h).
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "core/api/options.h"
#include "core/base/hash.h"
#include "core/base/record.h"
#include "core/base/ring.h"
#include "core/base/time.h"
#include "core/state/bucket_map.h"
#include "core/state/hosted.h"
#include "core/swim/known_alives.h"
#include "wire/base/types.h"

namespace starling {

// The receiver of a message within a shard: the shard itself, or one of its components.
enum class Channel : std::uint8_t {
  shard,
  coordinates,
  gossip,
  membership,
  event_gossip,
  sync,
  keys,
  query,
  messaging,
  stats
};

// The messages of a channel are the structs of one namespace, and `Any` is their variant. That
// namespace declares `ChannelRecords<...> records_of(const auto&)`, so that ShardQueues::send()
// finds the channel by argument-dependent lookup. Types marked `low_priority` may not use the
// reserved part of the ring: forwarded network messages, and others that are similarly frequent.
template <Channel id, class Any>
struct ChannelRecords : Records<Channel, Any> {
  static constexpr Channel channel = id;
};

namespace shard_messages {

// Messages received in one datagram; see read_batch.
struct MessageBatch {
  Endpoint from;
  Bytes routed_messages;
  static constexpr auto views = std::tuple(&MessageBatch::routed_messages);
  static constexpr bool low_priority = true;
};

// A record that only the detector can read; see core/detector/messages.h.
struct Detector {
  Bytes record;
  static constexpr auto views = std::tuple(&Detector::record);
};
struct DetectorBulk {
  Bytes record;
  static constexpr auto views = std::tuple(&DetectorBulk::record);
  static constexpr bool low_priority = true;
};

// A record that only the sender logs can read; see core/events/messages.h.
struct Logs {
  Bytes record;
  static constexpr auto views = std::tuple(&Logs::record);
  static constexpr bool low_priority = true;
};

// An unmodified command record, forwarded to the shard that owns its subject.
struct Command {
  Bytes record;
  static constexpr auto views = std::tuple(&Command::record);
};
// Changes the health score of a hosted member whose home is the receiving shard.
struct Health {
  HostedId id{};
  std::int32_t change = 0;
  static constexpr bool low_priority = true;
};

using Any = std::variant<MessageBatch, Detector, DetectorBulk, Logs, Command, Health>;
using Codec = ChannelRecords<Channel::shard, Any>;
Codec records_of(const auto& message);

}  // namespace shard_messages

// Returns the channel of a record from ShardQueues::drain().
inline Channel channel_of(Bytes record) {
  return shard_messages::Codec::header_of(record);
}

// A network message for another shard, with the hash of its subject. The hash lets the receiver
// prefetch the rows of a whole batch before it applies the first message.
struct RoutedMessage {
  NameHash subject{};  // 0 if the message is not about a member
  Bytes message;
  KnownAlives::Sum sum{};  // checksum of an alive message, if already computed
};
// Limit on messages per batch. Each message may require a response from the receiver.
inline constexpr std::size_t batch_messages_max = 32;
// Unpacks a batch in order and returns the number of messages. Their views point into the batch.
std::size_t read_batch(Bytes batch, std::span<RoutedMessage, batch_messages_max> routed_messages);

// Flow control for commands that shard 0 forwards to other shards.
struct CommandFlow {
  // Limit on the commands forwarded to one shard and not yet completed.
  static constexpr std::uint32_t ahead_max = 64;
  std::array<std::uint32_t, shards_max> sent{};  // shard 0 only: commands forwarded to each shard
  std::uint32_t taken = 0;                       // commands that this shard has received
};

// One shard's ends of all its rings. Move-only; used only on the shard's thread.
class ShardQueues {
 public:
  // Indexed by shard id. The entries at the shard's own id are unused.
  struct Ends {
    std::vector<RingWriter> to;
    std::vector<RingReader> from;
  };
  ShardQueues() = default;
  explicit ShardQueues(Ends ends) : ends_(std::move(ends)) {}

  // Returns false if the ring is full. The message is then dropped.
  template <class Kind>
  bool send(ShardId to, const Kind& shard_message) {
    using Codec = decltype(records_of(shard_message));
    constexpr bool low_priority = requires {
      Kind::low_priority;
    };
    if (!has_space(to, Codec::bytes(shard_message), low_priority)) return false;
    if (!Codec::send(ring_to(to), Codec::channel, shard_message)) return false;
    record_written(to);
    return true;
  }
  // Sends a MessageBatch of 1 to batch_messages_max messages, each smaller than 64 KiB.
  bool send_batch(ShardId to, const Endpoint& from, std::span<const RoutedMessage> routed_messages);

  // Calls on_shard_message(ShardId from, Bytes record) for at most records_max records per
  // sender. Returns true if more records may remain.
  template <class OnShardMessage>
  bool drain(std::size_t records_max, OnShardMessage&& on_shard_message) {
    bool more = false;
    for (std::size_t i = 0; i < ends_.from.size(); ++i) {
      const std::size_t count = ends_.from[i].drain(records_max, [&](Bytes record) {
        on_shard_message(ShardId{static_cast<std::uint8_t>(i)}, record);
      });
      more |= count == records_max;
    }
    return more;
  }
  // Whether any incoming ring holds a message.
  bool waiting() const {
    for (const RingReader& ring : ends_.from) {
      if (!ring.empty()) return true;
    }
    return false;
  }
  // Whether every outgoing ring has space for the messages that one command can cause.
  bool accepts_commands() const;
  // Whether every outgoing ring has ample free space, so that a stream that feeds the rings may
  // continue.
  bool has_headroom() const;
  // The same, for the ring to one other shard.
  bool has_headroom(ShardId to) const;
  // Returns a bit mask of the shards written to since the last call. They may need a wakeup.
  std::uint32_t take_written() { return std::exchange(written_, 0); }

 private:
  RingWriter& ring_to(ShardId shard) { return ends_.to[static_cast<std::size_t>(shard)]; }
  // Whether the ring to shard `to` has space for a record of this size.
  bool has_space(ShardId to, std::size_t bytes, bool low_priority) const;
  void record_written(ShardId to) { written_ |= 1u << static_cast<unsigned>(to); }

  Ends ends_;
  std::uint32_t written_ = 0;
};

// All rings of a node's shards.
std::vector<ShardQueues> make_shard_queues(Arena& arena, std::uint32_t shards,
                                           std::size_t ring_bytes);
std::size_t shard_queues_footprint(std::uint32_t shards, std::size_t ring_bytes);

}  // namespace starling
