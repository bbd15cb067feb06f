// LoneNode is an engine without a network. A test feeds it datagrams and inspects its decoded
// output.
//
// Time advances only on request. All outgoing packets and stream operations are collected in order,
// and the test acts as the peer.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/engine/engine.h"
#include "tests/support/arena_block.h"
#include "tests/support/vectors.h"

namespace starling::test {

struct SentPacket {
  Endpoint to;
  ByteVector bytes;                  // the raw datagram
  std::vector<ByteVector> messages;  // the decoded messages, each with its type byte
  bool ungrouped = false;
};

// An event that owns a copy of the data that its views refer to.
//
// Each accessor returns the field of that name, or an empty value if the event's kind has no such
// field.
class CapturedEvent {
 public:
  explicit CapturedEvent(const Event& event);

  template <class Kind>
  const Kind* as() const {
    return event_.as<Kind>();
  }
  template <class Kind>
  bool is() const {
    return as<Kind>() != nullptr;
  }
  bool is(TraceKind kind) const { return is<events::Trace>() && as<events::Trace>()->kind == kind; }
  bool is(MemberEventKind change) const {
    return is<events::Member>() && as<events::Member>()->change == change;
  }

#define FIELD(type, name)                                                 \
  type name() const {                                                     \
    type found{};                                                         \
    std::visit(                                                           \
        [&found](const auto& kind) {                                      \
          if constexpr (requires { kind.name; }) found = type(kind.name); \
        },                                                                \
        event_.what);                                                     \
    return found;                                                         \
  }
  FIELD(std::string, name)
  FIELD(std::string, from)
  FIELD(std::string, text)
  FIELD(std::uint64_t, request_id)
  FIELD(std::uint64_t, number)
  FIELD(CommandResult, result)
  FIELD(LamportTime, time)
  FIELD(Endpoint, endpoint)
  FIELD(Stats, stats)
  FIELD(WireError, error)
  FIELD(std::uint32_t, filter_count)
  FIELD(std::optional<MemberEventKind>, change)
#undef FIELD
  ByteVector payload() const;

 private:
  std::shared_ptr<const ByteVector> record_;  // shared, so that copies stay valid
  Event event_;
};

class LoneNode {
 public:
  explicit LoneNode(EngineOptions options);

  // Returns options for a node at 127.0.0.1:7946 with small capacities, no compression and LAN
  // timing.
  static EngineOptions options_named(std::string name);

  const EngineOptions& options() const { return options_; }
  Shard& shard() { return engine_->shard(); }
  Instant now() const { return now_; }

  // Receives one datagram from `from`, by default 127.0.0.9:7946.
  void receive(Bytes datagram, std::optional<Endpoint> from = std::nullopt);
  // Encodes a message and receives it as a datagram.
  template <class Message>
  void receive_message(const Message& message) {
    std::array<std::byte, 4096> buffer;
    Writer out(buffer);
    encode(message, out);
    receive(out.written());
  }
  // Advances time by `later` without polling, then receives `count` copies of `datagram` in one
  // poll.
  void receive_burst(Bytes datagram, std::size_t count, Duration later);
  // Advances time, polling at every deadline that the node requests.
  void advance(Duration duration);
  // Polls once without input.
  void poll() { poll({}); }

  void command(const Command& command);
  void stream_event(const StreamEvent& event);

  std::vector<SentPacket> take_packets();
  // Takes all packets sent since the last take, and returns their messages of the given type.
  std::vector<ByteVector> take_messages(MessageType type);
  std::vector<StreamOp> take_stream_ops();
  std::vector<CapturedEvent> take_events();
  // Returns the number of bytes that the node has released since the last call.
  // Ranges above `range_bytes_max`, such as whole rings and queues, are not counted.
  std::size_t take_idle_bytes(std::size_t range_bytes_max);
  // Returns the current stats.
  Stats stats();

  Budget budget;  // of every poll

 private:
  void poll(std::span<const RxPacket> rx);
  void collect(const PollResult& result, std::span<TxPacket> tx_buffers);

  EngineOptions options_;
  std::unique_ptr<ArenaBlock> memory_;
  Instant now_{};
  Instant next_due_{};
  std::vector<std::byte> buffers_, workspace_;
  std::vector<Bytes> parts_;
  std::vector<SentPacket> packets_;
  std::vector<StreamOp> ops_;
  std::vector<CapturedEvent> events_;
  std::optional<Engine> engine_;
  // For decoding sent packets.
  EnvelopePolicy policy_;
  Cipher cipher_;
};

}  // namespace starling::test
