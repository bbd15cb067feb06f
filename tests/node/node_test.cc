// Runs the shipped Node and Store in virtual time.
#include "node/node.h"

#include <gtest/gtest.h>

#include "node/member/mirror/tag_text.h"
#include "node/store.h"
#include "sim/world/member_host.h"

namespace starling::node {
namespace {

using namespace std::chrono_literals;

// Whole files in memory. A write takes 10 ms, unless the disk is frozen.
struct MemoryDisk final : Storage {
  const std::string& path(StateFile file) const override { return paths[std::to_underlying(file)]; }
  void submit(StateFile file, FileOp op, std::string bytes, Done done) override {
    timers->after(10ms, [=, this] {
      if (frozen) return submit(file, op, bytes, done);
      if (!full) files[file] = bytes;
      done(full ? "no space" : "");
    });
  }

  const std::array<std::string, state_file_count> paths{"", "keyring", "tags", "kv"};
  std::map<StateFile, std::string> files;
  member::Timers* timers = nullptr;
  bool frozen = false, full = false;
};

struct NodeProcess : sim::MemberHost {
  NodeProcess(sim::World& world, sim::NodeId id, const EngineOptions& engine, MemoryDisk& disk,
              Options given, Recovered earlier, bool discovers)
      : MemberHost(world, id, engine),
        options(std::move(given)),
        node({.member = member(),
              .options = options,
              .advertise = engine.advertise,
              .storage = &disk,
              .earlier = std::move(earlier),
              .discovers = discovers,
              .seed = engine.seed}),
        store(node, {},
              disk.files.contains(StateFile::kv)
                  ? std::optional(*kv::MapFile::read(disk.files[StateFile::kv]))
                  : std::nullopt,
              engine.seed) {
    disk.timers = &member().context().timers;
    node.start();
  }
  bool ready() const { return node.status().not_ready.empty(); }
  std::size_t keys() const { return store.replica().map().keys(); }

  const Options options;
  Node node;
  Store store;
};

struct NodeCluster {
  explicit NodeCluster(std::uint64_t seed = 1) : rng(seed) {}
  NodeProcess& start(std::uint16_t number, Options options = {.retry_join = {"n000"}},
                     Recovered earlier = {}, bool discovers = false) {
    nodes[number].reset();
    const sim::NodeId id{number};
    EngineOptions engine = world.engine_options(id);
    engine.seed = rng.next();
    engine.meta = *member::metadata_of({}, 5);
    return nodes[number].emplace(world, id, engine, disks[number], std::move(options),
                                 std::move(earlier), discovers);
  }
  bool start_all() {
    for (std::uint16_t number = 0; number < nodes.size(); ++number) start(number);
    return within(1min, [&] {
      return std::ranges::all_of(nodes, [](const auto& each) { return each->ready(); });
    });
  }
  bool within(Duration time, const std::function<bool()>& done) {
    return world.run_until(world.now() + time, done);
  }
  void run_for(Duration time) { world.run_until(world.now() + time); }
  // Calls `meanwhile` every few milliseconds until the node has left and stopped, and then ends it.
  void leave(
      std::uint16_t number, const std::function<void()>& meanwhile = [] {}) {
    Node& node = nodes[number]->node;
    meanwhile();
    node.leave(250ms, [&](const Error&) {
      node.stop(5s, [](const Error& error) { EXPECT_EQ(error.text, ""); });
    });
    for (int step = 0; step < 10'000 && node.status().phase != Phase::stopped; ++step) {
      meanwhile();
      run_for(3ms);
    }
    EXPECT_TRUE(node.has_left());
    nodes[number].reset();
  }

  Rng rng;
  sim::World world{{.nodes = 4, .swim = SwimOptions::of(Profile::lan), .checked = false}};
  std::array<MemoryDisk, 3> disks;
  std::array<std::optional<NodeProcess>, 3> nodes;
};

TEST(NodeLifecycle, NoAcknowledgedWriteIsLostInTwoHundredLeaves) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    NodeCluster cluster(seed);
    ASSERT_TRUE(cluster.start_all());
    std::size_t acknowledged = 0;
    const auto write = [&] {
      acknowledged +=
          cluster.nodes[2]->store.write({.key = std::to_string(acknowledged)}).has_value();
    };
    for (std::uint64_t i = 0; i < seed; ++i) write();
    cluster.leave(2, write);
    cluster.run_for(3s);
    ASSERT_GT(acknowledged, seed);
    for (const int peer : {0, 1}) ASSERT_EQ(cluster.nodes[peer]->keys(), acknowledged) << seed;
  }
}

