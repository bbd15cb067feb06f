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

class Guests {
 public:
  // All of them on the nodes in turn, as soon as those start.
  Guests(World& world, std::size_t nodes, std::size_t count);

  std::size_t count() const { return guests_.size(); }
  bool is_guest(NodeId member) const { return index_of(member) >= nodes_; }
  NodeId member(std::size_t number) const {
    return NodeId{static_cast<std::uint16_t>(nodes_ + number)};
  }
  // Where it is, or is to be taken in.
  NodeId home_of(NodeId guest) const { return guests_[index_of(guest) - nodes_].home; }
  // The node that has taken it in; nothing while none has.
  std::optional<NodeId> host_of(NodeId guest) const;
  std::size_t at(NodeId node) const;  // guests that live there
  // It lives nowhere now, and a node that stays is to take it in.
  bool waits(NodeId guest) const;

  // It ends where it is, as if its machine had died, and `node` is to take it in.
  void move(NodeId guest, NodeId node);

  // What the world does and hears.
  void on_start(NodeId node);
  void on_stop(NodeId node);
  void on_done(NodeId node, std::uint64_t token, CommandResult result);

 private:
  struct Guest {
    NodeId home{};          // where it is to live
    bool taken_in = false;  // and does
    std::uint64_t token = 0;
  };
  Guest& of(NodeId guest) { return guests_[index_of(guest) - nodes_]; }
  void ask(std::size_t number);
  void ask_later(std::size_t number);

  World& world_;
  std::size_t nodes_;
  std::vector<Guest> guests_;
};

}  // namespace starling::sim
