// The cluster's keyring, and key rotation during a run.
//
// A rotation has three steps, a few seconds apart: all nodes install a new key, use it, and remove
// the old one. A node rejects a step while the previous one has not reached all its shards; the
// step is then retried. Owned by the world; single-threaded.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "core/api/commands.h"
#include "core/api/events.h"
#include "sim/world/node_id.h"
#include "sim/world/random.h"
#include "wire/keyring.h"

namespace starling::sim {

class World;

class KeyRotation {
 public:
  // Without encryption there are no keys, and rotate() does nothing.
  KeyRotation(World& world, std::size_t nodes, Random random, bool encrypted);

  // Returns the keyring for a process that starts now.
  const Keyring& keyring() const { return keyring_; }
  std::uint64_t changes() const { return changes_; }  // number of keyring changes so far

  // Starts a rotation, unless one is in progress.
  void rotate();

  // Notifications from the world.
  void on_start(NodeId node) { pending_[index_of(node)] = {}; }
  void on_done(NodeId node, std::uint64_t request_id, CommandResult result);

 private:
  using Change = commands::ChangeKeys::Change;
  struct Step {
    Change change{};
    AesKey key;
  };
  struct PendingSteps {
    std::deque<Step> steps;
    std::uint64_t request_id = 0;  // request id of the command for steps.front()
  };
  void send_to_all(Change change, const AesKey& key);
  void send_step(NodeId node);
  AesKey random_key();

  World& world_;
  Random random_;
  Keyring keyring_;
  std::vector<PendingSteps> pending_;
  std::uint64_t changes_ = 0;
  bool rotating_ = false;
};

}  // namespace starling::sim
