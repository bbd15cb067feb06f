// The shared map beside everything else that happens in a run, and the rules for it.
//
// Each process of a starling has a map that it keeps equal by notes, as an agent without a file
// does (agent/cluster/kv_manager.cc), and now and then sets or deletes one of a few keys. No map
// ever holds what nobody wrote. After the calm all are equal, and have each write or a later one of
// its key, unless all processes that knew of it have ended. Owned by a campaign, and gone before
// its world runs again; one thread.
#pragma once

#include <memory>
#include <vector>

#include "sim/world.h"

namespace starling::sim {

class KvWorkload {
 public:
  KvWorkload(World& world, Random random);
  ~KvWorkload();
  KvWorkload(const KvWorkload&) = delete;
  KvWorkload& operator=(const KvWorkload&) = delete;

  // A dozen writes, from now on for so long.
  void talk_for(Duration length);
  // Runs the world until the maps are equal, and judges them. That is their end: their questions
  // would make the rest of a run much slower.
  void expect_equal();

 private:
  struct Written;
  class Keeper;
  // Of the process that runs there now; none where that plays Serf, or none runs.
  Keeper* keeper_of(NodeId node);
  std::vector<Keeper*> keepers();
  void write(NodeId node);
  void judge(const std::vector<Keeper*>& all);

  World& world_;
  Random random_;
  std::vector<std::unique_ptr<Keeper>> keepers_;  // by node; empty after the end
  std::vector<Written> written_;                  // in the order of time
};

}  // namespace starling::sim
