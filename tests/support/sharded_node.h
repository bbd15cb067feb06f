// ShardedNode is an engine with several shards and no network; compare lone_node.h.
//
// The shards are polled round-robin until none has messages or work left. The packets of all shards
// are collected in one list.
#pragma once

#include <set>

#include "tests/support/lone_node.h"
#include "wire/envelope.h"

namespace starling::test {

class ShardedNode {
 public:
  ShardedNode(EngineOptions options, std::uint32_t shards);

  Instant now() const { return now_; }
  const EngineOptions& options() const { return options_; }

  // Receives one datagram on the socket of `shard`.
  void receive(std::size_t shard, Bytes datagram,
               const Endpoint& from = {IpAddress::v4(127, 0, 0, 9), 7946});
  template <class Message>
  void receive_message(std::size_t shard, const Message& message) {
    std::array<std::byte, 4096> buffer;
    Writer out(buffer);
    encode(message, out);
    receive(shard, out.written());
  }
  void advance(Duration duration);
  void command(const Command& command);
  void stream_event(const StreamEvent& event);
  // This shard does not poll, so its queues fill.
  std::optional<std::size_t> stalled_shard;

  std::vector<SentPacket> take_packets() { return std::exchange(packets_, {}); }
  std::vector<ByteVector> take_messages(MessageType type);
  std::vector<StreamOp> take_stream_ops() { return std::exchange(ops_, {}); }
  std::vector<CapturedEvent> take_events() { return std::exchange(events_, {}); }
  Stats stats();

 private:
  void poll_all();
  bool poll(std::size_t shard, std::span<const RxPacket> rx);

  EngineOptions options_;
  std::unique_ptr<ArenaBlock> memory_;
  Instant now_{std::chrono::seconds(1000)};
  std::vector<Instant> due_;
  std::vector<std::byte> buffers_, workspace_;
  std::vector<Bytes> parts_;
  std::optional<Cipher> cipher_;
  std::vector<SentPacket> packets_;
  std::vector<StreamOp> ops_;
  std::vector<CapturedEvent> events_;
  std::optional<Engine> engine_;
};

}  // namespace starling::test
