// Outbox collects the output of one poll: filled packets and stream operations, as plain arrays.
//
// The caller lends tx buffers, the shard fills them in order, and the caller sends them. The
// production loop, embedding applications, the simulator and the tests all read the same arrays. No
// tx buffers are available between polls, so stream event handlers defer datagrams to a timer.
//
// Owned by the shard; single-threaded.
#pragma once

#include <algorithm>
#include <span>

#include "core/api/packets.h"
#include "core/api/streams.h"
#include "core/base/arena.h"
#include "wire/base/check.h"

namespace starling {

// The maximum number of streams that a shard dials outside its sessions. Their operations need
// space in the outbox too.
inline constexpr std::uint32_t liveness_connections_max = 64;

class Outbox {
 public:
  Outbox(Arena& arena, std::size_t stream_ops_max)
      : ops_(arena.make_zeroed<StreamOp>(stream_ops_max)) {}

  void lend(std::span<TxPacket> tx_buffers) {
    tx_buffers_ = tx_buffers;
    filled_ = 0;
    for_timers_ = packets_reserved();
  }
  std::size_t packets_left() const { return tx_buffers_.size() - filled_; }
  std::size_t filled() const { return filled_; }
  // The number of tx buffers reserved for timers: 16, or half if there are fewer than 32. A poll
  // stops processing packets and shard messages when only these remain. packet() does not return
  // them until begin_timers() is called.
  std::size_t packets_reserved() const { return std::min<std::size_t>(16, tx_buffers_.size() / 2); }
  void begin_timers() { for_timers_ = 0; }

  // Whether packet() would return nullptr.
  bool full() const { return packets_left() <= for_timers_; }
  // Returns the next tx buffer, addressed to `to`, or nullptr if none is left. Call commit() after
  // filling it.
  TxPacket* packet(const Endpoint& to) {
    if (full()) return nullptr;
    TxPacket& tx_buffer = tx_buffers_[filled_];
    tx_buffer.to = to;
    tx_buffer.bytes = 0;
    return &tx_buffer;
  }
  void commit(std::size_t bytes) {
    tx_buffers_[filled_].bytes = static_cast<std::uint32_t>(bytes);
    ++filled_;
  }
  // Keeps the last packet of this poll, if any, out of a UDP_SEGMENT send with later ones.
  void ungroup_last() {
    if (filled_ > 0) tx_buffers_[filled_ - 1].ungrouped = true;
  }

  // Whether there is space for the operations of another stream event, which are few. More than
  // half of the array must be free. That half is enough for a poll, which causes at most a connect,
  // a write and a close per session.
  bool accepts_stream_events() const { return ops_.size() - op_count_ > ops_.size() / 2; }
  void stream(const StreamOp& op) {
    CHECK(op_count_ < ops_.size());
    ops_[op_count_++] = op;
  }
  std::span<const StreamOp> take_stream_ops() {
    const std::span<const StreamOp> taken = ops_.subspan(taken_, op_count_ - taken_);
    taken_ = op_count_;
    return taken;
  }
  // Discards the operations that the caller has taken. Called at the start of every call into the
  // shard.
  void drop_taken_ops() {
    if (taken_ != op_count_) return;
    taken_ = op_count_ = 0;
  }

 private:
  std::span<TxPacket> tx_buffers_;
  std::size_t filled_ = 0;
  std::size_t for_timers_ = 0;  // tx buffers currently reserved for timers
  std::span<StreamOp> ops_;
  std::size_t op_count_ = 0;
  std::size_t taken_ = 0;
};

}  // namespace starling
