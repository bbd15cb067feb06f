// Client: a workload or a checker that uses the nodes of a world as an application does.
//
// It is notified from its construction to its destruction, and the world must not run afterwards if
// the client has scheduled actions. Single-threaded.
#pragma once

#include "core/api/events.h"
#include "sim/world/node_id.h"

namespace starling::member {
struct SeenQuery;
}

namespace starling::sim {

class NodeHost;
class World;
struct NodeSetup;

// How a process ends.
enum class Exit : std::uint8_t {
  leave,
  stop,   // graceful, but without a leave
  error,  // a leave or a stop that has reported an error
  crash,
  power_loss,
};

class Client {
 public:
  explicit Client(World& world);
  virtual ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Called before each start of a process, and then before its first poll.
  virtual void configure(NodeId, NodeSetup&) {}
  virtual void on_start(NodeId, NodeHost&) {}
  // Called before the host is destroyed.
  virtual void on_exit(NodeId, Exit) {}
  // The data directory of a stopped node was erased, or replaced with an older one.
  virtual void on_disk_lost(NodeId) {}
  // As in member::Host.
  virtual void on_event(NodeId, const Event&) {}
  virtual void on_query(NodeId, const member::SeenQuery&) {}

 protected:
  World& world_;
};

}  // namespace starling::sim
