// OrderedEvents: the ordering service of a Node, with its options, its admission and its tags.
//
// Node does not refer to it, so a static link omits it if it is unused. Control thread only.
#pragma once

#include "node/member/services/order_service.h"
#include "node/node.h"

namespace starling::node {

class OrderedEvents {
 public:
  // The role of a sequencer; see order::OrderOptions.
  struct Sequencer {
    order::Journal* journal = nullptr;  // null: the node is no sequencer
    std::string topics = {};
    std::string signing_key = {};  // 32 bytes, or empty
    std::size_t retention_bytes = order::OrderOptions().journal_retention_bytes;
  };
  // Receives the events and gaps of all topics; see order::Host::deliver().
  using Deliver = std::function<void(const order::Delivery&)>;

  // Create it before the first poll of the member. `node` and the journal must outlive it. `engine`
  // is read only during the call, and `seed` must differ at each start.
  OrderedEvents(Node& node, const EngineOptions& engine, Sequencer sequencer, Deliver deliver,
                std::uint64_t seed);

  member::OrderService& service() { return service_; }
  const member::OrderService& service() const { return service_; }

 private:
  void advertise(std::string_view topics, std::uint64_t since);
  void save(Cursors& changes);

  Node& node_;
  const std::optional<Ed25519Key> key_;
  member::OrderService service_;
  member::CallbackHandle ending_delivery_;
  bool has_ended_ = false;  // see Node::end_delivery()
};

}  // namespace starling::node
