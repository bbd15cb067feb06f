// Runs real multi-shard nodes on loopback, covering threads, sockets and shard messages together.
#include "io/thread/shard_group.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <thread>

#include "io/mapped_memory.h"
#include "io/open.h"
#include "tests/io/conformance/harness.h"

namespace starling::io {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// One node: an engine, its transports and threads, and the events that the application received.
class RunningNode {
 public:
  RunningNode(const std::string& name, std::uint32_t shards, TransportChoice choice) {
    auto opened = open_shard_transport(
        {.bind = {IpAddress::v4(127, 0, 0, 1), 0}, .choice = choice, .shards = shards});
    EXPECT_TRUE(opened) << opened.error();
    std::vector<Transport*> by_shard;
    for (Opened& each : *opened) {
      transport_.push_back(std::move(each.transport));
      by_shard.push_back(transport_.back().get());
    }
    EngineOptions options;
    options.name = name;
    options.advertise = transport_.front()->bound();
    options.meta = "\xff\x80";
    options.seed = 7;
    options.shards = shards;
    options.capacity.members_max = 1024;
    options.swim = SwimOptions::of(Profile::local);
    options.swim.probe_interval = milliseconds(100);
    options.swim.probe_timeout = milliseconds(50);
    // Each node joins only once, and the responding thread may be delayed.
    options.swim.stream_timeout = seconds(60);
    auto memory = MappedMemory::map({.bytes = Engine::footprint(options)});
    EXPECT_TRUE(memory);
    memory_ = std::move(*memory);
    auto engine = Engine::create(options, memory_.bytes(), MonotonicClock::now());
    EXPECT_TRUE(engine) << engine.error();
    engine_ = std::make_unique<Engine>(std::move(*engine));
    auto group = ShardGroup::start(*engine_, by_shard, [] {}, {.run = {.spin = milliseconds(0)}});
    EXPECT_TRUE(group) << group.error();
    group_ = std::move(*group);
  }
  ~RunningNode() { stop(); }

  void stop() { group_->stop(); }
  Endpoint at() const { return transport_.front()->bound(); }

  void command(Command command) {
    command.request_id = ++request_ids_;
    ASSERT_TRUE(engine_->commands().send(command));
    transport_.front()->wake();
  }
  // Drains the events, requests new statistics, and returns the latest ones received.
  const Stats& poll_stats() {
    engine_->events().drain(10'000, [&](const Event& event) {
      if (const auto* stats = event.as<events::Stats>()) stats_ = stats->stats;
      if (event.as<events::User>() != nullptr) ++user_events_;
    });
    command({.what = commands::Stats{}});
    return stats_;
  }
  std::size_t user_events() const { return user_events_; }

 private:
  std::vector<std::unique_ptr<Transport>> transport_;
  MappedMemory memory_;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<ShardGroup> group_;
  Stats stats_;
  std::size_t user_events_ = 0;
  std::uint64_t request_ids_ = 0;
};

class TwoShards : public testing::TestWithParam<TransportChoice> {};

TEST_P(TwoShards, FormClusterDeliverEventsAndDetectFailure) {
  constexpr std::size_t count = 5;
  std::vector<std::unique_ptr<RunningNode>> nodes;
  for (std::size_t i = 0; i < count; ++i) {
    nodes.push_back(
        std::make_unique<RunningNode>("node" + std::to_string(i), 1 + i % 3, GetParam()));
  }
  for (std::size_t i = 1; i < count; ++i) {
    nodes[i]->command({.what = commands::Join{.at = nodes[0]->at(), .announce = true}});
  }
  const auto eventually_all = [&](auto&& agrees) {
    for (int tries = 0; tries < 3000; ++tries) {  // at most one minute
      if (std::ranges::all_of(nodes, agrees)) return true;
      std::this_thread::sleep_for(milliseconds(20));
    }
    return false;
  };
  ASSERT_TRUE(eventually_all([](auto& node) { return node->poll_stats().members_alive == count; }));

  nodes[1]->command({.what = commands::UserEvent{.name = "deploy", .payload = as_bytes("1")}});
  EXPECT_TRUE(eventually_all([](auto& node) {
    node->poll_stats();
    return node->user_events() >= 1;
  }));

  nodes.back()->stop();
  nodes.pop_back();
  EXPECT_TRUE(eventually_all([](auto& node) { return node->poll_stats().members_failed == 1; }));
  for (const auto& node : nodes) {
    EXPECT_EQ(node->poll_stats().counters.shard_messages_dropped, 0u);
    EXPECT_EQ(node->user_events(), 1u);
  }
  EXPECT_GT(nodes[2]->poll_stats().counters.shard_messages_sent, 0u)
      << "a node with three shards must send shard messages";
}

INSTANTIATE_TEST_SUITE_P(Transport, TwoShards,
                         testing::Values(TransportChoice::uring, TransportChoice::sockets));

}  // namespace
}  // namespace starling::io
