#include "tests/support/sharded_node.h"

#include "wire/envelope.h"

namespace starling::test {

namespace {
constexpr std::size_t shard_tx_buffers = 256;
}

ShardedNode::ShardedNode(EngineOptions options, std::uint32_t shards)
    : options_(std::move(options)) {
  options_.shards = shards;
  memory_ = std::make_unique<ArenaBlock>(Engine::footprint(options_) + 4096);
  cipher_.emplace(options_.keyring);
  workspace_.resize(EnvelopeDecoder::workspace_bytes({}));
  parts_.resize(4096);
  buffers_.resize(shard_tx_buffers * options_.tx_buffer_bytes());
  auto engine = Engine::create(options_, memory_->arena().bytes(Engine::footprint(options_)), now_);
  if (!engine) CHECK(false && "Engine::create rejected the test's options");
  engine_.emplace(std::move(*engine));
  due_.assign(shards, now_);
  poll_all();
}

void ShardedNode::receive(std::size_t shard, Bytes datagram, const Endpoint& from) {
  const RxPacket packet{.from = from, .bytes = datagram, .user_data = 0};
  poll(shard, std::span(&packet, 1));
  poll_all();
}

void ShardedNode::advance(Duration duration) {
  const Instant end = now_ + duration;
  while (true) {
    const Instant next = *std::min_element(due_.begin(), due_.end());
    if (next > end) break;
    // Guarantees progress, even if a shard requests the same deadline again.
    now_ = std::max(now_ + std::chrono::microseconds(1), next);
    poll_all();
  }
  now_ = std::max(now_, end);
  poll_all();
}

void ShardedNode::command(const Command& command) {
  CHECK(engine_->commands().send(command));
  poll(0, {});
  poll_all();
}

void ShardedNode::stream_event(const StreamEvent& event) {
  engine_->shard().on_stream(now_, event);
  poll(0, {});
  poll_all();
}

void ShardedNode::poll_all() {
  for (int rounds = 0; rounds < 1000; ++rounds) {
    bool worked = false;
    for (std::size_t shard = 0; shard < due_.size(); ++shard) {
      if (shard == stalled_shard) {
        due_[shard] = now_ + std::chrono::milliseconds(1);
        continue;
      }
      if (due_[shard] > now_ && !engine_->shards()[shard].has_shard_messages()) continue;
      worked |= poll(shard, {});
    }
    if (!worked) return;
  }
  CHECK(false && "the shards are still busy after 1000 rounds");
}

bool ShardedNode::poll(std::size_t shard, std::span<const RxPacket> rx) {
  std::array<TxPacket, shard_tx_buffers> tx;
  for (std::size_t i = 0; i < tx.size(); ++i) {
    tx[i].buffer =
        MutableBytes(buffers_).subspan(i * options_.tx_buffer_bytes(), options_.tx_buffer_bytes());
  }
  const PollResult result = engine_->shards()[shard].poll(now_, rx, tx);
  due_[shard] = std::max(result.next_due, now_ + std::chrono::microseconds(1));
  const EnvelopePolicy policy{.compress = options_.compress};
  for (const TxPacket& packet : std::span(tx).first(result.tx_count)) {
    const Bytes bytes = Bytes(packet.buffer).first(packet.bytes);
    SentPacket sent{.to = packet.to, .bytes = to_vector(bytes), .messages = {}};
    EnvelopeDecoder envelope_decoder({}, workspace_);
    const EnvelopeDecoder::Result decoded =
        envelope_decoder.decode_envelope(bytes, policy, *cipher_, parts_);
    CHECK(!decoded.faulty);
    for (std::size_t i = 0; i < decoded.parts; ++i) sent.messages.push_back(to_vector(parts_[i]));
    packets_.push_back(std::move(sent));
  }
  for (const StreamOp& op : engine_->shards()[shard].take_stream_ops()) ops_.push_back(op);
  engine_->events().drain(100'000, [&](const Event& event) { events_.emplace_back(event); });
  return result.shards_to_wake != 0 || result.tx_count != 0;
}

std::vector<ByteVector> ShardedNode::take_messages(MessageType type) {
  std::vector<ByteVector> matching;
  for (const SentPacket& packet : take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (message.front() == static_cast<std::byte>(type)) matching.push_back(message);
    }
  }
  return matching;
}

Stats ShardedNode::stats() {
  std::vector<CapturedEvent> before = take_events();
  command({.request_id = 77, .what = commands::Stats{}});
  // A shard takes no command while its event ring has a backlog.
  const auto is_stats = [](const CapturedEvent& kept) { return kept.is<events::Stats>(); };
  for (std::size_t i = 0; i < 1000 && std::ranges::none_of(events_, is_stats); ++i)
    poll(i % due_.size(), {});
  std::vector<CapturedEvent> after = take_events();
  events_ = std::move(before);
  for (const CapturedEvent& kept : after) {
    if (kept.is<events::Stats>()) return kept.stats();
  }
  CHECK(false && "no response to the stats command");
}

}  // namespace starling::test
