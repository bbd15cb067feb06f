// Ordered events in clusters of production engines. Stamps survive loss, partitions and Serf peers
// that strip them, and every starling peer delivers all events in order.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "order/holdback_queue.h"
#include "order/stamper.h"
#include "sim/frozen_labels.h"
#include "sim/probe.h"

namespace starling::sim {
namespace {

using order::HoldbackQueue;
using order::Stamper;
using std::chrono::milliseconds;
using std::chrono::seconds;

struct StampedEvent {
  std::string sender;
  Order order{};
  Hlc hlc{};
  std::set<std::size_t> seen;  // events that the sender had delivered
};

// The application of one node.
class OrderedNode : public HoldbackQueue::Reader {
 public:
  OrderedNode(std::vector<StampedEvent>& sent, const std::string& node_name)
      : name(node_name), holdback({}, *this), stamper(node_name, 7), sent_(sent) {}

  void on_event(const order::OrderedEvent& event) override {
    if (event.already_delivered) return;  // already counted when it arrived without its stamp
    const auto is_it = [&](const StampedEvent& one) {
      return one.hlc == event.stamp.hlc && one.sender == event.stamp.sender;
    };
    const auto found = std::ranges::find_if(sent_, is_it);
    ASSERT_NE(found, sent_.end());
    const auto number = static_cast<std::size_t>(found - sent_.begin());
    EXPECT_TRUE(delivered.insert(number).second) << "twice";
    Hlc& last = last_of[{found->sender, found->order}];
    EXPECT_LT(last, found->hlc) << name << " reordered events from " << found->sender;
    last = found->hlc;
    for (const std::size_t earlier : found->seen) {
      EXPECT_TRUE(delivered.contains(earlier) || delivered_unstamped > 0)
          << name << " delivered an event before its causal predecessor";
    }
  }
  void on_gap(const order::Gap&) override { ++gaps; }

  std::string name;
  HoldbackQueue holdback;
  Stamper stamper;
  std::set<std::size_t> delivered;
  std::map<std::pair<std::string, Order>, Hlc> last_of;
  std::uint64_t gaps = 0;
  std::size_t delivered_unstamped = 0;  // delivered as plain events before their stamps arrived

 private:
  std::vector<StampedEvent>& sent_;
};

struct OrderedCluster {
  std::uint64_t seed = 1;
  std::size_t nodes = 12;
  std::uint32_t shards = 1;
  double serf_share = 0;
};

class OrderedEvents : public testing::TestWithParam<OrderedCluster> {
 protected:
  Hlc clock(const World& world) const {
    return Hlc{1'700'000'000'000'000 +
               static_cast<std::uint64_t>(world.now().time_since_epoch() / milliseconds(1)) *
                   1'000};
  }
};

TEST_P(OrderedEvents, DeliveredInOrderDespiteLossAndPartition) {
  const OrderedCluster& cluster = GetParam();
  WorldOptions options =
      probed_world({.nodes = cluster.nodes, .shards = cluster.shards}, cluster.seed);
  options.serf_share = cluster.serf_share;
  World world(options);
  Random random = Random(cluster.seed).fork("ordered");
  settle(world, random);

  std::vector<StampedEvent> sent;
  std::vector<std::unique_ptr<OrderedNode>> nodes;
  for (std::size_t i = 0; i < cluster.nodes; ++i) {
    nodes.push_back(std::make_unique<OrderedNode>(sent, "n" + std::to_string(i)));
    nodes.back()->holdback.joined(clock(world));
  }
  // Serf peers neither publish nor order these events. A push/pull with a Serf peer transfers
  // events without their stamps.
  const auto runs_serf = [&](std::size_t node) {
    return Random(cluster.seed).fork(serf_peer_label, node).chance(cluster.serf_share);
  };
  std::size_t unstamped = 0;
  world.set_event_hook([&](Instant now, NodeId node, const Event& event) {
    const auto* const user = event.as<events::User>();
    if (user == nullptr || runs_serf(index_of(node))) return;
    const auto stamp = decode_stamp(user->stamp);
    if (!stamp) {
      ++unstamped;
      return;
    }
    nodes[index_of(node)]->delivered_unstamped += user->repeated;
    nodes[index_of(node)]->holdback.take(now, clock(world),
                                         {.raw_stamp = user->stamp,
                                          .stamp = *stamp,
                                          .time = user->time,
                                          .name = user->name,
                                          .payload = user->payload,
                                          .already_delivered = user->repeated});
  });
  const auto pass = [&](Duration time) {
    const Instant end = world.now() + time;
    while (world.now() < end) {
      world.run_until(std::min(end, world.now() + milliseconds(100)));
      for (const auto& node : nodes) node->holdback.poll(world.now(), clock(world));
    }
  };
  const auto publish = [&](std::size_t from) {
    OrderedNode& node = *nodes[from];
    const Order order = random.chance(0.5) ? Order::fifo : Order::causal;
    const auto stamp = node.stamper.stamp(order, "web", clock(world), node.holdback);
    ASSERT_TRUE(stamp) << stamp.error();
    std::array<std::byte, stamp_bytes_max> buffer;
    Writer out(buffer);
    encode_stamp(*stamp, out);
    StampedEvent event{.sender = node.name, .order = order, .hlc = stamp->hlc};
    for (const std::size_t seen : node.delivered) {
      if (order == Order::causal && sent[seen].order == order) event.seen.insert(seen);
    }
    sent.push_back(std::move(event));
    world.command(NodeId{static_cast<std::uint16_t>(from)},
                  commands::UserEvent{.name = "step",
                                      .payload = as_bytes(std::to_string(sent.size())),
                                      .stamp = out.written()});
  };

  pass(seconds(15));  // hold-back queues allow for ten seconds of clock skew
  world.network().conditions().loss = 0.1;
  for (int i = 0; i < 150; ++i) {
    if (i == 50) {
      std::vector<std::uint8_t> halves(cluster.nodes);
      for (std::size_t node = 0; node < cluster.nodes; ++node) halves[node] = node % 2;
      world.links().split(1, halves);
    }
    if (i == 100) world.links().heal(1);
    std::size_t sender = 0;
    do sender = static_cast<std::size_t>(random.below(cluster.nodes));
    while (runs_serf(sender));
    publish(sender);
    pass(milliseconds(50 + static_cast<int>(random.below(100))));
  }
  world.network().conditions().loss = 0;
  pass(seconds(20));

  for (std::size_t i = 0; i < cluster.nodes; ++i) {
    if (runs_serf(i)) continue;
    EXPECT_EQ(nodes[i]->gaps, 0u) << nodes[i]->name;
    EXPECT_EQ(nodes[i]->delivered.size() + nodes[i]->delivered_unstamped, sent.size())
        << nodes[i]->name;
  }
  EXPECT_TRUE(cluster.serf_share > 0 || unstamped == 0) << unstamped;
}

std::vector<OrderedCluster> clusters() {
  std::vector<OrderedCluster> all;
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    all.push_back({.seed = seed,
                   .shards = static_cast<std::uint32_t>(1 + seed % 3),
                   .serf_share = 0.15 * static_cast<double>(seed % 5)});
  }
  return all;
}

INSTANTIATE_TEST_SUITE_P(Clusters, OrderedEvents, testing::ValuesIn(clusters()),
                         [](const auto& test) { return "Seed" + std::to_string(test.param.seed); });

}  // namespace
}  // namespace starling::sim
