// User events in clusters of production engines: their cost, their latency, and the repair of
// events that gossip missed.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/world/probe.h"

namespace starling::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

Duration median(std::vector<Duration> times) {
  std::ranges::sort(times);
  return times[times.size() / 2];
}

class EventGossip : public testing::Test {
 protected:
  World& start(const WorldOptions& options) {
    world_.emplace(options);
    Random random = Random(options.seed).fork("test");
    settle(*world_, random);
    return *world_;
  }
  // Returns the counters summed over all nodes.
  Counters counters() {
    std::vector<Counters> received(world_->options().nodes);
    world_->set_event_hook([&](Instant, NodeId node, const Event& event) {
      const auto* answer = event.as<events::Stats>();
      if (answer != nullptr) received[index_of(node)] = answer->stats.counters;
    });
    for (const NodeId node : world_->all_nodes()) world_->command(node, commands::Stats{});
    // Allow time to collect the stats from several shards, and for slow applications.
    world_->run_until(world_->now() + milliseconds(20));
    world_->set_event_hook({});
    Counters sum;
    for (const Counters& one : received) {
      EXPECT_GT(one.packets_in, 0u) << "the node returned no stats";
      sum.serf_messages_out += one.serf_messages_out;
      sum.log_packets_out += one.log_packets_out;
      sum.event_ids_out += one.event_ids_out;
      sum.user_events_repaired += one.user_events_repaired;
      sum.streams_dialled += one.streams_dialled;
      sum.packets_out += one.packets_out;
      sum.bytes_out += one.bytes_out;
    }
    return sum;
  }
  // Sends one event, runs until every node has delivered it, and returns the elapsed time.
  Duration spread(NodeId from, StopRule rule, bool bypass_log = false) {
    const Instant begin = world_->now();
    std::size_t received = 0;
    world_->set_event_hook([&](Instant, NodeId, const Event& event) {
      received += event.as<events::User>() != nullptr ? 1u : 0u;
    });
    world_->send_user_event(from, "event-" + std::to_string(sent_++), "payload", rule, bypass_log);
    EXPECT_TRUE(world_->run_until(begin + seconds(30),
                                  [&] { return received == world_->options().nodes; }));
    world_->set_event_hook({});
    return world_->now() - begin;
  }

  // Checks the cost of ten events in the tree and ten that spread by id gossip, and
  // their latency compared with the rule `count`.
  void expect_single_copy_and_low_latency(const WorldOptions& options) {
    World& world = start(options);
    constexpr int events = 10;
    const auto nodes = static_cast<double>(options.nodes);
    const auto members = static_cast<std::uint32_t>(options.nodes + options.hosted_members);
    std::vector<Duration> times_in_tree, times, times_counted;
    const Counters initial = counters();
    for (int i = 0; i < events; ++i) {
      times_in_tree.push_back(spread(NodeId{static_cast<std::uint16_t>(i)}, {}));
      world.run_until(world.now() + seconds(1));
    }
    const Counters before = counters();
    EXPECT_EQ(before.log_packets_out - initial.log_packets_out, events * (options.nodes - 1));
    for (int i = 0; i < events; ++i) {
      times.push_back(spread(NodeId{static_cast<std::uint16_t>(i)}, {}, true));
      world.run_until(world.now() + seconds(1));
    }
    const Counters after = counters();
    const auto copies = static_cast<double>(after.serf_messages_out - before.serf_messages_out);
    EXPECT_LE(copies / events / nodes, 1.05);
    EXPECT_GE(copies / events, nodes - 1);
    const auto ids = static_cast<double>(after.event_ids_out - before.event_ids_out);
    // The sender pushes the event itself instead of its id.
    EXPECT_NEAR(ids / events / (nodes - 1), event_fanout(members), 0.2);
    for (int i = 0; i < events; ++i) {
      times_counted.push_back(
          spread(NodeId{static_cast<std::uint16_t>(i)}, {.kind = StopKind::count}));
      world.run_until(world.now() + seconds(5));
    }
    // One event in twenty misses a node and is repaired by probes, so compare medians.
    EXPECT_LT(median(times) * 50, median(times_counted));
    EXPECT_LT(median(times_in_tree) * 50, median(times_counted));
  }