TEST(NodeLifecycle, DrainingNodeRefusesEveryOperation) {
  NodeCluster cluster;
  NodeProcess& a = cluster.start(0, {});
  a.node.leave(1s, [](const Error&) {});
  std::vector<ErrorCode> codes{
      a.store.write({.key = "k"}).error().code,
      a.node.submit_event({.name = "e"}, Scope::fleet, nullptr).error.code};
  const auto record = [&](const Error& error) { codes.push_back(error.code); };
  a.node.join({"n001"}, false, [&](std::size_t, const Error& error) { record(error); });
  a.node.send_query({.name = "q"}, Scope::fleet, {}, record);
  a.node.force_leave("x", false, record);
  a.node.set_tags({}, {}, record);
  EXPECT_EQ(codes, std::vector(6, ErrorCode::stopped));
  EXPECT_EQ(a.node.status().phase, Phase::draining);
}

TEST(NodeLifecycle, ReinstalledSeedIsFoundWithinOneIntervalAndIsNotReadyBefore) {
  for (std::uint64_t seed = 0; seed < 40; ++seed) {
    NodeCluster cluster(seed);
    ASSERT_TRUE(cluster.start_all());
    ASSERT_TRUE(cluster.nodes[1]->store.write({.key = "k"}));
    cluster.run_for(7min);
    seed % 2 == 0 ? cluster.leave(0) : cluster.nodes[0].reset();
    cluster.run_for(seed * seed * 200ms);
    cluster.disks[0].files.clear();
    const NodeProcess& fresh = cluster.start(0);
    ASSERT_TRUE(cluster.within(31s, [&] { return fresh.node.table().incomplete.empty(); })) << seed;
    EXPECT_EQ(fresh.mirror.living(), 3U) << seed;
    ASSERT_TRUE(cluster.within(10s, [&] { return fresh.ready(); })) << seed;
    EXPECT_EQ(fresh.keys(), 1U) << seed;
  }
}

TEST(NodeLifecycle, NewSeedBecomesReadyAlthoughItsFirstPeerLeavesAtOnce) {
  for (const Duration delay : {1s, 30s}) {
    NodeCluster cluster;
    const NodeProcess& seed = cluster.start(0);
    cluster.run_for(delay);
    cluster.start(1);
    cluster.run_for(2s);
    cluster.leave(1);
    EXPECT_TRUE(cluster.within(40s, [&] { return seed.ready(); }));
  }
}

TEST(NodeLifecycle, LoneNodeIsReadyOnlyIfItMayStartACluster) {
  const auto ready_within = [](Duration time, Options options, Recovered earlier = {},
                               bool discovers = false) {
    NodeCluster cluster;
    const NodeProcess& a = cluster.start(0, std::move(options), std::move(earlier), discovers);
    return cluster.within(time, [&] { return a.ready(); });
  };
  EXPECT_TRUE(ready_within(1ms, {}));
  EXPECT_FALSE(ready_within(30s, {.retry_join = {"n000"}}));
  EXPECT_TRUE(ready_within(37s, {.retry_join = {"n000"}}));
  EXPECT_FALSE(ready_within(1h, {.retry_join = {"n000", "n003"}}));
  EXPECT_FALSE(ready_within(1h, {.retry_join = {"n000"}}, {.nodes = {{"b", "10.0.0.3:7946"}}}));
  EXPECT_FALSE(
      ready_within(1h, {}, {.nodes = {{"n000", "10.0.0.3:7946"}, {"b", "10.0.0.0:7946"}}}));
  EXPECT_FALSE(ready_within(10s, {}, {}, true));
  EXPECT_TRUE(ready_within(16s, {}, {}, true));
}

TEST(NodeStorage, StoreSurvivesACrashOfAllNodesASecondAfterTheWrite) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.nodes[1]->store.write({.key = "k"}));
  cluster.run_for(1s);
  ASSERT_TRUE(cluster.start_all());
  for (const auto& each : cluster.nodes) EXPECT_EQ(each->keys(), 1U);
}

TEST(NodeStorage, FullOrFrozenDiskIsReportedAndWritingResumes) {
  for (bool MemoryDisk::*fault : {&MemoryDisk::full, &MemoryDisk::frozen}) {
    NodeCluster cluster;
    NodeProcess& a = cluster.start(0, {});
    cluster.disks[0].*fault = true;
    std::vector<ErrorCode> codes;
    for (const char* content : {"old", "new"})
      a.node.set_tags({}, content, [&](const Error& error) { codes.push_back(error.code); });
    cluster.run_for(7s);
    EXPECT_EQ(codes, std::vector(2, ErrorCode::not_saved));
    cluster.run_for(1min);
    EXPECT_EQ(a.logged("Failed to write tags file"), 1U);
    EXPECT_NE(a.node.storage_fault(), "");
    EXPECT_TRUE(a.ready());
    cluster.disks[0].*fault = false;
    cluster.run_for(2s);
    EXPECT_EQ(cluster.disks[0].files[StateFile::tags], "new");
    EXPECT_EQ(a.node.storage_fault(), "");
  }
}

}  // namespace
}  // namespace starling::node
