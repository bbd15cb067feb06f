// Members that the nodes host besides themselves, and that move from one node to another.
//
// Guest i is numbered after the last node. It lives where it was put last: the node takes it in
// again after a restart, and tries again while the others still see it alive elsewhere, as the
// owner of a gateway would. Owned by the world; one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/api/events.h"
#include "sim/node_id.h"

namespace starling::sim {

class World;

class SimHostedMembers {
 public:
  // All of them on the nodes in turn, as soon as those start.
  SimHostedMembers(World& world, std::size_t nodes, std::size_t count);

  std::size_t count() const { return hosted_members_.size(); }
  bool is_hosted_member(NodeId member) const { return index_of(member) >= nodes_; }
  NodeId member(std::size_t number) const {
    return NodeId{static_cast<std::uint16_t>(nodes_ + number)};
  }
  // Where it is, or is to be taken in.
  NodeId home_of(NodeId hosted_member) const {
    return hosted_members_[index_of(hosted_member) - nodes_].home;
  }
  // The node that has taken it in; nothing while none has.
  std::optional<NodeId> host_of(NodeId hosted_member) const;
  std::size_t at(NodeId node) const;  // guests that live there
  // It lives nowhere now, and a node that stays is to take it in.
  bool waits(NodeId hosted_member) const;

  // It ends where it is, as if its machine had died, and `node` is to take it in.
  void move(NodeId hosted_member, NodeId node);

  // What the world does and hears.
  void on_start(NodeId node);
  void on_stop(NodeId node);
  void on_done(NodeId node, std::uint64_t request_id, CommandResult result);

 private:
  struct SimHostedMember {
    NodeId home{};          // where it is to live
    bool taken_in = false;  // and does
    std::uint64_t request_id = 0;
  };
  SimHostedMember& of(NodeId hosted_member) {
    return hosted_members_[index_of(hosted_member) - nodes_];
  }
  void ask(std::size_t number);
  void ask_later(std::size_t number);

  World& world_;
  std::size_t nodes_;
  std::vector<SimHostedMember> hosted_members_;
};

}  // namespace starling::sim
