#include "node/node.h"

#include <ranges>

#include "node/ordered_events.h"
#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

TEST(NodeLifecycle, NoAcknowledgedWriteIsLostInTwoHundredLeaves) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    NodeCluster cluster(seed);
    ASSERT_TRUE(cluster.start_all());
    std::size_t acknowledged = 0;
    const auto write = [&] {
      acknowledged +=
          cluster.host(2)->store->write({.key = std::to_string(acknowledged)}).has_value();
    };
    for (std::uint64_t i = 0; i < seed; ++i) write();
    write();
    cluster.begin_exit(2, Exit::leave, [](const Error& error) { EXPECT_EQ(error.text, ""); });
    for (int step = 0; step < 10'000 && cluster.host(2); ++step) {
      write();
      cluster.run_for(3ms);
    }
    cluster.run_for(3s);
    ASSERT_GT(acknowledged, seed);
    for (const int peer : {0, 1}) ASSERT_EQ(keys_of(*cluster.host(peer)), acknowledged) << seed;
  }
}

TEST(NodeLifecycle, RollingReinstallUnderWritesNeverServesAPartialStore) {
  for (std::uint64_t seed = 0; seed < 5; ++seed) {
    NodeCluster cluster(seed);
    ASSERT_TRUE(cluster.start_all());
    std::size_t written = 0;
    for (std::size_t machine = 0; machine < 3; ++machine) {
      const auto write_until = [&](auto done) {
        for (int step = 0; step < 1'000 && !done(); ++step, cluster.run_for(20ms))
          ASSERT_TRUE(
              cluster.host((machine + 1) % 3)->store->write({.key = std::to_string(written++)}));
        ASSERT_TRUE(done()) << seed;
      };
      cluster.begin_exit(machine, Exit::leave,
                         [](const Error& error) { EXPECT_EQ(error.text, ""); });
      write_until([&] { return cluster.host(machine) == nullptr; });
      const std::size_t stable = written;
      cluster.disk(machine).erase();
      const NodeHost& fresh = cluster.start(machine);
      write_until([&] { return fresh.ready(); });
      for (std::size_t key = 0; key < stable; ++key)
        ASSERT_TRUE(fresh.store->replica().map().find(std::to_string(key))) << seed;
    }
  }
}

TEST(NodeLifecycle, DrainingNodeRefusesEveryOperation) {
  NodeCluster cluster;
  NodeHost& a = cluster.start(0, {.options = {}});
  OrderedEvents ordered(a.node, cluster.world.engine_options({}), {}, {}, 1);
  order::Ordering& ordering = ordered.service().ordering();
  a.node.leave({1s, 1s}, [](const Error&) {});
  std::vector<ErrorCode> codes{
      a.store->write({.key = "k"}).error().code,
      ordering.publish(ordered.service().now(), {.name = "e"}, nullptr, 0).error().code,
      ordering.commit(ordered.service().now(), "c", {}, nullptr, 0).error().code,
      a.node.submit_event({.name = "e"}, Scope::fleet, nullptr).error.code};
  const auto record = [&](const Error& error) { codes.push_back(error.code); };
  a.node.join({"n001"}, false, [&](std::size_t, const Error& error) { record(error); });
  a.node.send_query({.name = "q"}, Scope::fleet, {}, record);
  a.node.force_leave("x", false, record);
  a.node.tags.set({}, record);
  EXPECT_EQ(codes, std::vector(8, ErrorCode::stopped));
  EXPECT_EQ(a.node.status().phase, Phase::leaving);
}

TEST(NodeLifecycle, ReinstalledSeedIsFoundWithinOneIntervalAndIsNotReadyBefore) {
  for (std::uint64_t seed = 0; seed < 40; ++seed) {
    NodeCluster cluster(seed);
    ASSERT_TRUE(cluster.start_all());
    ASSERT_TRUE(cluster.host(1)->store->write({.key = "k"}));
    cluster.run_for(7min);
    seed % 2 == 0 ? void(cluster.exit(0)) : cluster.crash(0);
    cluster.run_for(seed * seed * 200ms);
    cluster.disk(0).erase();
    const NodeHost& fresh = cluster.start(0);
    ASSERT_TRUE(cluster.within(12s, [&] { return fresh.node.table().incomplete.empty(); })) << seed;
    EXPECT_EQ(fresh.mirror.living(), 3U) << seed;
    ASSERT_TRUE(cluster.within(10s, [&] { return fresh.ready(); })) << seed;
    EXPECT_EQ(keys_of(fresh), 1U) << seed;
  }
}

TEST(NodeLifecycle, SeedThatItsPeersReachBeforeItsOwnJoinReplaysOnlyOnRequest) {
  for (const bool replay : {false, true}) {
    NodeCluster cluster;
    ASSERT_TRUE(cluster.start_all());
    member::CommandQueue& commands = cluster.host(1)->member().commands();
    commands.send(commands::UserEvent{.name = "old", .bypass_log = true}, {});
    cluster.run_for(5s);
    cluster.exit(0);
    std::multiset<std::string> delivered;
    cluster.start(0, {.options = {.retry_join = {"unresolved"}, .replay_on_join = replay}})
        .event_hook = [&](const Event& each) {
      if (const auto* const user = each.as<events::User>()) delivered.emplace(user->name);
    };
    cluster.run_for(1min);
    commands.send(commands::UserEvent{.name = "new", .bypass_log = true}, {});
    cluster.run_for(5s);
    EXPECT_EQ(delivered.count("old"), replay ? 1U : 0U);
    EXPECT_EQ(delivered.count("new"), 1U);
  }
}

TEST(NodeLifecycle, RestartedSerfPeerDoesNotVouchForASavedPeerThatItLacks) {
  NodeCluster cluster(1, 1, 2);
  for (const std::size_t each : {0U, 1U, 2U})
    cluster.start(each, {.options = {.retry_join = {"n000"}}, .kv = false});
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(5s);
  cluster.exit(0, Exit::stop);
  cluster.isolate(1);
  cluster.crash(2);
  cluster.disk(2).erase();
  cluster.start(2, {.kv = false});
  const NodeHost& seed = cluster.start(0);
  cluster.run_for(2s);
  ASSERT_EQ(seed.mirror.living(), 2U);
  EXPECT_FALSE(seed.node.table().incomplete.empty());
  cluster.world.links().heal_all();
  ASSERT_TRUE(cluster.within(30s, [&] { return seed.node.table().incomplete.empty(); }));
  EXPECT_EQ(seed.mirror.living(), 3U);
}

TEST(NodeLifecycle, NewSeedBecomesReadyAlthoughItsFirstPeerLeavesAtOnce) {
  for (const Duration delay : {1s, 10s}) {
    NodeCluster cluster;
    const NodeHost& seed = cluster.start(0);
    cluster.run_for(delay);
    cluster.start(1);
    cluster.run_for(2s);
    EXPECT_EQ(cluster.exit(1).text, "");
    EXPECT_TRUE(cluster.within(40s, [&] { return seed.ready(); }));
  }
}

TEST(NodeLifecycle, LoneNodeIsReadyOnlyIfItMayStartACluster) {
  const auto ready_within = [](Duration time, Options options, std::string snapshot = {},
                               bool discovers = false) {
    NodeCluster cluster;
    cluster.disk(0).execute(StateFile::snapshot, FileOp::append, snapshot);
    const NodeHost& a = cluster.start(0, {.options = std::move(options), .discovers = discovers});
    return cluster.within(time, [&] { return a.ready(); });
  };
  EXPECT_TRUE(ready_within(1ms, {}));
  EXPECT_FALSE(ready_within(10s, {.retry_join = {"n000"}}));
  EXPECT_TRUE(ready_within(17s, {.retry_join = {"n000"}}));
  EXPECT_FALSE(ready_within(1h, {.retry_join = {"n000", "n005"}}));
  EXPECT_FALSE(ready_within(1h, {.retry_join = {"n000"}}, "alive: b 10.0.0.3:7946\n"));
  EXPECT_FALSE(ready_within(1h, {}, "alive: n000 10.0.0.3:7946\nalive: b 10.0.0.0:7946\n"));
  EXPECT_FALSE(ready_within(9'900ms, {}, {}, true));
  EXPECT_TRUE(ready_within(11s, {}, {}, true));
}

TEST(NodeStorage, StoreSurvivesACrashOfAllNodesASecondAfterTheWrite) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.host(1)->store->write({.key = "k"}));
  cluster.run_for(1s);
  ASSERT_TRUE(cluster.start_all());
  for (const int each : {0, 1, 2}) EXPECT_EQ(keys_of(*cluster.host(each)), 1U);
}

TEST(NodeLifecycle, EventWithoutASerfCopyDoesNotHideAGossipedOneAfterARestart) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  member::CommandQueue& commands = cluster.host(0)->member().commands();
  const std::string too_large_for_serf(600, 'x');
  commands.send(commands::UserEvent{.name = "large", .payload = as_bytes(too_large_for_serf)}, {});
  cluster.run_for(1s);
  cluster.exit(2, Exit::stop);
  cluster.isolate(0);
  bool delivered = false;
  cluster.start(2).event_hook = [&](const Event& each) { delivered |= !!each.as<events::User>(); };
  cluster.run_for(2s);
  commands.send(commands::UserEvent{.name = "gossiped", .bypass_log = true}, {});
  cluster.world.links().heal_all();
  EXPECT_TRUE(cluster.within(2min, [&] { return delivered; }));
}

