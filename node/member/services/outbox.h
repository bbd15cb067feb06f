// Outbox: passes a service's events to the engine, and in a fleet to all cells.
//
// While the engine's ring is full, it keeps the events and takes turns with the clients that send
// plain events, so that neither can starve the other. Control thread only.
#pragma once

#include <deque>

#include "node/member/commands/context.h"

namespace starling::member {

class Outbox final : public EventSender, public std::enable_shared_from_this<Outbox> {
 public:
  // `on_done` receives the result of each event, in order.
  Outbox(Context& context, CommandQueue::OnDone on_done)
      : context_(context), on_done_(std::move(on_done)) {}

  // Copies the event. The caller bounds the pending bytes, and calls CommandQueue::flush().
  void send(commands::UserEvent event) {
    event.payload = event.content();
    event.borrowed_payload = {};
    send_borrowed(event);
  }
  // Like send(), but a borrowed payload is not copied, and must stay valid until its result.
  void send_borrowed(const commands::UserEvent& event) {
    if (!waiting_.empty() || !submit(event)) waiting_.push_back(record_of({.what = event}));
  }
  // Stops reporting results. The queue may keep this object longer than the service exists.
  void detach() { on_done_ = nullptr; }

 private:
  bool submit(const commands::UserEvent& event) {
    if (context_.fleet != nullptr) return context_.fleet->submit(event, shared_from_this());
    return context_.commands.user_events().submit(event, shared_from_this());
  }
  void on_space() override {
    for (; !waiting_.empty(); waiting_.pop_front()) {
      if (!submit(std::get<commands::UserEvent>(decode_command(waiting_.front()).what))) return;
    }
  }
  bool takes_result(const events::Done& done) override {
    if (on_done_) on_done_(done);
    return true;
  }
  void on_done(const Error&, std::string_view) override {}

  Context& context_;
  CommandQueue::OnDone on_done_;
  std::deque<std::vector<std::byte>> waiting_;
};

}  // namespace starling::member
