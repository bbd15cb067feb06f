// Rejoins the cluster by trying the members from the snapshot in sequence until one responds.
//
// protocol/serf section 15. Each member is tried once. No intent is broadcast, because the
// push/pull carries the state. Runs concurrently with requested joins. Owned by the agent; control
// thread only.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/base/log/log.h"
#include "agent/host/engine_runner.h"
#include "agent/host/snapshot/recovery.h"

namespace starling::agent {

// Parses "ip:port". Snapshots never contain host names, and resolving one could block.
std::optional<Endpoint> snapshot_endpoint(std::string_view text);

class SnapshotRejoin {
 public:
  // Reports whether a member was reached. Not called if there is no member to try.
  using Done = std::function<void(bool reached)>;

  SnapshotRejoin(EngineRunner& engine, Log& log) : engine_(engine), log_(log) {}
  SnapshotRejoin(const SnapshotRejoin&) = delete;
  SnapshotRejoin& operator=(const SnapshotRejoin&) = delete;

  // Tries `nodes` in order. Skips entries with the local name or address, which are this agent or
  // its hosted members. Returns false if there is no member to try.
  bool start(std::vector<SnapshotNode> nodes, const SnapshotNode& own, Done done);

 private:
  void advance();

  EngineRunner& engine_;
  Log& log_;
  std::vector<SnapshotNode> nodes_;  // in reverse order of attempts
  Done done_;
};

}  // namespace starling::agent