TEST(NodeLifecycle, ReturningMemberFindsTheEventsThatRestartedPeersLack) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    NodeCluster cluster(seed);
    for (std::size_t machine = 0; machine < cluster.size; ++machine) cluster.start(machine);
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(5s);
    cluster.exit(7, Exit::stop);
    cluster.run_for(2s);
    cluster.host(0)->member().commands().send(commands::UserEvent{.name = "missed"}, {});
    for (std::size_t machine = 0; machine < 5; ++machine) {
      cluster.run_for(2s);
      cluster.exit(machine, Exit::stop);
      cluster.start(machine);
    }
    cluster.run_for(2s);
    int events = 0, gaps = 0;
    cluster.start(7).event_hook = [&](const Event& each) {
      events += !!each.as<events::User>();
      gaps += !!each.as<events::Gap>();
    };
    cluster.run_for(20s);
    EXPECT_EQ(std::pair(events, gaps), std::pair(1, 0)) << seed;
  }
}

TEST(NodeLifecycle, NewMemberReceivesAQueryFromALaggingClock) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  const auto query_from = [&](std::size_t sender) {
    cluster.host(sender)->node.send_query({.name = "q"}, Scope::fleet, {}, [](const Error&) {});
    cluster.run_for(1s);
  };
  cluster.exit(2, Exit::stop);
  cluster.isolate(1);
  query_from(0);
  int received = 0;
  cluster.start(2).event_hook = [&](const Event& each) { received += !!each.as<events::Query>(); };
  cluster.run_for(1s);
  cluster.world.links().heal_all();
  query_from(1);
  EXPECT_EQ(received, 1);
}

