// OrderService: attaches an order::Ordering to a Member.
//
// Passes engine events to the Ordering and polls it once after each batch of input. Has no protocol
// logic. Control thread only.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "node/member/member.h"
#include "node/member/services/order_policy.h"
#include "node/member/services/outbox.h"
#include "node/order/ordering.h"

namespace starling::member {

class OrderService final : private Service, private order::Host {
 public:
  // See order::Host. Each callback may be empty, but a sequencer needs `advertise`.
  struct Callbacks {
    std::function<void(const order::Delivery&)> deliver;
    std::function<void(std::string_view topics, std::uint64_t since)> advertise;
    std::function<Error()> admit;
  };
  // Create the service before the first Member::poll(), because it needs every member event.
  // `member` must outlive it.
  OrderService(Member& member, order::OrderOptions options, Callbacks callbacks);
  ~OrderService() override;

  order::Ordering& ordering() { return *ordering_; }
  const order::Ordering& ordering() const { return *ordering_; }
  order::Now now() const;
  // Calls `callback` once, in turn, when Ordering::has_space() is true again.
  void wait_for_space(std::function<void()> callback) {
    waiting_for_space_.push_back(std::move(callback));
  }
  std::uint64_t cluster_us(order::Now now) const override {
    return context_.engine.cluster_time(now.at, now.wall_us).us;
  }
  // Schedules a poll of the Ordering, for example because its journal has a result.
  void request_poll() override;
  // Polls the Ordering now.
  void poll();

 private:
  // The last event of a member whose tags may claim topics. Its views are not valid.
  struct Claim {
    events::Member event;
    std::string tags;
    bool is_peer = false;
  };

  void on_member(const events::Member& event) override;
  void on_remote_member(const events::Member& event) override;
  void on_policy() override;
  std::string fault() const override;
  bool drained() const override { return ordering_->drained(); }
  const char* drain_obstacle() const override {
    return ordering_->awaits_sequencer() ? "the sequencer or its journal has not acknowledged them"
                                         : nullptr;
  }
  const order::SequencerTrust& trust_for(std::string_view topics);
  // `is_peer` is true if the member counts in elections.
  void add_member(const events::Member& event, bool is_peer);
  // Passes the event to the Ordering, without its tags if the policy denies their claim.
  void pass_member(events::Member event, bool is_peer);
  void add_verified_parts(const events::User& event, std::vector<Bytes>& parts) const override;
  bool take(const events::User& event) override;
  void on_gap(const events::Gap& gap) override { ordering_->on_gap(context_.host.now(), gap); }
  void on_trace(const events::Trace& trace) override {
    if (trace.kind == TraceKind::run_reverted) ordering_->on_revert();
  }
  void on_keyring(const Keyring& keyring) override { ordering_->rekey(keyring); }

  void send(std::string_view member, Bytes message) override {
    member_.direct().send(member, message);
  }
  void send_to_random_peer(Bytes message) override {
    member_.direct().send_to_random_peer(message);
  }
  void reply(const ReplyTo& requester, Bytes message) override {
    member_.direct().reply(requester, message);
  }
  void broadcast(const commands::UserEvent& event) override;
  Error admit() override { return callbacks_.admit ? callbacks_.admit() : Error(); }
  bool reaches_all_members(std::string_view sender) override {
    return context_.fleet == nullptr || !context_.fleet->is_cell_only(sender);
  }
  bool is_own_log(std::uint32_t run, std::uint64_t events) override {
    return member_.is_own_log(run, events);
  }
  Instant joined_at(Instant) const override { return member_.engine().joined_at(); }
  bool in_fleet() const override { return context_.fleet != nullptr; }
  void advertise(std::string_view topics, std::uint64_t since) override;
  void deliver(const order::Delivery& delivery) override;
  void warn(std::string_view leader, const channel::Connection::Warning& warning) override;
  void on_space() override;
  std::shared_ptr<const void> share_buffer(Bytes payload) override;
  std::shared_ptr<const void> share(std::vector<std::byte> buffer) override {
    return member_.large_events().share(std::move(buffer));
  }
  bool may_verify_response(const std::shared_ptr<const void>& owner, Bytes content) override;
  bool may_read_entry(const std::shared_ptr<const void>& owner, Bytes payload, bool live) override;
  std::optional<PayloadDigest> digest(Bytes content) override {
    return member_.large_events().digest(content);
  }
  void log(Severity severity, const char* key, std::string_view text) override;

  Member& member_;
  Context& context_;
  const Callbacks callbacks_;
  std::shared_ptr<Outbox> outbox_;
  std::deque<std::function<void()>> waiting_for_space_;
  std::map<std::string, Claim> claims_;                               // only with a policy
  std::map<std::string, order::SequencerTrust, std::less<>> trusts_;  // by topic list
  Timers::Id requested_poll_ = 0, timed_poll_ = 0;
  Instant timed_poll_at_{};
  std::optional<order::Ordering> ordering_;  // empty only during construction and destruction
};

// Returns the options of a member that is no sequencer, with the times that suit the engine's
// gossip interval. `seed` must differ at each start.
order::OrderOptions default_order_options(const EngineOptions& engine, std::uint64_t seed);

}  // namespace starling::member
