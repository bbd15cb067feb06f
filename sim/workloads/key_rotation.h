// An operator who rotates the cluster's key: install, use and remove, each through a random node.
//
// Before each step, the operator changes the key in the configuration. A step is repeated until it
// has succeeded and every running node shows it. The operator then deletes the keyring files of the
// stopped nodes. Single-threaded.
#pragma once

#include <set>

#include "node/error.h"
#include "node/member/keys/key_change.h"
#include "sim/world/world.h"

namespace starling::sim {

class KeyRotation final : private Client {
 public:
  explicit KeyRotation(World& world)
      : Client(world), random_(Random(world.options().seed).fork("rotation")) {}

  // Starts a rotation, unless one is in progress or the cluster has no key.
  void rotate();
  bool rotating() const { return step_.has_value(); }
  // If set, receives each request that must be repeated: its node, its start and the reason.
  std::function<void(NodeId, Instant, const std::string&)> on_failure;

 private:
  void on_start(NodeId node, NodeHost&) override { started_.insert(node); }
  void on_exit(NodeId node, Exit) override;
  void begin(member::KeyChange step);
  void request();
  void request_later();
  void on_result(Instant began, const Error& error);
  bool has_step(NodeHost& host) const;

  Random random_;
  std::optional<member::KeyChange> step_;
  std::optional<NodeId> requester_;
  std::set<NodeId> started_;  // during this step
  AesKey fresh_ = random_key(random_), old_ = fresh_;
};

}  // namespace starling::sim
