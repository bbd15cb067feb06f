// MessageReader: incrementally decodes a stream's decrypted, decompressed message, which is a type
// byte followed by the body.
//
// protocol/memberlist sections 5.3, 6.10 and 6.11. A push/pull is delivered item by item, and a
// user message as its bytes arrive. Ping, ack, error and liveness hello are small and are decoded
// whole. Owned by one InboundStream and used on its shard's thread. Does not allocate.
#pragma once

#include <array>
#include <optional>

#include "wire/liveness.h"
#include "wire/push_pull.h"

namespace starling {

// Receives the decoded items in order. Return false to refuse the rest of the message. Views are
// valid until the call returns. An error does not retract items that were already delivered; only
// `done` means that the message was complete.
class InboundSink {
 public:
  virtual ~InboundSink() = default;
  virtual bool on_push_pull_header(const PushPullHeader& header) = 0;
  virtual bool on_node(const NodeState& state) = 0;
  virtual bool on_user_state(Bytes part) = 0;
  virtual bool on_user_message_header(const UserHeader& header) = 0;
  virtual bool on_user_bytes(Bytes part) = 0;
  virtual bool on_ping(const Ping& ping) = 0;
  virtual bool on_ack(const Ack& ack) = 0;
  virtual bool on_error_message(const ErrorMessage& message) = 0;
  virtual bool on_liveness_hello(const LivenessHello& message) = 0;
  // Announces the nodes that on_node() will receive next, so that the sink can prefetch their rows.
  virtual void expect_nodes(std::span<const NodeState>) {}
};

enum class StreamProgress : std::uint8_t { more, done, refused };

class MessageReader {
 public:
  struct Limits {
    PushPullLimits push_pull;
    std::int64_t user_message_bytes_max;
  };
  // `carry` buffers an item that spans chunks and limits the item size. It must outlive the reader.
  MessageReader(const Limits& limits, MutableBytes carry);
  void reset();

  // Consumes the whole chunk and ignores bytes after the message. An error or a refusal is final.
  // Errors: unsupported for a type that cannot start a stream, and any error in the body.
  Decoded<StreamProgress> feed(Bytes chunk, InboundSink& sink);
  // Returns true once the type byte has been read.
  bool started() const { return stage_ != Stage::type; }

 private:
  enum class Stage : std::uint8_t {
    type,
    push_pull,
    user_header,
    user_body,
    small_message,
    liveness,
    done,
    refused,
    failed,
  };

  void begin(MessageType type);
  void read_push_pull(Bytes chunk, InboundSink& sink);
  void read_user_header(Bytes& chunk, InboundSink& sink);
  void read_user_body(Bytes& chunk, InboundSink& sink);
  void read_small_message(Bytes& chunk, InboundSink& sink);
  void read_liveness_hello(Bytes& chunk, InboundSink& sink);
  void settle(bool accepted);
  void fail(const WireError& error);

  Limits limits_;
  MutableBytes carry_buffer_;
  ValueCarry carry_;
  std::optional<PushPullReader> push_pull_;
  std::uint64_t user_bytes_left_ = 0;
  std::array<std::byte, liveness_hello_bytes> liveness_{};
  std::size_t liveness_bytes_ = 0;  // bytes received so far
  WireError error_;
  MessageType type_{};
  Stage stage_ = Stage::type;
};

}  // namespace starling