TEST(NodeStorage, FullOrFrozenDiskIsReportedAndWritingResumes) {
  for (bool sim::Disk::*fault : {&sim::Disk::full, &sim::Disk::frozen}) {
    NodeCluster cluster;
    NodeHost& a = cluster.start(0, {.options = {}});
    cluster.disk(0).*fault = true;
    std::vector<ErrorCode> codes;
    for (const char* content : {"old", "new"})
      a.node.tags.set({{"state", content}},
                      [&](const Error& error) { codes.push_back(error.code); });
    cluster.run_for(7s);
    EXPECT_EQ(codes, std::vector(2, ErrorCode::not_saved));
    cluster.run_for(1min);
    EXPECT_EQ(a.logged("Failed to write tags file"), 1U);
    EXPECT_NE(a.node.storage_fault(), "");
    EXPECT_TRUE(a.ready());
    cluster.disk(0).*fault = false;
    cluster.run_for(7s);
    EXPECT_TRUE(cluster.disk(0).content(StateFile::tags).contains("new"));
    EXPECT_EQ(a.node.storage_fault(), "");
  }
}

TEST(NodeStorage, FrozenSnapshotIsReportedAndWritingResumes) {
  NodeCluster cluster;
  cluster.disk(0).frozen = true;
  NodeHost& a = cluster.start(0, {.options = {}});
  cluster.run_for(7s);
  EXPECT_EQ(a.node.snapshot()->fault(), "write snapshot: the disk does not respond");
  cluster.disk(0).frozen = false;
  EXPECT_TRUE(cluster.within(10s, [&] { return a.node.storage_fault().empty(); }));
}

// The longest outage lasts until the node lists its peers as failed.
TEST(NodeLifecycle, LeaveDuringAnOutageReportsUnacknowledgedData) {
  for (const Duration outage : {0s, 3s, 120s}) {
    for (const bool event : {false, true}) {
      NodeCluster cluster;
      ASSERT_TRUE(cluster.start_all());
      cluster.isolate(2);
      cluster.run_for(outage);
      NodeHost& leaver = *cluster.host(2);
      event ? void(leaver.member().commands().send(commands::UserEvent{.name = "e"}, {}))
            : void(leaver.store->write({.key = "k"}).value());
      cluster.run_for(outage);
      EXPECT_EQ(cluster.exit(2).code, ErrorCode::timeout) << outage.count() << event;
    }
  }
}

TEST(NodeLifecycle, StopDuringAnOutageSucceedsIfPeersHaveAllData) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.host(2)->store->write({.key = "k"}));
  cluster.run_for(1s);
  cluster.isolate(2);
  cluster.run_for(2min);
  EXPECT_EQ(cluster.exit(2, Exit::stop).text, "");
}

// The gossip of these suspicions was lost in the outage.
TEST(NodeLifecycle, SuspicionsOfOneOutageFailNoPeerEarlyInTheNext) {
  for (std::uint64_t seed = 1; seed < 5; ++seed) {
    NodeCluster cluster(seed);
    cluster.start(3);
    ASSERT_TRUE(cluster.start_all());
    cluster.run_for(30s);
    cluster.isolate(3);
    cluster.run_for(27s);
    cluster.world.links().heal_all();
    cluster.run_for(4s);
    cluster.isolate(3);
    cluster.run_for(12s);
    EXPECT_EQ(cluster.host(3)->mirror.living(), 4U) << seed;
  }
}

