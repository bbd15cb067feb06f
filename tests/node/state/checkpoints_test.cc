// Whole nodes that restart. Machine 2 is the consumer, and its events are kept across its runs.
#include "node/state/checkpoints.h"

#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

struct RestartedConsumer : NodeCluster, private sim::Client {
  using Names = std::vector<std::string>;

  explicit RestartedConsumer(std::uint32_t shards = 1, std::uint64_t seed = 1)
      : NodeCluster(seed, shards), Client(world) {}
  void send(std::size_t machine, const std::string& name, std::size_t bytes = 10) {
    const std::string payload(bytes, 'x');
    host(machine)->member().commands().send(
        commands::UserEvent{.name = name, .payload = as_bytes(payload)}, {});
    run_for(100ms);
  }
  void on_event(sim::NodeId node, const Event& event) override {
    if (index_of(node) != 2) return;
    if (const auto* const user = event.as<events::User>()) seen.emplace_back(user->name);
    if (const auto* const gap = event.as<events::Gap>())
      seen.push_back("gap " + std::to_string(gap->count));
  }

  Names seen;
};
using EventNames = RestartedConsumer::Names;

TEST(Checkpoints, GracefulRestartDeliversEachEventOnce) {
  for (const std::uint32_t shards : {1u, 2u}) {
    for (const Exit how : {Exit::leave, Exit::stop}) {
      RestartedConsumer cluster(shards);
      ASSERT_TRUE(cluster.start_all());
      cluster.send(0, "small");
      cluster.send(0, "large", 5'000);
      cluster.send(2, "own");
      cluster.exit(2, how);
      cluster.send(0, "small-later");
      cluster.send(0, "large-later", 5'000);
      cluster.start(2);
      cluster.run_for(1min);
      EXPECT_EQ(cluster.seen, (EventNames{"small", "large", "own", "small-later", "large-later"}));
    }
  }
}

TEST(Checkpoints, CrashRepeatsTheEventsThatAConsumerHadNotTaken) {
  RestartedConsumer cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.host(2)->node.checkpoints()->watch(
      Checkpoints::Stage::consumers, {[&cluster] {
        return Checkpoints::Progress{cluster.seen.size(), std::min(cluster.seen.size(), 1uz)};
      }});
  for (const char* name : {"taken", "queued"}) {
    cluster.send(0, name);
    cluster.run_for(2s);
  }
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, (EventNames{"taken", "queued", "queued"}));
}

TEST(Checkpoints, EventsThatNoPeerRetainsAreAGap) {
  RestartedConsumer cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.exit(2);
  cluster.send(0, "first");
  cluster.send(0, "second");
  for (const std::size_t machine : {0, 1}) cluster.exit(machine);
  ASSERT_TRUE(cluster.start_all());
  cluster.run_for(2min);
  EXPECT_EQ(cluster.seen, EventNames{"gap 2"});
}

TEST(Checkpoints, QueuedEventsAreAGapAfterACrashOfAllMembers) {
  RestartedConsumer cluster;
  ASSERT_TRUE(cluster.start_all());
  for (const std::size_t machine : {0, 1, 2}) {
    cluster.host(machine)->node.checkpoints()->watch(Checkpoints::Stage::consumers, {[] {
                                                       return Checkpoints::Progress{1, 0};
                                                     }});
  }
  cluster.send(0, "queued");
  cluster.run_for(2s);
  for (const std::size_t machine : {0, 1, 2}) cluster.crash(machine);
  ASSERT_TRUE(cluster.start_all());
  cluster.run_for(2min);
  EXPECT_EQ(cluster.seen, (EventNames{"queued", "gap 1"}));
}

TEST(Checkpoints, WrongClockNeitherSkipsTheDowntimeNorReplaysWhatPrecedesTheJoin) {
  for (const Duration error : {-sim::simulated_epoch, Duration(-118s), Duration(1'000h)}) {
    RestartedConsumer cluster;
    for (const std::size_t machine : {0, 1}) cluster.start(machine);
    ASSERT_TRUE(cluster.all_ready());
    cluster.send(0, "old");
    cluster.run_for(5s);
    cluster.start(2);
    cluster.run_for(5s);
    cluster.exit(2);
    cluster.run_for(1min);
    cluster.send(1, "new");
    cluster.run_for(1min);
    cluster.world.clock_error(sim::node_id(2)) = error;
    cluster.start(2);
    cluster.run_for(1min);
    EXPECT_EQ(cluster.seen, EventNames{"new"});
  }
}

TEST(Checkpoints, CopyOfAnotherMembersDiskDoesNotResume) {
  RestartedConsumer cluster;
  for (const std::size_t machine : {0, 1}) cluster.start(machine);
  ASSERT_TRUE(cluster.all_ready());
  cluster.exit(1);
  cluster.send(0, "old");
  cluster.run_for(5s);
  cluster.disk(2).restore(cluster.disk(1).backup());
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, EventNames{});
}

TEST(Checkpoints, DowntimeOfAMoveToAnotherCellIsAGap) {
  RestartedConsumer cluster;
  const auto boot = [&](std::size_t machine, const char* cell) {
    cluster.start(machine,
                  {.options = {.retry_join = {"n000"}}, .cell = fleet::FleetOptions{.cell = cell}});
    cluster.run_for(30s);
  };
  const auto send = [&](const char* name, bool fleet) {
    cluster.host(1)->member().commands().send(commands::UserEvent{.name = name, .fleet = fleet},
                                              {});
    cluster.run_for(5s);
  };
  boot(0, "a");
  boot(1, "b");
  boot(2, "a");
  send("past of the new cell", false);
  cluster.exit(2);
  send("missed", true);
  boot(2, "b");
  cluster.exit(2, Exit::stop);
  send("resumed", true);
  boot(2, "b");
  EXPECT_EQ(cluster.seen, (EventNames{"gap 1", "resumed"}));
}

TEST(Checkpoints, EventsLostInAPowerCutDoNotDelayTheNextRunInAnotherCell) {
  RestartedConsumer cluster;
  const auto boot = [&](std::size_t machine) {
    const std::string cell(1, "aabbc"[machine]);
    cluster.start(machine,
                  {.options = {.retry_join = {"n000"}}, .cell = fleet::FleetOptions{.cell = cell}});
  };
  const auto send = [&](const char* name) {
    cluster.host(1)->member().commands().send(commands::UserEvent{.name = name, .fleet = true}, {});
    cluster.run_for(2min);
  };
  for (const std::size_t machine : {0, 1, 2, 3, 4}) boot(machine);
  cluster.run_for(1min);
  send("first");
  cluster.exit(2, Exit::stop);
  send("lost");
  for (const std::size_t machine : {0, 1, 3, 4}) boot(machine);
  cluster.run_for(1min);
  send("new");
  boot(2);
  cluster.run_for(3s);
  EXPECT_EQ(cluster.seen, (EventNames{"first", "gap 1", "new"}));
}

TEST(Checkpoints, GapOfAMoveIsRepeatedUntilAConsumerHasTakenIt) {
  RestartedConsumer cluster;
  const auto boot = [&](std::size_t machine, const char* cell) {
    cluster.start(machine,
                  {.options = {.retry_join = {"n000"}}, .cell = fleet::FleetOptions{.cell = cell}});
  };
  for (const std::size_t machine : {0, 1, 2}) boot(machine, machine == 1 ? "b" : "a");
  cluster.run_for(30s);
  cluster.exit(2);
  boot(2, "b");
  cluster.host(2)->node.checkpoints()->watch(Checkpoints::Stage::consumers, {[&cluster] {
                                               return Checkpoints::Progress{cluster.seen.size(), 0};
                                             }});
  for (const std::size_t gaps : {1, 2, 2}) {
    cluster.run_for(30s);
    EXPECT_EQ(cluster.seen, EventNames(gaps, "gap 1"));
    boot(2, "b");
  }
}

TEST(Checkpoints, MemberThatWasAlwaysAloneDoesNotReceiveThePastOfItsFirstCluster) {
  RestartedConsumer cluster;
  cluster.start(0);
  cluster.start(2, {});
  ASSERT_TRUE(cluster.all_ready());
  cluster.send(0, "old");
  cluster.exit(2);
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, EventNames{});
}

TEST(Checkpoints, FastClockAtARestartDoesNotMakeAPeerSkipEvents) {
  for (const int restarts : {1, 2}) {
    RestartedConsumer cluster;
    for (const std::size_t machine : {0, 1, 2, 3}) cluster.start(machine);
    cluster.run_for(1min);
    cluster.isolate(2);
    cluster.send(0, "missed", 5'000);
    cluster.run_for(1min);
    for (int i = 0; i < restarts; ++i) {
      cluster.exit(0, Exit::stop);
      cluster.world.clock_error(sim::node_id(0)) = 8h;
      cluster.start(0);
      cluster.run_for(20s);
    }
    cluster.world.clock_error(sim::node_id(0)) = {};
    for (const std::size_t machine : {1, 3}) cluster.crash(machine);
    cluster.world.links().heal_all();
    cluster.run_for(3min);
    EXPECT_EQ(cluster.seen, EventNames{"gap 1"});
  }
}

TEST(Checkpoints, OwnQueuedEventsSurviveACrashOrAreAGapWithoutPeers) {
  for (const bool alone : {false, true}) {
    RestartedConsumer cluster;
    alone ? void(cluster.start(2, {})) : void(cluster.start_all());
    cluster.host(2)->node.checkpoints()->watch(Checkpoints::Stage::consumers, {[] {
                                                 return Checkpoints::Progress{1, 0};
                                               }});
    cluster.send(2, "queued");
    cluster.run_for(2s);
    cluster.start(2, {});
    if (!alone) cluster.send(2, "new");
    cluster.run_for(2min);
    EXPECT_EQ(cluster.seen,
              alone ? (EventNames{"queued", "gap 1"}) : (EventNames{"queued", "queued", "new"}));
  }
}

TEST(Checkpoints, ResumedMemberThatWasAlwaysAloneSkipsThePastOfItsFirstCluster) {
  RestartedConsumer cluster;
  for (const std::size_t machine : {0, 2}) cluster.start(machine, {});
  cluster.send(2, "own");
  cluster.run_for(5s);
  cluster.send(0, "old");
  cluster.run_for(5s);
  cluster.start(2);
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(100ms);
  cluster.crash(2);
  cluster.send(0, "new");
  cluster.run_for(5s);
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, (EventNames{"own", "new"}));
}

TEST(Checkpoints, DowntimeOfMoreThanADayLosesNoEvent) {
  RestartedConsumer cluster;
  ASSERT_TRUE(cluster.start_all());
  for (const std::size_t machine : {1, 2}) cluster.exit(machine);
  cluster.send(0, "missed", 5'000);
  cluster.run_for(25h);
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, EventNames{"missed"});
}

// The cluster time follows such a clock, so it cannot correct the downtime.
TEST(Checkpoints, ClockThatIsSlightlySlowSkipsNoEventFromJustAfterTheJoin) {
  RestartedConsumer cluster;
  for (const std::size_t machine : {0, 1}) cluster.start(machine);
  cluster.run_for(10s);
  cluster.start(2);
  cluster.run_for(100ms);
  cluster.crash(2);
  cluster.send(0, "early", 5'000);
  cluster.run_for(5s);
  cluster.world.clock_error(sim::node_id(2)) = -900ms;
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, EventNames{"early"});
}

TEST(Checkpoints, QueuedEventsOfTwoRunsSurviveAnyErrorOfTheDowntime) {
  RestartedConsumer cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.host(2)->node.checkpoints()->watch(Checkpoints::Stage::consumers, {[] {
                                               return Checkpoints::Progress{1, 0};
                                             }});
  cluster.send(0, "first");
  cluster.start(0);
  ASSERT_TRUE(cluster.all_ready());
  cluster.send(0, "second");
  cluster.run_for(2s);
  cluster.crash(2);
  for (const std::size_t machine : {0, 1, 2})
    cluster.world.clock_error(sim::node_id(machine)) = -1min;
  cluster.run_for(2min);
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, (EventNames{"first", "second", "first", "second"}));
}