  // Returns the bytes that a member sends per event at 100 events per second, including IP and UDP
  // headers, until gossip has ended.
  double bytes_of_frequent_events(const WorldOptions& options) {
    constexpr int events = 200;
    constexpr Duration stretch = seconds(30);
    World& world = start(options);
    const auto sent = [&] {
      const Counters all = counters();
      return static_cast<double>(all.bytes_out + 28 * all.packets_out);
    };
    const double begin = sent();
    world.run_until(world.now() + stretch);
    const double idle = sent();
    std::size_t received = 0;
    world.set_event_hook([&](Instant, NodeId, const Event& event) {
      received += event.as<events::User>() != nullptr ? 1u : 0u;
    });
    const Instant end = world.now() + stretch;
    for (int i = 0; i < events; ++i) {
      const auto from = static_cast<std::uint16_t>(static_cast<std::size_t>(i) % options.nodes);
      world.send_user_event(NodeId{from}, "event-" + std::to_string(i), std::string(90, 'x'));
      world.run_until(world.now() + milliseconds(10));
    }
    world.run_until(end);
    EXPECT_EQ(received, events * options.nodes);
    return (sent() - idle - (idle - begin)) / events / static_cast<double>(options.nodes);
  }

  std::optional<World> world_;
  int sent_ = 0;
};

TEST_F(EventGossip, SendsOneCopyPerMemberWithoutWaitingForTick) {
  struct Cluster {
    const char* name;
    WorldOptions options;
  };
  const WorldOptions usual = probed_world({.nodes = 64}, 1);
  std::vector<Cluster> clusters{{"usual", usual}, {"encrypted", usual}, {"hosting", usual}};
  clusters[1].options.encrypted = true;
  clusters[2].options.hosted_members = 64;
  clusters.push_back({"two shards", probed_world({.nodes = 32, .shards = 2}, 1)});
  clusters.push_back({"eight shards", probed_world({.nodes = 16, .shards = 8}, 1)});
  for (const Cluster& cluster : clusters) {
    SCOPED_TRACE(cluster.name);
    expect_single_copy_and_low_latency(cluster.options);
  }
}

TEST_F(EventGossip, FrequentEventsCostAFractionOfWhatMemberlistSends) {
  WorldOptions options = probed_world({.nodes = 100}, 7);
  options.compress = false;  // the repetitive payload would compress unrealistically well
  const double ours = bytes_of_frequent_events(options);
  options.serf_share = 1;
  const double memberlists = bytes_of_frequent_events(options);
  EXPECT_LT(ours, 0.2 * memberlists) << ours << " and " << memberlists;
}

TEST_F(EventGossip, EveryRuleReachesAllNodesDespiteLoss) {
  World& world = start(probed_world({.nodes = 48}, 2));
  world.network().conditions().loss = 0.2;
  for (std::uint8_t kind = 0; kind < stop_kinds; ++kind) {
    for (int i = 0; i < 4; ++i) {
      spread(NodeId{static_cast<std::uint16_t>(i)}, {.kind = StopKind{kind}});
    }
  }
}