TEST(NodeLifecycle, StopWaitsUntilTheStoreOfAPausedPeerHasItsWrites) {
  NodeCluster cluster;
  NodeHost &writer = cluster.start(0), &peer = cluster.start(1);
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(5s);
  cluster.world.pause_logs(sim::node_id(1), true);
  ASSERT_TRUE(writer.store->write({.key = "k"}));
  cluster.run_for(200ms);
  ASSERT_FALSE(peer.store->replica().map().find("k"));
  EXPECT_EQ(cluster.exit(0, Exit::stop).text, "");
  EXPECT_TRUE(peer.store->replica().map().find("k"));
}

TEST(NodeLifecycle, LeaveThatOutlastsAnOutageDeliversTheWrites) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    NodeCluster cluster(seed);
    ASSERT_TRUE(cluster.start_all());
    cluster.isolate(2);
    ASSERT_TRUE(cluster.host(2)->store->write({.key = "k"}));
    cluster.world.at_instant(cluster.world.now() + seed * 200ms,
                             [&] { cluster.world.links().heal_all(); });
    ASSERT_EQ(cluster.exit(2).text, "") << seed;
    EXPECT_TRUE(cluster.within(1min, [&] {
      return keys_of(*cluster.host(0)) + keys_of(*cluster.host(1)) == 2;
    })) << seed;
  }
}

TEST(NodeLifecycle, WriteAtTheStartIsRefusedOrDelivered) {
  for (int delay_ms = 0; delay_ms < 300; delay_ms += delay_ms / 2 + 1) {
    NodeCluster cluster;
    const NodeHost& first = cluster.start(0, {.options = {}});
    cluster.run_for(1s);
    const NodeHost& second = cluster.start(1);
    ASSERT_TRUE(cluster.within(1s, [&] { return second.store->replica().ready(); }));
    ASSERT_TRUE(second.store->write({.key = "k"}));
    cluster.run_for(delay_ms * 1ms);
    const Error error = cluster.exit(1);
    EXPECT_TRUE(!error.empty() || keys_of(first) == 1) << delay_ms;
    EXPECT_TRUE(error.empty() || delay_ms < 100) << delay_ms << error.text;
  }
  NodeCluster cluster;
  EXPECT_EQ(cluster.start(1).store->write({.key = "k"}).error().code, ErrorCode::not_ready);
  EXPECT_EQ(cluster.exit(1).text, "");
  ASSERT_TRUE(cluster.start(0, {.options = {}}).store->write({.key = "k"}));
  EXPECT_EQ(cluster.exit(0).text, "") << "the last member of a cluster";
}

TEST(NodeLifecycle, StoppedNodeDialsNoSeed) {
  NodeCluster cluster;
  NodeHost& a = cluster.start(1);
  cluster.run_for(3s);
  a.node.stop(1s, [](const Error&) {});
  const NodeHost& seed = cluster.start(0, {.options = {}});
  cluster.run_for(2min);
  EXPECT_EQ(a.node.status().phase, Phase::stopped);
  EXPECT_EQ(seed.mirror.size(), 1U);
}

TEST(NodeLifecycle, ReinstalledSeedWaitsForItsClusterAlthoughNewMembersAreQuicker) {
  for (std::uint64_t seed = 0; seed < 40; ++seed) {
    NodeCluster cluster(seed);
    ASSERT_TRUE(cluster.start_all());
    ASSERT_TRUE(cluster.host(1)->store->write({.key = "k"}));
    cluster.run_for(7min);
    seed % 2 == 0 ? void(cluster.exit(0)) : cluster.crash(0);
    cluster.run_for(seed * seed * 200ms);
    cluster.disk(0).erase();
    const NodeHost &fresh = cluster.start(0), &newcomer = cluster.start(3);
    cluster.run_for(seed * 1ms);
    cluster.start(4);
    ASSERT_TRUE(cluster.within(12s, [&] { return fresh.node.table().incomplete.empty(); })) << seed;
    EXPECT_TRUE(fresh.mirror.find("n001") && fresh.mirror.find("n002")) << seed;
    ASSERT_TRUE(cluster.within(12s, [&] { return newcomer.node.table().incomplete.empty(); }))
        << seed;
    EXPECT_TRUE(newcomer.mirror.find("n001") && newcomer.mirror.find("n002")) << seed;
    for (const NodeHost* each : {&newcomer, &fresh}) {
      ASSERT_TRUE(cluster.within(20s, [&] { return each->ready(); })) << seed;
      EXPECT_EQ(keys_of(*each), 1U) << seed;
    }
  }
}

TEST(NodeLifecycle, FullTableMakesTheNodeUnreadyUntilItHasSpace) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  const NodeHost& small = cluster.start(3, {.options = {.retry_join = {"n000"}, .members_max = 4}});
  ASSERT_TRUE(cluster.all_ready());
  cluster.start(4);
  ASSERT_TRUE(cluster.within(10s, [&] { return !small.ready(); }));
  EXPECT_EQ(small.node.table().incomplete, "limit reached: limit=members; raise members_max");
  EXPECT_FALSE(small.node.is_starting());
  for (const std::size_t number : {1U, 2U}) cluster.exit(number);
  EXPECT_TRUE(cluster.within(2min, [&] { return small.ready(); }));
  EXPECT_TRUE(small.mirror.find("n004"));
}

