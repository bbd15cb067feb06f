// Events: admits this member's events to its fleet log, which the engine carries to all cells.
//
// Flow control does not cross cells, so a sender waits while the events of all senders exceed
// FleetOptions::event_rate. Control thread only.
#pragma once

#include <list>
#include <set>

#include "node/fleet/topology.h"

namespace starling::fleet {

class Events {
 public:
  // `topology` must outlive this object.
  explicit Events(Topology& topology);

  // See member::FleetLink. `event.gossip` is ignored.
  bool submit(commands::UserEvent event, const std::shared_ptr<member::EventSender>& sender);
  void on_event(const events::User& event);

 private:
  Instant now() const { return context_.host.now(); }
  bool may_send(const std::shared_ptr<member::EventSender>& sender);
  Duration spend(std::size_t bytes);  // returns the time that the rate limit charges
  void announce_clock();

  Topology& topology_;
  member::Context& context_;
  const std::uint64_t self_;  // as in events::User::sender

  Instant spent_until_{};  // when the rate limit has covered the events of all senders
  Instant next_turn_{};    // from then on, this agent may send one event in any case
  // The senders of the current window, and their number in the one before.
  std::set<std::uint64_t> senders_;
  std::size_t senders_before_ = 0;
  Instant senders_since_{};
  std::list<std::shared_ptr<member::EventSender>> waiting_;
  member::Timer resume_;

  std::uint64_t latest_time_ =
      0;  // the highest Lamport time of an event that has advanced the clock
  std::uint64_t cell_time_ =
      0;  // the same for the events of the cell that fleet events must follow
  std::optional<std::uint64_t> announced_time_;
  Instant next_announcement_{};
  member::Timer announce_;
  member::CallbackHandle roles_;
};

}  // namespace starling::fleet
