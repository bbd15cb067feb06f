// A client that consumes ordered events during a campaign, and reports them to the checker.
//
// The seed selects its subscription and whether it is slow. When its member exits, and at random
// times, it subscribes again at any member: at its stored cursor, or by name if it commits.
// Single-threaded.
#pragma once

#include "sim/workloads/order_checker.h"
#include "sim/world/node_host.h"

namespace starling::sim {

// Describes a delivery for the trace.
std::string delivery_text(const order::Delivery& delivery);

class OrderConsumer {
 public:
  // `topic` is empty for all topics.
  OrderConsumer(World& world, OrderChecker& checker, Random random, std::string name,
                std::string topic);

  // Reads, commits or restarts. `other` is the member at which it would subscribe, or nullptr.
  // Without `faults`, the client keeps its member and reads at full speed.
  void tick(NodeHost* other, bool faults);
  // Call before `host` is destroyed.
  void leave(const NodeHost& host);

 private:
  struct Commits;
  void subscribe(NodeHost& host);
  void read(std::size_t deliveries_max);
  void commit();

  World& world_;
  OrderChecker& checker_;
  Random random_;
  std::string name_;
  order::Subscription subscription_;
  const bool lags_;  // during faults
  bool slow_ = false;
  OrderChecker::ReaderId id_;
  std::shared_ptr<Commits> commits_;
  order::Cursor cursor_;
  std::optional<ProcessId> local_log_;  // the process that the cursor's local part refers to
  NodeHost* host_ = nullptr;
  std::unique_ptr<order::Consumer> consumer_;
};

}  // namespace starling::sim
