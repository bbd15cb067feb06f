// The simulated machine of one node: its process, socket buffers and poll deadlines.
//
// The world delivers datagrams and stream events to the machine and polls it. The shards' output
// goes to a MachineOutput. Owned by the world; single-threaded.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "core/state/workspace.h"
#include "sim/world/command_tap.h"
#include "sim/world/network.h"
#include "sim/world/process.h"
#include "sim/world/random.h"

namespace starling::sim {

// Receives the output of a machine. Bytes and events are valid only during the call, except that
// the bytes of a stream write stay valid as documented for StreamOp.
class MachineOutput {
 public:
  virtual ~MachineOutput() = default;
  virtual void on_packet(NodeId from, const Endpoint& to, Bytes bytes) = 0;
  virtual void on_stream_ops(NodeId from, std::span<const StreamOp> ops) = 0;
  virtual void on_event(NodeId from, const Event& event) = 0;
};

// The buffers of one poll. Machines are polled one at a time, so all of them share one instance.
struct PollBuffers {
  static constexpr EnvelopeLimits envelope_limits{
      .inflated_bytes_max = 1u << 18, .nesting_max = 8, .parts_max = 1024};

  // `tx_buffer_bytes` is the size that EngineOptions requires.
  explicit PollBuffers(std::size_t tx_buffer_bytes);
  PollBuffers(const PollBuffers&) = delete;
  PollBuffers& operator=(const PollBuffers&) = delete;

  std::vector<std::vector<std::byte>> storage;
  std::vector<TxPacket> tx;
  std::vector<RxPacket> rx;
  std::vector<std::byte> workspace_memory;
  std::unique_ptr<Workspace> workspace;
};

class Machine {
 public:
  // `buffers` and `output` must outlive the machine. `short_polls` is the share of polls in which
  // the transport offers only a few tx buffers.
  Machine(NodeId id, PollBuffers& buffers, MachineOutput& output, double short_polls = 0.05);

  bool running() const { return process_ != nullptr; }
  bool paused() const { return paused_ > 0; }
  void start(const EngineOptions& options, Instant now);
  void stop();
  // Until the process stops, `application` runs after each poll and drains the events in place of
  // the machine. Returns the engine. Requires a running process.
  Engine& attach(std::function<void()> application);
  // Until the process stops, `observer` sees each command that its engine's rings accept.
  void tap_commands(std::size_t ring_bytes, CommandTap::Observer observer) {
    tap_ = std::make_unique<CommandTap>(process_->engine().commands(), ring_bytes,
                                        std::move(observer));
  }
  // Makes shard 0, and thus the application, due.
  void wake() {
    if (running()) slots_.front().dirty = true;
  }
  // pause() suspends the process and resume() continues it. Calls nest. Both return true if the
  // state changed.
  bool pause();
  bool resume();
  // A stall holds back incoming and outgoing datagrams while the timers keep running. Calls nest.
  // The held datagrams are sent when the stall ends.
  void stall();
  void unstall();
  bool stalled() const { return stalled_ > 0; }

  bool send(const Command& command);
  // Adds a datagram to the socket buffer. Drops it if the buffer is full or no process runs.
  void put(Datagram&& datagram, Network& network);
  void on_stream(Instant now, const StreamEvent& event);
  // While the application is slow, it drains no events.
  void set_application_slow(bool slow);
  // Calls EventReader::pause_logs(). Requires a running process.
  void pause_logs(bool paused);
  void set_consumer_lag(bool lags) { process_->engine().set_consumer_lag(lags); }
  bool application_slow() const { return application_slow_; }
  // Returns the number of datagrams that the most recently polled shard has not consumed.
  std::size_t unread() const { return unread_; }
  // Returns the number of shard polls, over all processes that the machine has run.
  std::uint64_t polls() const { return polls_; }
  // See Process::resident_bytes(). Returns 0 without a process.
  std::size_t resident_bytes() const { return running() ? process_->resident_bytes() : 0; }

  // Returns Instant::max() if the machine only waits for input.
  Instant next_due() const;
  bool ready(Instant now) const { return running() && !paused() && next_due() <= now; }
  // Polls until the shards are idle and returns the number of polls. Gives up once that number
  // exceeds `polls_max`.
  std::uint32_t poll(Instant now, Random& random, Network& network, std::uint32_t polls_max);

 private:
  // Per-shard state: the socket buffer and the next poll deadline.
  struct ShardSlot {
    std::deque<Datagram> rx_queue;
    Instant due = Instant::max();
    bool dirty = false;  // commands or stream events are pending
  };

  // Selects the shard for a datagram by hashing the sender, as the kernel does.
  ShardSlot& slot_for(const Datagram& datagram);
  bool has_input(const ShardSlot& slot) const {
    return slot.dirty || (!stalled() && !slot.rx_queue.empty());
  }
  void poll_once(Instant now, Random& random, Network& network);
  void poll_shard(std::size_t shard, Instant now, Random& random, Network& network);

  NodeId id_;
  MachineOutput& output_;
  double short_polls_;
  std::unique_ptr<Process> process_;
  std::unique_ptr<CommandTap> tap_;
  std::function<void()> application_;
  std::uint32_t paused_ = 0;
  bool application_slow_ = false;
  std::size_t unread_ = 0;
  std::uint32_t stalled_ = 0;
  std::vector<std::pair<Endpoint, std::vector<std::byte>>> unsent_;  // held back during a stall
  std::vector<ShardSlot> slots_;
  PollBuffers& buffers_;
  std::uint64_t polls_ = 0;
};

}  // namespace starling::sim
