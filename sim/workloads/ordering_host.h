// OrderingHost runs the shipped order::Ordering in one simulated process, as
// node/member/services/order_service.h does in an agent.
//
// The owner creates it before the process reports its first event, and passes it every event of
// that process. It polls the Ordering by itself, except while the process is paused or after it has
// exited. Single-threaded.
#pragma once

#include <deque>

#include "node/order/ordering.h"
#include "sim/workloads/application_sender.h"

namespace starling::sim {

class OrderingHost final : private order::Host {
 public:
  // Binds to the process that currently runs on `node`. Sets `self` and `seed` in `options`.
  // `clock_error` is added to the wall clock.
  OrderingHost(World& world, NodeId node, order::OrderOptions options, Duration clock_error = {});

  void on_event(const Event& event);

  // Ends all polls and commands. The engine may still read the events that it has accepted.
  void stop() { stopped_ = true; }

  bool running() const { return process_.running() && !stopped_; }
  ProcessId process() const { return {node_, generation_}; }
  order::Ordering& ordering() { return ordering_; }
  order::Now now() const;
  void set_clock_error(Duration error) { clock_error_ = error; }

  // Optional callbacks for Host::deliver() and Host::on_space().
  std::function<void(const order::Delivery&)> on_delivery;
  std::function<void()> on_free_space;

 private:
  struct Broadcast {
    commands::UserEvent event;  // its views point into the fields below
    std::string name, stamp, payload;
    std::uint64_t request_id = 0;
  };

  void send(std::string_view member, Bytes message) override { process_.send(member, message); }
  void send_to_random_peer(Bytes message) override { process_.send_to_random_peer(message); }
  void reply(const ReplyTo& to, Bytes message) override { process_.reply(to, message); }
  void broadcast(const commands::UserEvent& event) override;
  void advertise(std::string_view topics, std::uint64_t since) override;
  void request_poll() override { process_.wake_at(world_.now()); }
  void deliver(const order::Delivery& delivery) override;
  void on_space() override;
  void log(Severity severity, const char* key, std::string_view text) override;

  void poll();
  void submit_commands();
  void follow_keyring();

  World& world_;
  const NodeId node_;
  const std::uint32_t generation_;
  bool stopped_ = false;
  Duration clock_error_;
  ApplicationSender process_;
  std::uint64_t key_changes_;
  std::deque<Broadcast> broadcasts_;  // not yet completed
  std::size_t submitted_ = 0;         // those that the engine's ring has accepted
  std::optional<ExtraTags> tags_;     // not yet accepted by the engine's ring
  order::Ordering ordering_;
};

}  // namespace starling::sim