TEST(NodeLifecycle, IsolatedNodeReportsItsWritesAfterReapingItsPeers) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.start(3, {.options = {.retry_join = {"n000"}, .reconnect_timeout = 1min}});
  ASSERT_TRUE(cluster.all_ready());
  cluster.isolate(3);
  ASSERT_TRUE(cluster.within(10min, [&] { return cluster.host(3)->mirror.size() == 1; }));
  ASSERT_TRUE(cluster.host(3)->store->write({.key = "k"}));
  EXPECT_EQ(cluster.exit(3).code, ErrorCode::timeout);
}

TEST(NodeLifecycle, LeaveSucceedsAfterTheEventsFromBeforeItsPeersWereEvicted) {
  NodeCluster cluster;
  NodeHost& first = cluster.start(0, {.options = {}});
  first.member().commands().send(commands::UserEvent{.name = "alone"}, {});
  cluster.run_for(1s);
  NodeHost& second = cluster.start(1);
  ASSERT_TRUE(cluster.all_ready());
  const std::string payload(1000, 'x');
  const std::size_t store_bytes = cluster.world.engine_options({}).capacity.log_store_bytes;
  for (std::size_t sent = 0; sent < store_bytes; sent += payload.size()) {
    second.member().commands().send(
        commands::UserEvent{.name = "e", .payload = as_bytes(payload), .starling_only = true}, {});
    cluster.run_for(100ms);
  }
  EXPECT_EQ(cluster.exit(0).text, "");
}

TEST(NodeLifecycle, MembersThatLeaveTogetherDuringAnOutageReportTheirData) {
  for (const Duration apart : {0s, 3s}) {
    NodeCluster cluster;
    for (std::size_t machine = 0; machine < 5; ++machine) cluster.start(machine);
    ASSERT_TRUE(cluster.all_ready());
    cluster.world.links().split(0, {0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0});
    ASSERT_TRUE(cluster.host(3)->store->write({.key = "k"}));
    cluster.run_for(500ms);
    std::size_t errors = 0;
    for (const std::size_t machine : {3U, 4U}) {
      cluster.begin_exit(machine, Exit::leave,
                         [&](const Error& error) { errors += !error.empty(); });
      cluster.run_for(apart);
    }
    ASSERT_TRUE(cluster.within(1min, [&] { return !cluster.host(3) && !cluster.host(4); }));
    EXPECT_GE(errors, 1U);
  }
}

TEST(NodeLifecycle, LeavesDuringAPartitionThatHealsDeliverOrReportTheirData) {
  std::size_t successes = 0;
  for (std::uint64_t seed = 0; seed < 45; ++seed) {
    NodeCluster cluster(seed, seed % 2 == 0 ? 1 : 3);
    for (std::size_t machine = 0; machine < 5; ++machine) cluster.start(machine);
    ASSERT_TRUE(cluster.all_ready());
    std::size_t events = 0, errors = 0;
    cluster.host(0)->event_hook = [&](const Event& each) { events += !!each.as<events::User>(); };
    cluster.world.links().split(0, {0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0});
    cluster.world.at_instant(cluster.world.now() + 1s + seed * 200ms,
                             [&] { cluster.world.links().heal_all(); });
    ASSERT_TRUE(cluster.host(3)->store->write({.key = "k"}));
    cluster.host(3)->member().commands().send(commands::UserEvent{.name = "e"}, {});
    cluster.run_for(500ms);
    for (const std::size_t machine : {3U, 4U}) {
      cluster.begin_exit(machine, Exit::leave,
                         [&](const Error& error) { errors += !error.empty(); });
      cluster.run_for(seed % 3 * 700ms);
    }
    ASSERT_TRUE(cluster.within(1min, [&] { return !cluster.host(3) && !cluster.host(4); }));
    if (errors > 0) continue;
    ++successes;
    EXPECT_TRUE(cluster.within(1min, [&] { return events + keys_of(*cluster.host(0)) == 2; }))
        << seed;
  }
  EXPECT_GE(successes, 22U);
}

TEST(NodeLifecycle, LeaveReportsDataThatOnlyACrashedPeerHasAcked) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.isolate(0);
  cluster.host(2)->member().commands().send(commands::UserEvent{.name = "e"}, {});
  cluster.run_for(3s);
  cluster.cut_power(1);
  EXPECT_EQ(cluster.exit(2).code, ErrorCode::timeout);
}

