// Owns the engine, its memory, its transports and its threads, and is the control thread's
// interface to them.
//
// Each command is sent with a completion callback. All other events go to `on_event`. The event
// loop runs both callbacks on the control thread. Owned by the agent.
#pragma once

#include <deque>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/cluster/event_queue.h"
#include "agent/loop/event_loop.h"
#include "core/engine/engine.h"
#include "io/mapped_memory.h"
#include "io/thread/doorbell.h"
#include "io/thread/shard_group.h"
#include "io/transport.h"

namespace starling::agent {

class EngineRunner {
 public:
  using OnEvent = std::function<void(const Event&)>;
  using OnDone = std::function<void(const events::Done& answer)>;
  using OnReport = std::function<void(const events::DeliveryReport& delivery_report)>;
  using OnStats = std::function<void(const starling::Stats* stats)>;  // nullptr: too many requests

  static std::expected<std::unique_ptr<EngineRunner>, std::string> start(
      const EngineOptions& options, std::vector<std::unique_ptr<io::Transport>> transport,
      EventLoop& loop, OnEvent on_event, const io::ShardGroup::Options& threads = {});
  ~EngineRunner();
  EngineRunner(const EngineRunner&) = delete;
  EngineRunner& operator=(const EngineRunner&) = delete;

  // Sends a command. The command and the data that it refers to are copied, and wait in this object
  // while the command ring is full. Returns the request id, which related events carry. `on_report`
  // receives any delivery reports before `on_done` is called.
  std::uint64_t send(commands::Any command, OnDone on_done, OnReport on_report = {});
  // Sends a command without a completion callback, ahead of any queued commands. The command is
  // dropped and counted if the ring is full. The shard is woken by flush(), or at the latest when
  // the event loop has handled its current input.
  void send_best_effort(const commands::Any& command);
  std::uint64_t best_effort_dropped() const { return best_effort_dropped_; }
  void request_stats(OnStats on_stats);
  // The queue for clients' user events. A batch of them must end with flush().
  EventQueue& user_events() { return *user_events_; }
  // Wakes the shard if user events or best-effort commands have been written since the last call.
  void flush();
  // See EventReader::pause_logs. Delivery continues in the next loop iteration after a pause.
  void pause_logs(bool paused);
  // Returns why a shard could not be pinned to its core, or an empty string.
  std::string pin_error() const { return threads_->pin_error(); }
  EventLoop& loop() { return loop_; }
  // Returns the transport of shard 0.
  io::Transport& transport() { return *transport_.front(); }
  // Executes commands::FinishEvents, and runs the event loop until it completes, for at most
  // `limit`. Returns false if peers may lack acknowledged events.
  bool finish_events(Duration limit);
  // Stops the threads. Idempotent. The sockets stay open until the runner is destroyed.
  void stop();

 private:
  EngineRunner(EventLoop& loop, OnEvent on_event) : loop_(loop), on_event_(std::move(on_event)) {}
  void drain();
  void send_waiting();

  EventLoop& loop_;
  OnEvent on_event_;
  std::vector<std::unique_ptr<io::Transport>> transport_;  // by shard
  io::MappedMemory memory_;
  std::unique_ptr<Engine> engine_;
  std::optional<EventQueue> user_events_;  // set by start()
  io::Doorbell bell_;
  std::unique_ptr<io::ShardGroup> threads_;

  void enqueue(const Command& command);
  void answer(const events::Done& done);
  void complete_stats(std::uint64_t request_id, const starling::Stats* stats);

  EventLoop::TimerId flush_timer_ = 0;  // set while best-effort commands await a flush
  std::uint64_t best_effort_dropped_ = 0;
  std::uint64_t last_request_id_ = 0;
  std::map<std::uint64_t, OnDone> waiting_for_done_;
  std::map<std::uint64_t, OnReport> waiting_for_reports_;
  std::map<std::uint64_t, OnStats> waiting_for_stats_;
  std::deque<std::vector<std::byte>> waiting_;  // serialized commands other than user events
};

}  // namespace starling::agent
