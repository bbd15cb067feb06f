// A fake shard that echoes every datagram and every stream chunk.
#pragma once

#include <atomic>
#include <cstring>
#include <string>
#include <vector>

#include "core/engine/shard.h"

namespace starling::io {

class EchoShard {
 public:
  PollResult poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx) {
    PollResult result;
    polls.fetch_add(1, std::memory_order_relaxed);
    went_backwards = went_backwards || now < last;
    last = now;
    for (const RxPacket& packet : rx) {
      if (result.tx_count == tx.size() || result.rx_consumed == inbound_max) break;
      TxPacket& tx_buffer = tx[result.tx_count++];
      ++result.rx_consumed;
      std::memcpy(tx_buffer.buffer.data(), packet.bytes.data(), packet.bytes.size());
      tx_buffer.to = packet.from;
      tx_buffer.bytes = static_cast<std::uint32_t>(packet.bytes.size());
    }
    result.next_due = result.rx_consumed < rx.size() ? now : now + sleep;
    result.events_ready = result.rx_consumed > 0;
    return result;
  }
  void on_stream(Instant, const StreamEvent& event) {
    if (event.kind == StreamEvent::Kind::written)
      ops.push_back({.kind = StreamOp::Kind::close, .stream = event.stream, .to = {}, .bytes = {}});
    if (event.kind != StreamEvent::Kind::readable) return;
    held = std::string(as_text(event.bytes));
    ops.push_back(
        {.kind = StreamOp::Kind::write, .stream = event.stream, .to = {}, .bytes = as_bytes(held)});
  }
  bool owes_response(StreamId) const { return false; }
  bool accepts_stream_events() const { return true; }
  bool has_shard_messages() const { return false; }
  MutableBytes take_idle_memory() { return {}; }
  std::span<const StreamOp> take_stream_ops() {
    taken_ops = std::move(ops);
    ops.clear();
    return taken_ops;
  }

  Duration sleep = std::chrono::minutes(1);
  std::size_t inbound_max = 1000;  // datagrams per poll
  std::atomic<std::uint64_t> polls = 0;
  Instant last{};
  bool went_backwards = false;
  std::string held;
  std::vector<StreamOp> ops, taken_ops;
};

}  // namespace starling::io