TEST(NodeLifecycle, LeavePrefersACustodianThatIsOlderThanItsEvents) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    NodeCluster cluster(seed);
    ASSERT_TRUE(cluster.start_all());
    std::size_t events = 0;
    cluster.host(0)->event_hook = [&](const Event& each) { events += !!each.as<events::User>(); };
    cluster.isolate(2);
    cluster.host(2)->member().commands().send(commands::UserEvent{.name = "e", .benchmark = true},
                                              {});
    cluster.run_for(500ms);
    cluster.start(1);
    cluster.world.at_instant(cluster.world.now() + 4s, [&] { cluster.world.links().heal_all(); });
    ASSERT_EQ(cluster.exit(2).text, "");
    EXPECT_TRUE(cluster.within(1min, [&] { return events == 1; })) << seed;
  }
}

TEST(NodeLifecycle, EventsReachACutOffMemberAfterAllItsPeersWereReplacedTwice) {
  for (std::uint32_t seed = 0; seed < 12; ++seed) {
    NodeCluster cluster(seed, 1 + seed % 3);
    ASSERT_TRUE(cluster.start_all());
    std::array<std::size_t, 3> events{};
    const auto count_at = [&](std::size_t machine) {
      cluster.host(machine)->event_hook = [&, machine](const Event& each) {
        events[machine] += !!each.as<events::User>();
      };
    };
    count_at(2);
    cluster.isolate(2);
    const std::size_t sent = seed < 6 ? 1 : 300;
    for (std::size_t i = 0; i < sent; ++i, cluster.run_for(20ms))
      cluster.host(0)->member().commands().send(commands::UserEvent{.name = "e", .benchmark = true},
                                                {});
    cluster.run_for(30s);
    for (const std::size_t machine : {1U, 0U, 1U, 0U}) {
      ASSERT_EQ(cluster.exit(machine).text, "") << seed;
      if (seed % 2 == 0) cluster.disk(machine).erase();
      cluster.start(machine, {.options = {.retry_join = {"n000", "n001"}}});
      count_at(machine);
      ASSERT_TRUE(cluster.all_ready()) << seed;
    }
    cluster.world.links().heal_all();
    cluster.run_for(3min);
    EXPECT_EQ(events, (std::array<std::size_t, 3>{0, 0, sent})) << seed;
  }
}

TEST(NodeLifecycle, BackfillThatCannotCompleteEndsWithAWarning) {
  NodeCluster cluster;
  NodeHost& first = cluster.start(0, {.options = {}});
  for (int i = 0; i < 200; ++i, cluster.run_for(20ms))
    first.member().commands().send(commands::UserEvent{.name = "e", .benchmark = true}, {});
  cluster.run_for(5s);
  cluster.start(1);
  ASSERT_TRUE(cluster.all_ready());
  cluster.world.links().add_rule(0, {.delay = [](sim::NodeId, sim::NodeId) { return 300ms; }});
  bool warned = false;
  first.event_hook = [&](const Event& each) {
    const auto* const trace = each.as<events::Trace>();
    warned |= trace != nullptr && trace->kind == TraceKind::backfill_incomplete;
  };
  EXPECT_EQ(cluster.exit(0).text, "");
  EXPECT_TRUE(warned);
}

TEST(NodeLifecycle, SurvivorsThatEachMissOneEventRepairEachOther) {
  for (std::uint64_t seed = 0; seed < 8; ++seed) {
    NodeCluster cluster(seed);
    std::size_t events = 0;
    for (std::size_t machine = 0; machine < 4; ++machine) cluster.start(machine);
    ASSERT_TRUE(cluster.all_ready());
    for (const std::size_t machine : {0U, 1U})
      cluster.host(machine)->event_hook = [&](const Event& each) {
        events += !!each.as<events::User>();
      };
    for (int round = 0; round < 2; ++round) {
      for (const std::size_t machine : {2U, 3U})  // without a Serf copy
        cluster.host(machine)->member().commands().send(
            commands::UserEvent{.name = "e", .benchmark = true}, {});
      cluster.run_for(100ms);
      cluster.world.links().split(0, {0, 1, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0});
    }
    for (const std::size_t machine : {2U, 3U}) cluster.crash(machine);
    cluster.world.links().heal_all();
    EXPECT_TRUE(cluster.within(1min, [&] { return events == 8; })) << seed;
  }
}

TEST(NodeLifecycle, PeerThatOnlyStopsDoesNotExcuseALeave) {
  NodeCluster cluster;
  NodeHost &first = cluster.start(0), &second = cluster.start(1);
  ASSERT_TRUE(cluster.all_ready());
  second.node.stop(1s, [](const Error&) {});
  ASSERT_TRUE(first.store->write({.key = "k"}));
  EXPECT_EQ(cluster.exit(0).code, ErrorCode::timeout);
}

TEST(NodeLifecycle, StopReportsAWriteThatAFullPeerHasRefused) {
  NodeCluster cluster;
  const NodeHost& full = cluster.start(0, {.options = {.kv_keys_max = 1}});
  NodeHost& writer = cluster.start(1);
  ASSERT_TRUE(cluster.all_ready());
  for (const char* key : {"a", "b", "c"}) ASSERT_TRUE(writer.store->write({.key = key}));
  const Error error = cluster.exit(1, Exit::stop);
  EXPECT_EQ(keys_of(full), 2U);  // remote writes may fill twice the limit
  EXPECT_NE(error.text.find("the KV stores of its peers are full"), std::string::npos)
      << error.text;
}