TEST(Checkpoints, FastClockAtTheFirstJoinSkipsNoEventOfALaterDowntime) {
  RestartedConsumer cluster;
  for (const std::size_t machine : {0, 1}) cluster.start(machine);
  cluster.run_for(10s);
  cluster.world.clock_error(sim::node_id(2)) = 1min;
  cluster.start(2);
  cluster.run_for(5s);
  cluster.crash(2);
  cluster.send(0, "new", 5'000);
  cluster.run_for(2min);
  cluster.world.clock_error(sim::node_id(2)) = {};
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, EventNames{"new"});
}

TEST(Checkpoints, ClocksThatAreCorrectedLateSkipNoEvent) {
  for (const bool isolated : {true, false}) {
    RestartedConsumer cluster;
    for (const std::size_t machine : {0, 1, 3}) cluster.start(machine);
    cluster.run_for(10s);
    cluster.start(2);
    cluster.run_for(100ms);
    cluster.isolate(isolated ? 2 : 3);
    cluster.send(3, "new", 5'000);
    for (int run = 0; run < 4; ++run) {
      cluster.crash(2);
      cluster.run_for(2min);
      cluster.world.clock_error(sim::node_id(2)) = isolated ? -60'000ms : -900ms;
      cluster.start(2);
      cluster.run_for(11min);
      cluster.world.clock_error(sim::node_id(2)) = {};
      cluster.send(2, "own");
      cluster.run_for(10s);
    }
    cluster.world.links().heal_all();
    cluster.run_for(3min);
    EXPECT_EQ(std::ranges::count(cluster.seen, "new"), 1);
  }
}

TEST(Checkpoints, OutdatedHeadAtTheJoinReplaysNoEarlierEvent) {
  RestartedConsumer cluster;
  for (const std::size_t machine : {0, 1}) cluster.start(machine);
  ASSERT_TRUE(cluster.all_ready());
  cluster.send(0, "known", 5'000);
  cluster.isolate(0);
  cluster.send(0, "unknown", 5'000);
  cluster.run_for(1min);
  for (int run = 0; run < 2; ++run) {
    cluster.start(2, {.options = {.retry_join = {"n001"}}});
    cluster.run_for(20s);
  }
  cluster.world.links().heal_all();
  cluster.run_for(3min);
  EXPECT_EQ(cluster.seen, EventNames{"gap 1"});  // only clocks show that it precedes the join
}

TEST(Checkpoints, WrongClockAfterAnEarlyCrashReplaysNoEarlierEvent) {
  for (const Duration error : {-10s, 3'600s}) {
    RestartedConsumer cluster;
    for (const std::size_t machine : {0, 1}) cluster.start(machine);
    ASSERT_TRUE(cluster.all_ready());
    cluster.send(0, "old", 5'000);
    cluster.run_for(5min);
    cluster.start(2);
    cluster.run_for(error < 0s ? 100ms : 5s);  // a fast clock needs the saved place
    cluster.crash(2);
    cluster.run_for(5s);
    cluster.world.clock_error(sim::node_id(2)) = error;
    cluster.start(2);
    cluster.run_for(1min);
    EXPECT_EQ(cluster.seen, EventNames{});
  }
}

TEST(Checkpoints, SlowClockOfTheOnlyPeerSkipsNoEvent) {
  RestartedConsumer cluster;
  for (const std::size_t machine : {0, 2}) {
    cluster.start(machine);
    cluster.run_for(10s);
  }
  cluster.exit(2);
  cluster.world.clock_error(sim::node_id(0)) = -1min;
  cluster.send(0, "new", 5'000);
  cluster.run_for(2min);
  cluster.start(2);
  cluster.run_for(3min);
  EXPECT_EQ(cluster.seen, EventNames{"new"});
}

TEST(Checkpoints, OneStartWithASlowClockKeepsTheJoin) {
  RestartedConsumer cluster;
  for (const std::size_t machine : {0, 1, 3}) cluster.start(machine);
  cluster.run_for(10s);
  cluster.isolate(3);
  cluster.send(3, "old", 5'000);
  cluster.run_for(5min);
  for (const Duration error : {0s, -60s, 0s}) {
    cluster.crash(2);
    cluster.world.clock_error(sim::node_id(2)) = error;
    cluster.start(2);
    cluster.run_for(20s);
  }
  cluster.world.links().heal_all();
  cluster.run_for(3min);
  EXPECT_EQ(cluster.seen, EventNames{"gap 1"});  // only clocks show that it precedes the join
}

TEST(Checkpoints, EventThatAStepOfTheClusterTimeHidesIsAGap) {
  RestartedConsumer cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.exit(2);
  cluster.send(0, "new", 5'000);
  for (const std::size_t machine : {0, 1, 2})
    cluster.world.clock_error(sim::node_id(machine)) = -1min;
  cluster.run_for(2min);
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, EventNames{"gap 1"});
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, EventNames{"gap 1"});
}

TEST(Checkpoints, EventAtTheRestartFollowsTheSendersRunsOfTheDowntime) {
  for (const std::uint32_t shards : {1u, 2u}) {
    for (const Duration delay : {0s, 2s}) {
      RestartedConsumer cluster(shards);
      ASSERT_TRUE(cluster.start_all());
      cluster.run_for(10s);
      cluster.exit(2, Exit::stop);
      for (const char* name : {"a", "b", "c"}) {
        cluster.send(0, name, 5'000);
        cluster.run_for(1s);
        cluster.start(0);
        ASSERT_TRUE(cluster.all_ready());
      }
      cluster.run_for(delay);
      cluster.start(2);
      cluster.send(0, "d", 5'000);
      cluster.run_for(2min);
      EXPECT_EQ(cluster.seen, (EventNames{"a", "b", "c", "d"}));
    }
  }
}

TEST(Checkpoints, RestartRightAfterTheFirstJoinGivesNoGapForThePast) {
  RestartedConsumer cluster;
  for (const std::size_t machine : {0, 1}) cluster.start(machine);
  ASSERT_TRUE(cluster.all_ready());
  cluster.send(0, "old", 5'000);
  cluster.run_for(1min);
  cluster.start(2);
  cluster.run_for(100ms);
  cluster.exit(2, Exit::stop);
  cluster.start(2);
  cluster.run_for(1min);
  EXPECT_EQ(cluster.seen, EventNames{});
}

TEST(Checkpoints, FirstEventOfARunIsNotSkippedIfAllMembersStopAtOnce) {
  RestartedConsumer cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.send(0, "earlier");
  cluster.exit(0, Exit::stop);
  cluster.start(0);
  cluster.run_for(20s);
  cluster.host(0)->member().commands().send(commands::UserEvent{.name = "last"}, {});
  cluster.run_for(5ms);
  for (const std::size_t machine : {1, 2}) cluster.crash(machine);
  cluster.exit(0, Exit::stop);
  ASSERT_TRUE(cluster.start_all());
  cluster.run_for(2min);
  EXPECT_EQ(cluster.seen.back(), "gap 1");
}

TEST(Checkpoints, MembersThatRestartTogetherLearnOfTheDowntimeFromAnother) {
  for (const Duration uptime : {10s, 11s, 12s}) {
    RestartedConsumer cluster;
    for (const std::size_t machine : {0, 1, 2, 3, 4}) cluster.start(machine);
    cluster.run_for(uptime);
    for (const std::size_t machine : {2, 3, 4}) cluster.exit(machine, Exit::stop);
    cluster.send(0, "a", 5'000);
    cluster.exit(0, Exit::stop);
    cluster.start(0);
    cluster.run_for(5s);
    for (const std::size_t machine : {4, 3, 2}) cluster.start(machine);
    cluster.run_for(100ms);
    cluster.send(0, "b", 5'000);
    cluster.run_for(30s);
    EXPECT_EQ(cluster.seen, (EventNames{"a", "b"}));
  }
}

TEST(Checkpoints, CellThatRestartsTogetherLearnsOfTheDowntimeFromAnother) {
  for (const Duration delay : {100ms, 2'100ms, 3'100ms}) {
    RestartedConsumer cluster;
    const auto boot = [&](std::size_t machine) {
      cluster.start(machine, {.options = {.retry_join = {"n001"}},
                              .cell = fleet::FleetOptions{.cell = machine < 2 ? "a" : "b"}});
    };
    const auto send = [&](const char* name) {
      cluster.host(0)->member().commands().send(commands::UserEvent{.name = name, .fleet = true},
                                                {});
    };
    for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) boot(machine);
    cluster.run_for(30s);
    for (const std::size_t machine : {2, 3, 4, 5, 6, 7}) cluster.exit(machine, Exit::stop);
    send("a");
    cluster.exit(0, Exit::stop);
    boot(0);
    cluster.run_for(10s);
    for (const std::size_t machine : {2, 3, 4, 5, 6, 7}) boot(machine);
    cluster.run_for(delay);
    send("b");
    cluster.run_for(30s);
    EXPECT_EQ(cluster.seen, (EventNames{"a", "b"}));
  }
}

TEST(Checkpoints, GroupThatRestartsInAPartitionGetsAnEarlierRun) {
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    const std::string role = std::array{"flat", "bridge", "member"}[seed % 3];
    SCOPED_TRACE(role + " " + std::to_string(seed));
    RestartedConsumer cluster(1, seed);
    const auto boot = [&](std::size_t machine) {
      NodeSetup setup{.options = {.retry_join = {"n001"}}};
      if (machine == 2 && role == "member") setup.options.tags[fleet::bridge_tag] = "no";
      if (role != "flat") setup.cell = {.cell = machine < 2 ? "a" : "b"};
      cluster.start(machine, setup);
    };
    const auto send = [&](const char* name) {
      cluster.host(0)->member().commands().send(
          commands::UserEvent{.name = name, .fleet = role != "flat"}, {});
      cluster.run_for(10ms);
    };
    for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) boot(machine);
    cluster.run_for(30s);
    if (seed % 2 == 0) {  // the group knows a still earlier run
      send("known");
      cluster.run_for(5s);
      cluster.exit(0, Exit::stop);
      boot(0);
      cluster.run_for(10s);
      ASSERT_EQ(std::exchange(cluster.seen, {}), EventNames{"known"});
    }
    for (const std::size_t machine : {2, 3, 4, 5, 6, 7}) cluster.exit(machine, Exit::stop);
    send("a");
    cluster.exit(0, Exit::stop);
    boot(0);
    cluster.run_for(10s);
    cluster.world.links().split(0, {0, 0, 1, 1, 1, 1, 1, 1, 0, 0, 1, 1, 1, 1, 1, 1});
    for (const std::size_t machine : {2, 3, 4, 5, 6, 7}) boot(machine);
    cluster.run_for(10s);
    cluster.world.links().heal_all();
    for (int i = 0; i < 1'000; ++i) send("b");
    cluster.run_for(1min);
    EXPECT_EQ(cluster.seen.at(0), "a");
    EXPECT_EQ(std::erase(cluster.seen, "b"), 1'000u);
    EXPECT_EQ(cluster.seen, EventNames{"a"});
  }
}

TEST(Checkpoints, SlowDiskDoesNotFallFurtherAndFurtherBehind) {
  RestartedConsumer cluster;
  ASSERT_TRUE(cluster.start_all());
  cluster.disk(2).latency = 500ms;
  for (int i = 0; i < 600; ++i) cluster.send(0, "e");
  cluster.run_for(10s);
  cluster.start(2);
  cluster.run_for(30s);
  EXPECT_EQ(cluster.seen.size(), 600u);
}

TEST(Restarts, ExitIsDetectedAfterTheRebootOfAMemberThatIsOlderThanItsObservers) {
  NodeCluster cluster;
  const NodeSetup setup{.options = {.detect = "1s", .retry_join = {"n002"}}};
  for (const std::size_t machine : {2, 0, 1}) {
    cluster.start(machine, setup);
    cluster.run_for(20s);
  }
  cluster.cut_power(2);
  cluster.start(2, setup);
  cluster.run_for(3s);
  cluster.crash(2);
  EXPECT_TRUE(cluster.within(100ms, [&] { return cluster.host(0)->mirror.living() == 2; }));
}

TEST(Restarts, ExitIsDetectedJustAfterAReboot) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    NodeCluster cluster(seed);
    const NodeSetup setup{.options = {.detect = "1s", .retry_join = {"n000"}}};
    for (const std::size_t machine : {0, 1, 2}) cluster.start(machine, setup);
    cluster.run_for(20s + 100ms * static_cast<int>(seed));
    cluster.cut_power(2);
    cluster.start(2, setup);
    cluster.run_for(400ms);
    cluster.crash(2);
    EXPECT_TRUE(cluster.within(100ms, [&] { return cluster.host(0)->mirror.living() == 2; }))
        << seed;
  }
}

}  // namespace
}  // namespace starling::node
