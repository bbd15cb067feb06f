// Everything one turn of a shard produces: filled packets and stream operations, as plain arrays.
//
// The runner lends blank packets, the shard fills them from the front, the runner sends them. The
// production loop, an embedder, the simulator and the tests all read the same arrays. Between two
// turns there are no blanks: what a stream event has to say by datagram it leaves to a timer.
//
// Owned by the shard; one thread.
#pragma once

#include <algorithm>
#include <span>

#include "core/api/packets.h"
#include "core/api/streams.h"
#include "core/base/arena.h"
#include "wire/base/check.h"

namespace starling {

class Outbox {
 public:
  Outbox(Arena& arena, std::size_t stream_ops_max) : ops_(arena.make<StreamOp>(stream_ops_max)) {}

  void lend(std::span<TxPacket> tx_buffers) {
    tx_buffers_ = tx_buffers;
    filled_ = 0;
    for_timers_ = packets_reserved();
  }
  std::size_t packets_left() const { return tx_buffers_.size() - filled_; }
  std::size_t filled() const { return filled_; }
  // A turn stops taking received packets and mail when fewer blanks than this are left: they are
  // for timers. Of a few blanks half. Whatever one datagram asks for, it does not get them.
  std::size_t packets_reserved() const { return std::min<std::size_t>(16, tx_buffers_.size() / 2); }
  void begin_timers() { for_timers_ = 0; }

  // Whether packet() has none any more.
  bool full() const { return packets_left() <= for_timers_; }
  // The next blank packet, addressed; nullptr when none is left. Call commit() once it is filled.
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

  // A stream event leads to a few operations; a poll, to a connect, a write and a close of each
  // session at the most. So events are taken while there is room for a poll and as much again.
  bool takes_stream_events() const { return ops_.size() - op_count_ > ops_.size() / 2; }
  void stream(const StreamOp& op) {
    CHECK(op_count_ < ops_.size());
    ops_[op_count_++] = op;
  }
  std::span<const StreamOp> take_stream_ops() {
    const std::span<const StreamOp> taken = ops_.subspan(taken_, op_count_ - taken_);
    taken_ = op_count_;
    return taken;
  }
  // Called at the start of every call into the shard: what was taken before is forgotten.
  void drop_taken_ops() {
    if (taken_ != op_count_) return;
    taken_ = op_count_ = 0;
  }

 private:
  std::span<TxPacket> tx_buffers_;
  std::size_t filled_ = 0;
  std::size_t for_timers_ = 0;  // blanks that are held back
  std::span<StreamOp> ops_;
  std::size_t op_count_ = 0;
  std::size_t taken_ = 0;
};

}  // namespace starling
