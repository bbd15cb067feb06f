// CommandQueue: sends commands to the engine and passes each result to its callback.
//
// Holds one entry per incomplete command; a caller that accepts requests from clients limits
// pending(). Owned by Member; control thread only.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "node/member/commands/event_queue.h"
#include "node/member/commands/timers.h"

namespace starling::member {

class CommandQueue {
 public:
  using OnDone = std::function<void(const events::Done& answer)>;
  using OnReport = std::function<void(const events::DeliveryReport& delivery_report)>;
  using OnStats = std::function<void(const starling::Stats* stats)>;  // nullptr: too many requests

  // `ring_bytes` is CapacityOptions::command_ring_bytes. The references must outlive the queue.
  CommandQueue(CommandWriter& writer, std::size_t ring_bytes, Host& host, Timers& timers);
  ~CommandQueue();

  // Sends a command. The command and the data that it refers to are copied, and wait in this object
  // while the command ring is full. Returns the request id, which related events carry. `on_report`
  // receives any delivery reports before `on_done` is called. `on_done` may be empty, and is never
  // called during this call. A command that exceeds the ring fails with too_large.
  std::uint64_t send(commands::Any command, OnDone on_done, OnReport on_report = {});
  // Sends a command without a completion callback, ahead of any queued commands. The command is
  // dropped and counted if the ring is full. The shard is woken by flush(), or at the latest by the
  // next Member::poll().
  void send_best_effort(const commands::Any& command);
  std::uint64_t best_effort_dropped() const { return best_effort_dropped_; }
  void request_stats(OnStats on_stats);
  // The queue for clients' user events. A batch of them must end with flush().
  EventQueue& user_events() { return user_events_; }
  // Wakes the shard if user events or best-effort commands have been written since the last call.
  void flush();
  // Returns the number of commands of send() and request_stats() that have not completed.
  std::size_t pending() const { return pending_.size(); }

  // Passes a result to its callback. Returns false if `event` is no result of this queue's
  // commands.
  bool take(const Event& event);
  // Sends the commands that wait for space. Call it after each batch of engine events.
  void resume();

 private:
  struct Callbacks {
    OnDone on_done;
    OnReport on_report;
    OnStats on_stats;
  };
  std::uint64_t enqueue(const commands::Any& command, Callbacks callbacks);
  void send_waiting();
  bool complete(const events::Done& done, const starling::Stats* stats);

  CommandWriter& writer_;
  const std::size_t record_bytes_max_;
  Host& host_;
  Timers& timers_;
  EventQueue user_events_;
  Timers::Id flush_timer_ = 0;   // set while best-effort commands await a flush
  Timers::Id resume_timer_ = 0;  // set while `waiting_` or `oversized_` has entries
  std::uint64_t best_effort_dropped_ = 0;
  std::uint64_t last_request_id_ = 0;
  std::map<std::uint64_t, Callbacks> pending_;
  std::deque<std::vector<std::byte>> waiting_;  // serialized commands other than user events
  std::vector<std::uint64_t> oversized_;        // request ids
};

}  // namespace starling::member
