// StreamCable carries TCP streams between two ShardedNodes in tests.
//
// Each stream operation of one node becomes a stream event of the other, in order. Connections to
// any other endpoint are refused.
#pragma once

#include <cerrno>
#include <functional>
#include <optional>
#include <vector>

#include "tests/support/sharded_node.h"

namespace starling::test {

class StreamCable {
 public:
  // Returns whether dialing `to` reaches the node.
  using Reaches = std::function<bool(const Endpoint& to)>;
  StreamCable(ShardedNode& a, Reaches to_a, ShardedNode& b, Reaches to_b)
      : ends_{{{&a, std::move(to_a)}, {&b, std::move(to_b)}}} {}

  // Forwards stream operations until neither node has any left.
  void carry() {
    for (bool more = true; more;) {
      more = false;
      for (std::size_t i = 0; i < 2; ++i) {
        for (const StreamOp& op : ends_[i].node->take_stream_ops()) {
          more = true;
          forward_op(i, op);
        }
      }
    }
  }
  // Returns the bytes transferred in both directions.
  std::size_t bytes() const { return bytes_; }

 private:
  struct End {
    ShardedNode* node;
    Reaches reachable_at;
  };
  struct Stream {
    std::array<std::optional<StreamId>, 2> ids;  // empty once that side has closed the stream
  };

  void forward_op(std::size_t side, const StreamOp& op) {
    const std::size_t other = 1 - side;
    ShardedNode& near = *ends_[side].node;
    ShardedNode& far = *ends_[other].node;
    if (op.kind == StreamOp::Kind::connect) {
      if (!ends_[other].reachable_at(op.to)) {
        return near.stream_event({.kind = StreamEvent::Kind::failed,
                                  .stream = op.stream,
                                  .peer = op.to,
                                  .bytes = {},
                                  .error_number = ECONNREFUSED});
      }
      Stream stream;
      stream.ids[side] = op.stream;
      stream.ids[other] =
          StreamId{stream_accepted_bit | static_cast<std::uint32_t>(streams_.size() + 1)};
      streams_.push_back(stream);
      far.stream_event({.kind = StreamEvent::Kind::accepted,
                        .stream = *stream.ids[other],
                        .peer = {near.options().advertise.address, 40'000},
                        .bytes = {}});
      return near.stream_event(
          {.kind = StreamEvent::Kind::connected, .stream = op.stream, .peer = op.to, .bytes = {}});
    }
    const auto found = std::ranges::find_if(
        streams_, [&](const Stream& stream) { return stream.ids[side] == op.stream; });
    if (found == streams_.end()) return;
    const std::size_t index = static_cast<std::size_t>(found - streams_.begin());
    if (op.kind == StreamOp::Kind::write) {
      bytes_ += op.bytes.size();
      deliver(index, other, StreamEvent::Kind::readable, op.bytes);
      return deliver(index, side, StreamEvent::Kind::written, {});
    }
    if (op.kind == StreamOp::Kind::keep) return;
    streams_[index].ids[side].reset();
    deliver(index, other, StreamEvent::Kind::closed, {});
  }

  void deliver(std::size_t index, std::size_t side, StreamEvent::Kind kind, Bytes bytes) {
    const std::optional<StreamId> id = streams_[index].ids[side];
    if (!id) return;
    ends_[side].node->stream_event({.kind = kind, .stream = *id, .peer = {}, .bytes = bytes});
  }

  std::array<End, 2> ends_;
  std::vector<Stream> streams_;
  std::size_t bytes_ = 0;
};

}  // namespace starling::test
