#include "tests/support/hand_node.h"

namespace starling::test {

namespace {
constexpr std::size_t manual_tx_buffers_max = 256;
}

HandNode::HandNode(const EngineOptions& options)
    : options_(options),
      memory_(Engine::footprint(options) + 4096),
      buffers_(manual_tx_buffers_max * options.tx_buffer_bytes()) {
  auto engine = Engine::create(options, memory_.arena().bytes(Engine::footprint(options)), now_);
  CHECK(engine.has_value());
  engine_.emplace(std::move(*engine));
}

PollResult HandNode::poll(std::size_t shard, std::span<const Bytes> datagrams,
                          std::size_t tx_buffers) {
  CHECK(tx_buffers <= manual_tx_buffers_max);
  std::vector<TxPacket> tx(tx_buffers);
  for (std::size_t i = 0; i < tx.size(); ++i) {
    tx[i].buffer =
        MutableBytes(buffers_).subspan(i * options_.tx_buffer_bytes(), options_.tx_buffer_bytes());
  }
  std::vector<RxPacket> rx;
  for (const Bytes bytes : datagrams) {
    rx.push_back({.from = {IpAddress::v4(127, 0, 0, 9), 7946}, .bytes = bytes, .user_data = 0});
  }
  const PollResult result = engine_->shards()[shard].poll(now_, rx, tx);
  packets_ += result.tx_count;
  for (const StreamOp& op : engine_->shards()[shard].take_stream_ops()) ++ops_[op.kind];
  return result;
}

void HandNode::poll_all(int rounds) {
  for (int round = 0; round < rounds; ++round) {
    now_ += std::chrono::milliseconds(1);
    for (std::size_t shard = 0; shard < options_.shards; ++shard) poll(shard);
  }
}

std::size_t HandNode::drain() {
  return engine_->events().drain(1'000'000,
                                 [&](const Event& event) { events_.emplace_back(event); });
}

Stats HandNode::stats() {
  constexpr std::uint64_t request_id = 0x7374'6174;
  while (!command({.request_id = request_id, .what = commands::Stats{}})) poll_all();
  for (int round = 0; round < 100'000; ++round) {
    poll_all();
    const std::size_t before = events_.size();
    drain();
    for (std::size_t i = before; i < events_.size(); ++i) {
      const auto* const answer = events_[i].as<events::Stats>();
      if (answer != nullptr && answer->request_id == request_id) return answer->stats;
    }
  }
  CHECK(false && "no response to the stats command");
}

std::size_t HandNode::stream_ops(StreamOp::Kind kind) const {
  const auto found = ops_.find(kind);
  return found == ops_.end() ? 0 : found->second;
}

}  // namespace starling::test