TEST(NodeLifecycle, LeaveSucceedsAlthoughTheStoreNeverStopsChanging) {
  NodeCluster cluster;
  cluster.world.links().add_rule(0, {.delay = [](sim::NodeId, sim::NodeId) { return 60ms; }});
  ASSERT_TRUE(cluster.start_all());
  std::optional<Error> result;
  for (std::size_t i = 0; !result; ++i) {
    ASSERT_TRUE(cluster.host(i % 2)->store->write({.key = std::to_string(i % 4000)}));
    if (i % 10 == 0) cluster.run_for(1ms);
    if (i == 5000) cluster.begin_exit(2, Exit::leave, [&](const Error& error) { result = error; });
  }
  EXPECT_EQ(result->text, "");
}

TEST(NodeLifecycle, LastLoadedReplicaFillsANewOneBeforeItLeaves) {
  NodeCluster cluster;
  NodeHost& first = cluster.start(0, {.options = {}});
  const std::string value(200, 'v');
  for (int i = 0; i < 4000; ++i)
    ASSERT_TRUE(first.store->write({.key = std::to_string(i), .value = value}));
  cluster.run_for(1s);
  const NodeHost &restarted = cluster.start(0, {.options = {}}), &fresh = cluster.start(1);
  ASSERT_TRUE(cluster.within(5s, [&] { return restarted.mirror.living() == 2; }));
  EXPECT_EQ(cluster.exit(0).text, "");
  EXPECT_EQ(keys_of(fresh), 4000U);
}

TEST(NodeLifecycle, WholeClusterLeavesWithinThreeSecondsEach) {
  for (std::uint64_t seed = 0; seed < 60; ++seed) {
    NodeCluster cluster(seed, seed % 2 == 0 ? 1 : 4);
    for (std::size_t machine = 0; machine < 3; ++machine)
      cluster.start(
          machine, {.options = {.retry_join = {"n000"}, .probe_interval = seed % 4 < 2 ? 1s : 5s}});
    ASSERT_TRUE(cluster.all_ready());
    std::size_t left = 0;
    for (std::size_t machine = 0; machine < 3; ++machine) {
      ASSERT_TRUE(cluster.host(machine)->store->write({.key = std::to_string(machine)}));
    }
    for (std::size_t machine = 0; machine < 3; ++machine) {
      cluster.begin_exit(machine, Exit::leave, [&](const Error& error) { left += error.empty(); });
      if (machine < 2) cluster.run_for(std::max(static_cast<int>(seed) - 20, 0) * 50ms);
    }
    EXPECT_TRUE(cluster.within(3s, [&] { return left == 3; })) << seed;
  }
}

TEST(NodeLifecycle, WriteBesidePeersWithoutAStoreReachesTheFirstReplica) {
  for (int delay_ms = 0; delay_ms < 200; delay_ms += delay_ms / 2 + 1) {
    NodeCluster cluster;
    cluster.start(0, {.options = {}, .kv = false});
    NodeHost& writer = cluster.start(1);
    ASSERT_TRUE(cluster.all_ready());
    ASSERT_TRUE(writer.store->write({.key = "k"}));
    cluster.run_for(5s);
    const NodeHost& replica = cluster.start(2);
    ASSERT_TRUE(cluster.within(5s, [&] { return writer.mirror.living() == 3; }));
    cluster.run_for(delay_ms * 1ms);
    ASSERT_EQ(cluster.exit(1, Exit::stop).text, "");
    EXPECT_TRUE(cluster.within(5s, [&] { return keys_of(replica) == 1; })) << delay_ms;
  }
}

TEST(NodeLifecycle, PeerWithoutAReplicaDoesNotVouchForWrites) {
  NodeCluster cluster;
  cluster.start(0);
  cluster.start(1);
  cluster.start(2, {.options = {.retry_join = {"n000"}}, .kv = false});
  ASSERT_TRUE(cluster.all_ready());
  cluster.crash(0);
  cluster.run_for(1min);
  ASSERT_TRUE(cluster.host(1)->store->write({.key = "k"}));
  EXPECT_EQ(cluster.exit(1).code, ErrorCode::timeout);
}

TEST(NodeLifecycle, SeedThatHasMissedItsClusterReportsItsWritesAtALeave) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.isolate(0);
  cluster.crash(0);
  cluster.world.restore(sim::node_id(0), {});
  const NodeHost& seed = cluster.start(0);
  ASSERT_TRUE(cluster.all_ready());
  ASSERT_TRUE(seed.store->write({.key = "k"}));
  EXPECT_TRUE(cluster.exit(0).text.contains("no peer has reached it"));
}

