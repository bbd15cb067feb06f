// The environment that a simulated application provides to the state machines of node/order/: a
// clock, a timer, and direct messages sent through its engine, as in
// node/member/direct/direct_dispatcher.h.
//
// Owned by the simulated application; single-threaded. After its process has exited, it sends no
// messages and runs no callbacks.
#pragma once

#include <functional>
#include <memory>

#include "core/api/direct_sender.h"
#include "node/member/direct/reassembly.h"
#include "sim/world/world.h"

namespace starling::sim {

// Returns the wall clock in microseconds since 1970.
std::uint64_t clock_of(Instant now);
ReplyTo reply_to_of(const events::DirectMessage& message);

class ApplicationSender final : public DirectSender {
 public:
  // Binds to the process that currently runs on `node`.
  ApplicationSender(World& world, NodeId node, std::function<void()> on_wake);
  ApplicationSender(const ApplicationSender&) = delete;
  ApplicationSender& operator=(const ApplicationSender&) = delete;

  bool running() const { return world_.running(node_) && world_.generation(node_) == generation_; }
  // Schedules the `on_wake` callback for `when`, unless it is already scheduled earlier. While the
  // process is paused, the call is postponed. The timer fires once, so the callback must set it
  // again.
  void wake_at(Instant when);

  // Returns the content of a received message, or nullopt while one of its fragments is missing.
  std::optional<std::string> reassemble(const events::DirectMessage& message);

  void send(std::string_view member, Bytes message) override;
  void send_to_random_peer(Bytes message) override;
  void reply(const ReplyTo& requester, Bytes message) override;

 private:
  void send_message(const commands::DirectMessage& message);
  void on_timer();

  World& world_;
  const NodeId node_;
  const std::uint32_t generation_;
  std::function<void()> on_wake_;
  member::DirectReassembly reassembly_;
  // The time of the next callback. The world cannot cancel scheduled actions, so each action holds
  // a weak pointer to this value and does nothing if the value has changed or been destroyed.
  std::shared_ptr<Instant> wake_time_ = std::make_shared<Instant>(Instant::max());
};

}  // namespace starling::sim
