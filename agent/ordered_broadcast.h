// The agent's extensions on top of the engine: ordered events, the KV store, and the direct
// messages that both use.
//
// Owns these components, passes engine events to them, and polls the order::Ordering once after
// each batch of input. Has no protocol logic. Owned by the agent; control thread only.
#pragma once

#include <deque>
#include <functional>
#include <optional>

#include "agent/cluster/direct_dispatcher.h"
#include "agent/cluster/kv_manager.h"
#include "agent/events/event.h"
#include "agent/members/mirror.h"
#include "order/ordering.h"

namespace starling::agent {

class OrderedBroadcast final : private order::Host {
 public:
  // All references must outlive this object.
  struct Parts {
    const Config& config;
    EngineRunner& engine;
    Log& log;
    const MembersMirror& members;
    // Receives each ordered event once, for the clients and handlers of ordinary user events.
    std::function<void(const HandlerEvent& event)> on_ordered;
    KvManager::OnChange on_change;
    std::function<bool(std::string_view name)> is_hosted_member;  // hosted by this agent
    bool rejoins = false;                                         // see KvManager::Parts
    std::uint64_t seed = 0;
  };
  OrderedBroadcast(Parts parts, const Keyring& keyring, std::optional<kv::MapFile> map);
  ~OrderedBroadcast() override;
  OrderedBroadcast(const OrderedBroadcast&) = delete;
  OrderedBroadcast& operator=(const OrderedBroadcast&) = delete;

  void on_member(const events::Member& member);
  // Handles an event with a stamp. Returns false if it has none; it is then a plain user event.
  bool take(const events::User& event);
  void take(const events::Gap& gap) { ordering_->on_gap(EventLoop::now(), gap); }
  void take(const events::DirectMessage& message) { dispatcher_.take(message); }
  void rekey(const Keyring& keyring) { ordering_->rekey(keyring); }

  order::Ordering& ordering() { return *ordering_; }
  // See Backend::on_ordering_space.
  void on_ordering_space(std::function<void()> callback) {
    waiting_for_space_.push_back(std::move(callback));
  }
  // Sets the function that applies order::Host::advertise(). Call before the event loop runs.
  void on_advertise(std::function<void(const TagsRequest&)> change_tags) {
    change_tags_ = std::move(change_tags);
  }
  KvManager& map() { return map_; }
  DirectDispatcher& dispatcher() { return dispatcher_; }
  void add_stats(Tags& numbers) const;
  // Flushes the KV store to disk. Idempotent.
  void stop() { map_.stop(); }

 private:
  class Outbox;

  void send(std::string_view member, Bytes message) override { dispatcher_.send(member, message); }
  void send_to_random_peer(Bytes message) override { dispatcher_.send_to_random_peer(message); }
  void reply(const ReplyTo& requester, Bytes message) override {
    dispatcher_.reply(requester, message);
  }
  void broadcast(const commands::UserEvent& event) override;
  void advertise(std::string_view topics, std::uint64_t since) override;
  void request_poll() override;
  void deliver(const order::Delivery& delivery) override;
  void on_space() override;
  void log(Severity severity, const char* key, std::string_view text) override;
  void poll();

  const Parts parts_;
  EventLoop& loop_;
  DirectDispatcher dispatcher_;
  std::shared_ptr<Outbox> outbox_;
  std::function<void(const TagsRequest&)> change_tags_;
  std::deque<std::function<void()>> waiting_for_space_;
  HandlerEvent delivered_;  // reused, so that an event needs no allocation
  EventLoop::TimerId requested_poll_ = 0, timed_poll_ = 0;
  Instant timed_poll_at_{};
  std::unique_ptr<order::Journal> journal_;  // null unless the agent is a sequencer
  std::optional<order::Ordering> ordering_;  // empty only during destruction
  KvManager map_;
};

}  // namespace starling::agent
