// What the owner of one simulated process has for the machines of order/: a clock, an alarm, and
// notes that its engine carries, as agent/cluster/direct_dispatcher.h sends them.
//
// Owned by that owner; one thread. Once its process has ended it sends nothing and wakes nobody.
#pragma once

#include <functional>
#include <memory>

#include "order/direct_sender.h"
#include "sim/world.h"
#include "wire/stamp.h"

namespace starling::sim {

// Clocks may differ, so for some time after its start an inbox does not insist on anything.
inline constexpr Duration holdback_settling = std::chrono::seconds(15);

// Microseconds since 1970, the same at all nodes.
Hlc clock_of(Instant now);
order::ReplyTo asker_of(const events::DirectMessage& note);

class ApplicationSender final : public order::DirectSender {
 public:
  // For the process that runs there now.
  ApplicationSender(World& world, NodeId node, std::function<void()> turn);
  ApplicationSender(const ApplicationSender&) = delete;
  ApplicationSender& operator=(const ApplicationSender&) = delete;

  bool running() const { return world_.running(node_) && world_.life(node_) == life_; }
  // Has `turn` called then at the latest, or after a pause. Each turn has to ask for the next.
  void wake_at(Instant when);

  void send(std::string_view member, Bytes note) override;
  void send_to_anybody(Bytes note) override;
  void answer(const order::ReplyTo& asker, Bytes note) override;

 private:
  void tell(const commands::DirectMessage& note);
  void ring();

  World& world_;
  const NodeId node_;
  const std::uint32_t life_;
  std::function<void()> turn_;
  // The world cancels no appointments: those that are void find this changed, or gone.
  std::shared_ptr<Instant> alarm_ = std::make_shared<Instant>(Instant::max());
};

}  // namespace starling::sim
