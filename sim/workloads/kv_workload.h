// A workload of KV writes that runs alongside the faults, and its checks.
//
// Each starling process has an in-memory replica (kv::KvReplica, as in the agent). It sets
// or deletes one of a few keys at random times, sometimes with a TTL. The workload
// checks that:
//  - a replica holds only entries that were written;
//  - all replicas are equal after the faults end;
//  - each replica has every write, or a later one to the same key, unless all processes that knew
//    the write have exited.
//
// Owned by a campaign; single-threaded. The world must not run after the workload is destroyed.
#pragma once

#include <memory>
#include <vector>

#include "sim/world/world.h"

namespace starling::sim {

class KvWorkload {
 public:
  KvWorkload(World& world, Random random);
  ~KvWorkload();
  KvWorkload(const KvWorkload&) = delete;
  KvWorkload& operator=(const KvWorkload&) = delete;

  // Schedules a dozen writes at random times within the next `length`.
  void schedule_for(Duration length);
  // Runs the world until the replicas are equal, then checks them. Destroys the replicas afterward,
  // because their sync requests would slow down the rest of the run.
  void expect_equal();

 private:
  struct Written;
  class Replica;
  // Returns the replica of the node's current process, or nullptr for a Serf peer or a stopped
  // node.
  Replica* replica_of(NodeId node);
  std::vector<Replica*> replicas();
  void write(NodeId node);
  void check(const std::vector<Replica*>& all);

  World& world_;
  Random random_;
  std::vector<std::unique_ptr<Replica>> replicas_;  // by node; empty after expect_equal()
  std::vector<Written> written_;                    // in chronological order
};

}  // namespace starling::sim
