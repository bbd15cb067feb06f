// The engine with its memory, its ports and the threads that drive it, seen from the control
// thread.
//
// Commands go in with a function that gets the answer; every other event goes to `on_event`. Both
// are called on the control thread, from the loop. Owned by the agent.
#pragma once

#include <deque>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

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
  using OnStats = std::function<void(const starling::Stats* stats)>;  // nullptr: too many ask

  static std::expected<std::unique_ptr<EngineRunner>, std::string> start(
      const EngineOptions& options, std::vector<std::unique_ptr<io::Transport>> transport,
      EventLoop& loop, OnEvent on_event, const io::ShardGroup::Options& threads = {});
  ~EngineRunner();
  EngineRunner(const EngineRunner&) = delete;
  EngineRunner& operator=(const EngineRunner&) = delete;

  // What the command names need not outlive the call. It waits in a queue of ours while the ring is
  // full. Returns its token, which events about what it has started carry. Tales come before the
  // answer.
  std::uint64_t send(commands::Any command, OnDone on_done, OnReport on_report = {});
  // The same where nobody waits for an answer. It is lost while others wait for room in the ring.
  void tell(const commands::Any& command);
  void ask_stats(OnStats on_stats);
  // Why a shard is not bound to its core; empty when nothing is wrong.
  std::string bind_problem() const { return threads_->bind_problem(); }
  EventLoop& loop() { return loop_; }
  // Of the first shard.
  io::Transport& transport() { return *transport_.front(); }
  // Ends the threads; sockets are closed when the host goes. Idempotent.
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
  io::Doorbell bell_;
  std::unique_ptr<io::ShardGroup> threads_;

  void enqueue(const Command& command);
  void answer(const events::Done& done);
  void answer_stats(std::uint64_t request_id, const starling::Stats* stats);

  std::uint64_t last_token_ = 0;
  std::map<std::uint64_t, OnDone> waiting_for_done_;
  std::map<std::uint64_t, OnReport> waiting_for_reports_;
  std::map<std::uint64_t, OnStats> waiting_for_stats_;
  std::deque<std::vector<std::byte>> waiting_;  // commands, see record_of
};

}  // namespace starling::agent
