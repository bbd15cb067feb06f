// The keys of the cluster, and their change while everything runs.
//
// A rotation goes as operators do it: everybody installs a new key, then everybody uses it, then
// everybody forgets the old one, some seconds apart. A node that refuses a step, because the one
// before is still on its way to all of its shards, is asked again. Owned by the world; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "core/api/commands.h"
#include "core/api/events.h"
#include "sim/node_id.h"
#include "sim/random.h"
#include "wire/keyring.h"

namespace starling::sim {

class World;

class KeyRotation {
 public:
  // Without encryption there are no keys, and rotate() does nothing.
  KeyRotation(World& world, std::size_t nodes, Random random, bool encrypted);

  // What a process starts with at this moment.
  const Keyring& keyring() const { return keyring_; }
  std::uint64_t changes() const { return changes_; }  // of that, so far

  // Void while a rotation is under way.
  void rotate();

  // What the world does and hears.
  void on_start(NodeId node) { asked_[index_of(node)] = {}; }
  void on_done(NodeId node, std::uint64_t request_id, CommandResult result);

 private:
  using Change = commands::ChangeKeys::Change;
  struct Step {
    Change change{};
    AesKey key;
  };
  struct Asked {
    std::deque<Step> steps;
    std::uint64_t request_id = 0;  // of the first
  };
  void everybody(Change change, const AesKey& key);
  void ask(NodeId node);
  AesKey draw_key();

  World& world_;
  Random random_;
  Keyring keyring_;
  std::vector<Asked> asked_;
  std::uint64_t changes_ = 0;
  bool turning_ = false;
};

}  // namespace starling::sim