// Checks that the data behind `starling trace` matches what happened.
TEST_F(EventGossip, TraceReturnsAccurateReportFromEveryNode) {
  const ProbeOptions large{.nodes = 64}, sharded{.nodes = 12, .shards = 3};
  for (const auto& [cluster, gossiped] :
       {std::pair{large, false}, {large, true}, {sharded, false}, {sharded, true}}) {
    const int nodes = static_cast<int>(cluster.nodes);
    World& world = start(probed_world(cluster, 6));
    const Instant begin = world.now();
    const Duration took = spread(NodeId{0}, {}, gossiped);
    world.run_until(begin + seconds(2));
    std::vector<events::DeliveryReport> reports;
    std::optional<std::uint64_t> asked;
    world.set_event_hook([&](Instant, NodeId, const Event& event) {
      if (const auto* delivery_report = event.as<events::DeliveryReport>())
        reports.push_back(*delivery_report);
      if (const auto* done = event.as<events::Done>()) asked = done->number;
    });
    const std::string name = "event-" + std::to_string(sent_ - 1);
    ASSERT_TRUE(world.command(NodeId{1}, commands::TraceEvent{.name = name, .sample = 200}));
    ASSERT_TRUE(world.run_until(world.now() + seconds(5), [&] { return asked.has_value(); }));
    world.set_event_hook({});
    EXPECT_EQ(asked, cluster.nodes - 1);
    ASSERT_EQ(reports.size(), cluster.nodes);
    EXPECT_TRUE(reports.front().at.address.empty()) << "the local report must be first";
    EXPECT_EQ(reports.front().members, cluster.nodes);
    int copies = 0, answers = 0, senders = 0;
    for (const events::DeliveryReport& delivery_report : reports) {
      EXPECT_TRUE(delivery_report.received);
      EXPECT_GE(delivery_report.received_at + delivery_report.uncertainty + milliseconds(1), begin);
      EXPECT_LE(delivery_report.received_at - delivery_report.uncertainty - milliseconds(1),
                begin + took);
      answers += delivery_report.delivery_stats.served;
      if (delivery_report.delivery_stats.source == EventSource::local) {
        ++senders;
      } else {
        copies += delivery_report.delivery_stats.copies;
        EXPECT_EQ(delivery_report.delivery_stats.source == EventSource::tree, !gossiped);
      }
    }
    EXPECT_EQ(senders, 1);
    EXPECT_GE(copies, nodes - 1);
    EXPECT_LE(copies, nodes + 2);
    if (!gossiped) continue;
    EXPECT_GE(answers,
              nodes - 1 - static_cast<int>(event_fanout(static_cast<std::uint32_t>(nodes))));
  }
}

// No node forwards the event, so only probes can spread it.
TEST_F(EventGossip, ProbesRepairEventsThatRuleMissed) {
  start(probed_world({.nodes = 32}, 3));
  constexpr int events = 5;
  const std::uint64_t before = counters().user_events_repaired;
  for (int i = 0; i < events; ++i) {
    const Duration took = spread(NodeId{static_cast<std::uint16_t>(i)},
                                 {.kind = StopKind::hops, .limit = 1, .fanout = 1});
    EXPECT_LT(took, seconds(8));
  }
  EXPECT_EQ(counters().user_events_repaired - before, events * 30)
      << "all nodes except the sender and one peer";
}

TEST_F(EventGossip, RepairsEventsAfterPartitionWithoutStreams) {
  constexpr int events = 1'000;
  constexpr std::size_t nodes = 16;
  WorldOptions options = probed_world({.nodes = nodes}, 4);
  options.serf.event_slots = 2'048;
  options.event_ring_bytes = 4u << 20;
  // Disable the other users of streams.
  options.swim.push_pull_interval = Duration::zero();
  options.swim.stream_pings = false;
  World& world = start(options);
  const std::uint64_t streams = counters().streams_dialled;
  std::vector<std::uint8_t> half(nodes);
  std::fill(half.begin() + nodes / 2, half.end(), std::uint8_t{1});
  world.links().split(1, half);
  std::array<int, nodes> received{};
  world.set_event_hook([&](Instant, NodeId node, const Event& event) {
    if (event.as<events::User>() != nullptr) ++received[index_of(node)];
  });
  for (int i = 0; i < events; ++i) {
    world.send_user_event(NodeId{static_cast<std::uint16_t>(i % nodes)},
                          "event-" + std::to_string(i), "payload");
    world.run_until(world.now() + milliseconds(2));
  }
  world.links().heal(1);
  const Instant healed = world.now();
  EXPECT_TRUE(world.run_until(healed + seconds(10), [&] {
    return std::ranges::all_of(received, [](int count) { return count == events; });
  }));
  EXPECT_LE(world.now() - healed, 3 * options.swim.probe_interval);
  EXPECT_EQ(counters().streams_dialled, streams);
}

TEST_F(EventGossip, SerfPeersReceiveAllEvents) {
  WorldOptions options = probed_world({.nodes = 24}, 5);
  options.serf_share = 0.5;
  start(options);
  for (int i = 0; i < 24; ++i) {
    EXPECT_LT(spread(NodeId{static_cast<std::uint16_t>(i)}, {}), seconds(10)) << i;
  }
}

}  // namespace
}  // namespace starling::sim
