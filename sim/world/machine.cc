#include "sim/world/machine.h"

#include <algorithm>
#include <array>

#include "core/state/node_view.h"

namespace starling::sim {

namespace {
constexpr std::size_t socket_datagrams_max = 256;  // capacity of the kernel's socket buffer
// Maximum number of datagrams held back during a stall. Further ones are dropped.
constexpr std::size_t unsent_max = 16'384;
constexpr std::size_t burst_max = 32;
constexpr std::size_t events_drained_max = 1u << 20;
}  // namespace

PollBuffers::PollBuffers(std::size_t tx_buffer_bytes)
    : storage(Shard::tx_buffers_preferred, std::vector<std::byte>(tx_buffer_bytes)),
      workspace_memory(Workspace::footprint(envelope_limits) + cache_line_bytes) {
  Arena arena(workspace_memory);
  workspace = std::make_unique<Workspace>(arena, envelope_limits);
  // Initialize once: a shard sets only the address and length of each tx buffer that it uses.
  for (std::size_t i = 0; i < storage.size(); ++i) {
    tx.push_back({.to = {}, .buffer = storage[i], .bytes = 0, .user_data = i});
  }
}

Machine::Machine(NodeId id, PollBuffers& buffers, MachineOutput& output, double short_polls)
    : id_(id), output_(output), short_polls_(short_polls), buffers_(buffers) {}

void Machine::start(const EngineOptions& options, Instant now) {
  CHECK(!running());
  process_ = std::make_unique<Process>(options, now, buffers_.workspace.get());
  paused_ = 0;
  application_slow_ = false;
  slots_ = std::vector<ShardSlot>(options.shards);
  for (ShardSlot& slot : slots_) {
    slot.dirty = true;
    slot.due = now;
  }
}

Engine& Machine::attach(std::function<void()> application) {
  application_ = std::move(application);
  return process_->engine();
}

void Machine::stop() {
  application_ = nullptr;
  tap_.reset();
  process_.reset();
  slots_.clear();
  unsent_.clear();
  paused_ = stalled_ = 0;
}

bool Machine::pause() {
  return running() && paused_++ == 0;
}

bool Machine::resume() {
  if (!running() || paused_ == 0) return false;
  for (ShardSlot& slot : slots_) slot.dirty = true;
  return --paused_ == 0;
}

void Machine::set_application_slow(bool slow) {
  application_slow_ = slow;
  for (ShardSlot& slot : slots_) slot.dirty = true;
}

void Machine::pause_logs(bool paused) {
  process_->engine().events().pause_logs(paused);
  if (!paused) slots_.front().dirty = true;  // the application drains its events after a poll
}

void Machine::stall() {
  if (running()) ++stalled_;
}

void Machine::unstall() {
  if (stalled_ == 0 || --stalled_ > 0) return;
  for (const auto& [to, bytes] : std::exchange(unsent_, {})) output_.on_packet(id_, to, bytes);
}

bool Machine::send(const Command& command) {
  if (!running() || !process_->engine().commands().send(command)) return false;
  slots_.front().dirty = true;
  return true;
}

Machine::ShardSlot& Machine::slot_for(const Datagram& datagram) {
  // Any hash of the sender that spreads consecutive ids will do.
  const std::size_t mixed = (index_of(datagram.from) + 1) * 0x9e37'79b9u >> 7;
  return slots_[mixed % slots_.size()];
}

void Machine::put(Datagram&& datagram, Network& network) {
  if (!running() || slot_for(datagram).rx_queue.size() >= socket_datagrams_max) {
    network.recycle(std::move(datagram.bytes));
    return;
  }
  slot_for(datagram).rx_queue.push_back(std::move(datagram));
}

void Machine::on_stream(Instant now, const StreamEvent& event) {
  if (!running()) return;
  Shard& shard = process_->engine().shard();
  shard.on_stream(now, event);
  output_.on_stream_ops(id_, shard.take_stream_ops());
  slots_.front().dirty = true;
}

Instant Machine::next_due() const {
  if (!running() || paused()) return Instant::max();
  Instant due = Instant::max();
  for (const ShardSlot& slot : slots_) {
    if (has_input(slot)) return Instant::min();
    due = std::min(due, slot.due);
  }
  return due;
}

std::uint32_t Machine::poll(Instant now, Random& random, Network& network,
                            std::uint32_t polls_max) {
  std::uint32_t polls = 0;
  do {
    poll_once(now, random, network);
    ++polls;
  } while (polls <= polls_max && ready(now));
  return polls;
}

// Polls each shard that has work once, in random order.
void Machine::poll_once(Instant now, Random& random, Network& network) {
  std::array<std::size_t, shards_max> order;
  std::size_t count = 0;
  for (std::size_t shard = 0; shard < slots_.size(); ++shard) {
    if (has_input(slots_[shard]) || slots_[shard].due <= now) order[count++] = shard;
  }
  if (count > 1) random.shuffle(std::span(order).first(count));
  for (const std::size_t shard : std::span(order).first(count)) {
    poll_shard(shard, now, random, network);
  }
}

void Machine::poll_shard(std::size_t number, Instant now, Random& random, Network& network) {
  Engine& engine = process_->engine();
  Shard& shard = engine.shards()[number];
  ShardSlot& slot = slots_[number];
  slot.dirty = false;
  ++polls_;
  if (tap_ && number == 0) tap_->forward();
  buffers_.rx.clear();
  for (const Datagram& each : slot.rx_queue) {
    if (stalled() || buffers_.rx.size() == burst_max) break;
    buffers_.rx.push_back({each.source, each.bytes, each.order});
  }
  const bool scarce = random.chance(short_polls_);
  const std::size_t few = 1 + random.below(8);
  const std::size_t tx_buffers = scarce ? few : buffers_.tx.size();
  // A short poll also has a spent budget, so that other input comes between the steps of a job.
  const Budget spent{.clock = [](void*) { return std::uint64_t{0}; }};
  const PollResult result = shard.poll(now, buffers_.rx, std::span(buffers_.tx).first(tx_buffers),
                                       scarce ? spent : Budget{});
  CHECK(result.rx_consumed <= buffers_.rx.size() && result.tx_count <= tx_buffers);
  for (const TxPacket& packet : std::span(buffers_.tx).first(result.tx_count)) {
    CHECK(packet.bytes <= packet.buffer.size());
    const Bytes bytes = Bytes(packet.buffer).first(packet.bytes);
    if (!stalled()) {
      output_.on_packet(id_, packet.to, bytes);
    } else if (unsent_.size() < unsent_max) {
      unsent_.emplace_back(packet.to, std::vector(bytes.begin(), bytes.end()));
    }
  }
  output_.on_stream_ops(id_, shard.take_stream_ops());
  Process::release_idle_memory(shard);
  for (std::uint32_t i = 0; i < result.rx_consumed; ++i) {
    network.recycle(std::move(slot.rx_queue.front().bytes));
    slot.rx_queue.pop_front();
  }
  slot.due = result.next_due;
  // As in production, a shard runs again if it has pending messages or another shard wakes it.
  slot.dirty |= shard.has_shard_messages() || (tap_ && number == 0 && tap_->forward());
  for (std::size_t i = 0; i < slots_.size(); ++i)
    slots_[i].dirty |= (result.shards_to_wake >> i & 1) != 0;
  unread_ = stalled() ? 0 : slot.rx_queue.size();
  if (application_slow_) return;
  if (application_) return application_();
  engine.events().drain(events_drained_max,
                        [&](const Event& event) { output_.on_event(id_, event); });
}

}  // namespace starling::sim