TEST(NodeLifecycle, SideThatHasNeverReachedASeedReportsItsWritesAtItsLeave) {
  for (const auto& [in_cells, is_cut_off] :
       std::views::cartesian_product(std::array{false, true}, std::array{false, true})) {
    SCOPED_TRACE(in_cells);
    NodeCluster cluster;
    cluster.isolate(0);
    for (std::size_t machine = 0; machine < 3; ++machine) {
      NodeSetup setup{.options = {.retry_join = {"n000", "n001"}}};
      if (machine == 2) std::swap(setup.options.retry_join, setup.options.start_join);
      if (in_cells) setup.cell = fleet::FleetOptions{.cell = machine == 0 ? "a" : "b"};
      cluster.start(machine, std::move(setup));
      cluster.run_for(20s);
    }
    if (!is_cut_off) cluster.world.links().heal_all();
    cluster.run_for(1min);
    ASSERT_TRUE(cluster.host(2)->store->write({.key = "k"}));
    cluster.exit(0);
    EXPECT_EQ(cluster.exit(1).text, "");
    EXPECT_EQ(cluster.exit(2).text.contains("a seed has never responded"), is_cut_off);
  }
}

TEST(NodeLifecycle, LoneSeedExitsWithoutAnErrorIfItLosesNoData) {
  for (const Exit how : {Exit::leave, Exit::stop}) {
    NodeCluster cluster;
    const NodeHost& seed = cluster.start(0);
    ASSERT_TRUE(cluster.all_ready());
    ASSERT_TRUE(how == Exit::leave || seed.store->write({.key = "k"}));
    EXPECT_EQ(cluster.exit(0, how).text, "");
  }
}

TEST(NodeLifecycle, LoneSeedThatWillRejoinLeavesItsStoreInItsFile) {
  NodeCluster cluster;
  NodeSetup setup{.options = {.retry_join = {"n000"}}};
  setup.options.rejoin_after_leave = true;
  const NodeHost& seed = cluster.start(0, setup);
  ASSERT_TRUE(cluster.all_ready());
  ASSERT_TRUE(seed.store->write({.key = "k"}));
  EXPECT_EQ(cluster.exit(0).text, "");
}

TEST(NodeStorage, LastMemberReportsAStoreThatItCannotSave) {
  for (bool sim::Disk::*fault : {&sim::Disk::full, &sim::Disk::frozen}) {
    NodeCluster cluster;
    NodeHost& a = cluster.start(0, {.options = {}});
    cluster.disk(0).*fault = true;
    ASSERT_TRUE(a.store->write({.key = "k"}));
    EXPECT_EQ(cluster.exit(0).code, ErrorCode::not_saved);
  }
}

TEST(NodeLifecycle, SeedsThatAreReinstalledTogetherWaitForTheirCluster) {
  const NodeSetup setup{.options = {.retry_join = {"n000", "n001"}}};
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    NodeCluster cluster(seed);
    for (std::size_t machine = 0; machine < 4; ++machine) cluster.start(machine, setup);
    ASSERT_TRUE(cluster.all_ready());
    for (const std::size_t machine : {0U, 1U}) {
      cluster.cut_power(machine);
      cluster.disk(machine).erase();
    }
    cluster.run_for(seed * seed * 300ms);
    const NodeHost &first = cluster.start(0, setup), &second = cluster.start(1, setup);
    for (const NodeHost* each : {&first, &second}) {
      ASSERT_TRUE(cluster.within(12s, [&] { return each->node.table().incomplete.empty(); }))
          << seed;
      EXPECT_EQ(each->mirror.size(), 4U) << seed;
    }
  }
}

TEST(Node, ExitAfterAnUndetectedRebootIsReportedAtOnce) {
  NodeCluster cluster;
  const NodeSetup setup{.options = {.detect = "1s", .retry_join = {"n000"}}};
  for (const std::size_t machine : {0, 1, 2}) cluster.start(machine, setup);
  cluster.run_for(10s);
  cluster.cut_power(2);
  cluster.start(2, setup);
  cluster.run_for(3s);
  cluster.crash(2);
  EXPECT_TRUE(cluster.within(100ms, [&] { return cluster.host(0)->mirror.living() == 2; }));
}

TEST(SharedBuffers, LastOwnerPassesTheBufferToTheHostWhileTheMemberExists) {
  std::size_t released = 0;
  NodeCluster cluster;
  cluster.start(0);
  member::LargeEvents& large = cluster.host(0)->member().large_events();
  large.release_with([&](const std::vector<std::byte>& buffer) { released += buffer.size(); });
  auto first = large.share(std::vector<std::byte>(10)),
       second = large.share(std::vector<std::byte>(1));
  EXPECT_EQ(released, 0u);
  first.reset();
  cluster.crash(0);
  second.reset();
  EXPECT_EQ(released, 10u);
}

}  // namespace
}  // namespace starling::node
