#include "tests/support/lone_node.h"

#include <cstdio>

#include "wire/envelope.h"

namespace starling::test {

namespace {

constexpr std::size_t tx_buffers = 512;

MutableBytes block_bytes(ArenaBlock& block, std::size_t bytes) {
  return block.arena().bytes(bytes);
}

}  // namespace

EngineOptions LoneNode::options_named(std::string name) {
  EngineOptions options;
  options.name = std::move(name);
  options.advertise = {IpAddress::v4(127, 0, 0, 1), 7946};
  options.versions = Versions{};
  options.seed = 1;
  options.entropy.fill(std::byte{1});
  options.compress = false;
  options.capacity.members_max = 64;
  options.capacity.streams_max = 8;
  options.capacity.relays_max = 16;
  options.capacity.stream_frame_bytes_max = 1 << 20;
  return options;
}

CapturedEvent::CapturedEvent(const Event& event) {
  ByteVector record(EventRecords::bytes(event.what));
  EventRecords::write(record, event.at, event.what);
  record_ = std::make_shared<const ByteVector>(std::move(record));
  event_ = decode_event(*record_);
}

ByteVector CapturedEvent::payload() const {
  return std::visit(
      [](const auto& kind) {
        if constexpr (requires { kind.payload; }) return to_vector(kind.payload);
        if constexpr (requires { kind.meta; }) return to_vector(kind.meta);
        return ByteVector{};
      },
      event_.what);
}

LoneNode::LoneNode(EngineOptions options)
    : options_(std::move(options)),
      memory_(std::make_unique<ArenaBlock>(Engine::footprint(options_) + 4096)),
      now_(std::chrono::seconds(1000)),
      buffers_(tx_buffers * options_.tx_buffer_bytes()),
      workspace_(EnvelopeDecoder::workspace_bytes({})),
      parts_(4096),
      policy_{.label = {.label = options_.label, .skip_inbound_check = false},
              .compress = options_.compress},
      cipher_(options_.keyring) {
  auto engine = Engine::create(options_, block_bytes(*memory_, Engine::footprint(options_)), now_);
  if (!engine) std::fputs((engine.error() + "\n").c_str(), stderr);
  CHECK(engine.has_value());
  engine_.emplace(std::move(*engine));
  next_due_ = now_;
}

void LoneNode::receive(Bytes datagram, std::optional<Endpoint> from) {
  const Endpoint sender = from.value_or(Endpoint{IpAddress::v4(127, 0, 0, 9), 7946});
  const RxPacket packet{.from = sender, .bytes = datagram, .user_data = 0};
  poll(std::span(&packet, 1));
}

void LoneNode::receive_burst(Bytes datagram, std::size_t count, Duration later) {
  now_ += later;
  const Endpoint sender{IpAddress::v4(127, 0, 0, 9), 7946};
  poll(std::vector<RxPacket>(count, {.from = sender, .bytes = datagram, .user_data = 0}));
}

void LoneNode::advance(Duration duration) {
  const Instant end = now_ + duration;
  while (next_due_ <= end) {
    now_ = std::max(now_, next_due_);
    poll({});
    // Guarantees progress, even if the node requests the same deadline again.
    next_due_ = std::max(next_due_, now_ + std::chrono::microseconds(1));
  }
  now_ = end;
  poll({});
}

void LoneNode::command(const Command& command) {
  CHECK(engine_->commands().send(command));
  poll({});
}

void LoneNode::stream_event(const StreamEvent& event) {
  engine_->shard().on_stream(now_, event);
  poll({});
}

void LoneNode::poll(std::span<const RxPacket> rx) {
  std::vector<TxPacket> tx(tx_buffers);
  const std::size_t space = options_.tx_buffer_bytes();
  for (std::size_t i = 0; i < tx_buffers; ++i) tx[i].buffer = {buffers_.data() + i * space, space};
  const PollResult result = engine_->shard().poll(now_, rx, tx, budget);
  collect(result, tx);
}

void LoneNode::collect(const PollResult& result, std::span<TxPacket> tx) {
  next_due_ = result.next_due;
  for (const TxPacket& packet : tx.first(result.tx_count)) {
    const Bytes bytes = Bytes(packet.buffer).first(packet.bytes);
    SentPacket sent{.to = packet.to, .bytes = to_vector(bytes), .ungrouped = packet.ungrouped};
    EnvelopeDecoder envelope_decoder({}, workspace_);
    EnvelopePolicy policy = policy_;
    if (!options_.fleet_label.empty() && label_of(bytes) == options_.fleet_label)
      policy.label.label = options_.fleet_label;
    const EnvelopeDecoder::Result decoded =
        envelope_decoder.decode_envelope(bytes, policy, cipher_, parts_);
    CHECK(!decoded.faulty);
    for (std::size_t i = 0; i < decoded.parts; ++i) sent.messages.push_back(to_vector(parts_[i]));
    packets_.push_back(std::move(sent));
  }
  for (const StreamOp& op : engine_->shard().take_stream_ops()) ops_.push_back(op);
  engine_->events().drain(100'000, [&](const Event& event) { events_.emplace_back(event); });
}

std::vector<SentPacket> LoneNode::take_packets() {
  return std::exchange(packets_, {});
}

std::vector<ByteVector> LoneNode::take_messages(MessageType type) {
  std::vector<ByteVector> matching;
  for (const SentPacket& packet : take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (message.front() == static_cast<std::byte>(type)) matching.push_back(message);
    }
  }
  return matching;
}

std::vector<StreamOp> LoneNode::take_stream_ops() {
  return std::exchange(ops_, {});
}

std::size_t LoneNode::take_idle_bytes(std::size_t range_bytes_max) {
  std::size_t bytes = 0;
  for (Bytes idle; !(idle = engine_->shard().take_idle_memory()).empty();) {
    if (idle.size() <= range_bytes_max) bytes += idle.size();
  }
  return bytes;
}

std::vector<CapturedEvent> LoneNode::take_events() {
  return std::exchange(events_, {});
}

Stats LoneNode::stats() {
  std::vector<CapturedEvent> before = take_events();
  command({.request_id = 77, .what = commands::Stats{}});
  std::vector<CapturedEvent> after = take_events();
  events_ = std::move(before);
  for (const CapturedEvent& kept : after) {
    if (kept.is<events::Stats>()) return kept.stats();
  }
  CHECK(false && "no response to the stats command");
}

}  // namespace starling::test
