// Simulated hosted members, which can migrate between nodes.
//
// Their ids follow those of the nodes. Each has a home node. Like the application of a gateway, the
// home node hosts the member again after a restart, and retries while peers still see the member
// alive elsewhere. Owned by the world; single-threaded.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/api/events.h"
#include "sim/world/node_id.h"

namespace starling::sim {

class World;

class SimHostedMembers {
 public:
  // Assigns `count` members to the nodes round-robin. A node hosts its members when it starts.
  SimHostedMembers(World& world, std::size_t nodes, std::size_t count);

  std::size_t count() const { return hosted_members_.size(); }
  bool is_hosted_member(NodeId member) const { return index_of(member) >= nodes_; }
  NodeId member(std::size_t number) const { return node_id(nodes_ + number); }
  // Returns the node that hosts the member or is about to.
  NodeId home_of(NodeId hosted_member) const {
    return hosted_members_[index_of(hosted_member) - nodes_].home;
  }
  // Returns the node that hosts the member now, if any.
  std::optional<NodeId> host_of(NodeId hosted_member) const;
  std::vector<std::string> names_at(NodeId node) const;  // of the members that `node` hosts
  // Returns true if the member is not hosted yet and its home node is running and not leaving.
  bool waits(NodeId hosted_member) const;

  // Abandons the member on its current node, as if its machine had died, and hosts it on `node`.
  void move(NodeId hosted_member, NodeId node);

  // Notifications from the world.
  void on_start(NodeId node);
  void on_stop(NodeId node);
  void on_done(NodeId node, std::uint64_t request_id, CommandResult result);

 private:
  struct SimHostedMember {
    NodeId home{};        // the node assigned to host the member
    bool hosted = false;  // `home` has accepted the Host command
    std::uint64_t request_id = 0;
  };
  SimHostedMember& of(NodeId hosted_member) {
    return hosted_members_[index_of(hosted_member) - nodes_];
  }
  void try_host(std::size_t number);
  void retry_later(std::size_t number);

  World& world_;
  std::size_t nodes_;
  std::vector<SimHostedMember> hosted_members_;
};

}  // namespace starling::sim
