// An order::Ordering of a member without peers. Its broadcasts return to it, as the engine's do.
#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "agent/handlers/event.h"
#include "node/order/ordering.h"

namespace starling::agent {

struct LoneMember final : order::Host {
  explicit LoneMember(order::OrderOptions options = {.self = "x", .seed = 1})
      : ordering(std::move(options), Keyring(), *this, order_now()) {}

  // Polls the ordering and completes its broadcasts until it has no more work.
  void settle() {
    do {
      poll_requested = false;
      for (; !broadcasts.empty(); broadcasts.pop_front()) {
        const auto event = std::get<commands::UserEvent>(decode_command(broadcasts.front()).what);
        ordering.on_event(order_now().at, {.time = LamportTime{++events},
                                           .name = event.name,
                                           .payload = event.payload,
                                           .stamp = event.stamp,
                                           .sender = 1});
        ordering.on_broadcast_done({.number = serf_members_missed});
      }
      ordering.poll(order_now());
    } while (poll_requested || !broadcasts.empty());
  }

  void broadcast(const commands::UserEvent& event) override {
    commands::UserEvent copy = event;
    copy.payload = event.content();
    copy.borrowed_payload = {};
    broadcasts.push_back(record_of({.what = copy}));
  }
  void on_space() override {
    while (!waiting_for_space.empty() && ordering.has_space()) {
      const std::function<void()> callback = std::move(waiting_for_space.front());
      waiting_for_space.erase(waiting_for_space.begin());
      callback();
    }
  }
  void request_poll() override { poll_requested = true; }
  void send(std::string_view, Bytes) override {}
  void send_to_random_peer(Bytes) override {}
  void reply(const ReplyTo&, Bytes) override {}
  void advertise(std::string_view, std::uint64_t) override {}
  void deliver(const order::Delivery&) override {}
  void log(Severity, const char*, std::string_view) override {}

  std::deque<std::vector<std::byte>> broadcasts;
  std::vector<std::function<void()>> waiting_for_space;
  std::uint64_t events = 0, serf_members_missed = 0;
  bool poll_requested = false;
  order::Ordering ordering;
};

}  // namespace starling::agent
