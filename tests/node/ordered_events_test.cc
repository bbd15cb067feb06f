// Whole nodes with ordered events. A sequencer with a journal of its own must not replace another
// that might only be cut off: that would fork the order.
#include "node/ordered_events.h"

#include "sim/workloads/memory_journal.h"
#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

using order::SequencerState;

class OrderedNodes : public testing::Test, protected NodeCluster, private sim::Client {
 protected:
  using Payloads = std::vector<std::string>;
  struct Outcomes final : order::OutcomeListener {
    void on_outcome(std::uint64_t, const order::Outcome& outcome) override {
      ++(outcome.error.empty() ? succeeded : failed);
    }
    std::size_t succeeded = 0, failed = 0;
  };

  OrderedNodes() : Client(world) { start(0); }
  ~OrderedNodes() override {
    for (std::size_t machine = 0; machine < size; ++machine) crash(machine);
  }

  void start_sequencer(std::size_t machine, std::vector<std::string> seeds = {"n000"}) {
    journals.try_emplace(machine, world, sim::Random(machine), sim::MemoryJournal::Options{});
    start(machine, {.options = {.retry_join = std::move(seeds)}});
  }
  SequencerState state(std::size_t machine) { return host(machine)->ordering().sequencer_state(); }
  bool comes_to_serve(std::size_t machine) {
    return within(100s, [&] { return state(machine) == SequencerState::serving; });
  }
  bool comes_to_fail(std::size_t machine, std::size_t observer) {
    return within(1min, [&, name = sim::name_of(sim::node_id(machine))] {
      return host(observer)->mirror.find(name)->status == MemberStatus::failed;
    });
  }
  void block_backbone(std::size_t machine) {
    const auto action = [port = size + machine](sim::NodeId from, sim::NodeId to,
                                                sim::LinkProtocol) {
      return index_of(from) == port || index_of(to) == port ? sim::LinkAction::drop
                                                            : sim::LinkAction::pass;
    };
    world.links().add_rule(1, {.action = action});
  }
  // Returns the leader and the standby.
  std::pair<std::size_t, std::size_t> start_two_sequencers() {
    start_sequencer(1);
    start_sequencer(2);
    EXPECT_TRUE(all_ready());
    EXPECT_TRUE(publish(0, "before"));
    const std::size_t leader = state(1) == SequencerState::serving ? 1 : 2, standby = 3 - leader;
    EXPECT_EQ(state(standby), SequencerState::standby);
    EXPECT_EQ(journals.at(standby).size(), 0U);
    return {leader, standby};
  }

  void submit(std::size_t machine, const order::Publication& event,
              std::shared_ptr<Outcomes> outcomes) {
    EXPECT_TRUE(host(machine)->ordering().publish(host(machine)->order_time(), event,
                                                  std::move(outcomes), 0));
  }
  // Returns true if the event is acknowledged.
  bool publish(std::size_t machine, std::string_view payload, Order order = Order::total) {
    const auto outcomes = std::make_shared<Outcomes>();
    submit(machine,
           {.order = order,
            .topic = to_text(order),
            .name = "e",
            .payload = as_bytes(payload),
            .timeout = 20s},
           outcomes);
    EXPECT_TRUE(within(1min, [&] { return outcomes->succeeded + outcomes->failed > 0; }));
    run_for(2s);
    return outcomes->succeeded > 0;
  }

  std::array<Payloads, size> delivered;
  std::map<std::size_t, sim::MemoryJournal> journals;
  std::optional<std::size_t> ordinary;  // starts without its journal
  std::optional<sim::MemoryJournal> shared_journal;
  std::set<std::size_t> sequencers;  // of that journal

 private:
  void configure(sim::NodeId node, NodeSetup& setup) final {
    const std::size_t machine = index_of(node);
    setup.ordering = OrderedEvents::Sequencer{};
    if (journals.contains(machine) && machine != ordinary)
      setup.ordering = {.journal = &handles_[machine].emplace(journals.at(machine), node),
                        .topics = "all"};
    if (sequencers.contains(machine))
      setup.ordering = {.journal = &handles_[machine].emplace(*shared_journal, node),
                        .topics = "all"};
    setup.on_ordered = [this, machine](const order::Delivery& delivery) {
      const bool gap = delivery.kind == order::Delivery::Kind::gap;
      delivered[machine].emplace_back(gap ? "gap" : as_text(delivery.payload));
    };
  }

  std::array<std::optional<sim::MemoryJournal::Handle>, size> handles_;
};

TEST_F(OrderedNodes, StandbyTakesOverAfterALeaveWithOneGap) {
  const auto [leader, standby] = start_two_sequencers();
  EXPECT_EQ(exit(leader).text, "");
  ASSERT_TRUE(comes_to_serve(standby));
  EXPECT_TRUE(publish(0, "after"));
  EXPECT_EQ(delivered[0], (Payloads{"before", "gap", "after"}));
}

TEST_F(OrderedNodes, StandbyWaitsForTheReturnOfACrashedLeader) {
  const auto [leader, standby] = start_two_sequencers();
  crash(leader);
  ASSERT_TRUE(comes_to_fail(leader, standby));
  EXPECT_FALSE(comes_to_serve(standby));
  EXPECT_FALSE(publish(0, "unsequenced"));
  start_sequencer(leader);
  EXPECT_TRUE(publish(0, "after"));
  EXPECT_EQ(delivered[0], (Payloads{"before", "after"}));
}

TEST_F(OrderedNodes, IsolatedLeaderIsNotReplacedByOneThatHasServedBefore) {
  start_sequencer(1);
  ASSERT_TRUE(all_ready() && comes_to_serve(1));
  start_sequencer(2, {});
  ASSERT_TRUE(comes_to_serve(2));
  host(2)->node.join({"n000"}, false, [](auto, const Error&) {});
  ASSERT_TRUE(within(20s, [&] { return state(2) == SequencerState::standby; }));
  EXPECT_TRUE(publish(0, "before"));

  isolate(1);
  ASSERT_TRUE(comes_to_fail(1, 2));
  EXPECT_FALSE(comes_to_serve(2));
  EXPECT_FALSE(publish(0, "unsequenced"));
  EXPECT_TRUE(publish(1, "isolated"));
  world.links().heal_all();
  run_for(1min);
  EXPECT_TRUE(publish(0, "after"));
  for (const std::size_t machine : {0U, 1U})
    EXPECT_EQ(delivered[machine], (Payloads{"before", "isolated", "after"}));
}

TEST_F(OrderedNodes, NewSequencerWaitsForTheForcedLeaveOfAPredecessorThatItNeverSaw) {
  start_sequencer(1);
  ASSERT_TRUE(all_ready() && publish(0, "before"));
  crash(1);
  ASSERT_TRUE(comes_to_fail(1, 0));
  start_sequencer(2);
  EXPECT_FALSE(comes_to_serve(2));
  EXPECT_GT(host(2)->logged("n001 owns topics all and has failed"), 0U);
  host(0)->node.force_leave("n001", false, [](const Error&) {});
  ASSERT_TRUE(comes_to_serve(2));
  EXPECT_TRUE(publish(0, "after"));
  EXPECT_EQ(delivered[0], (Payloads{"before", "gap", "after"}));
}

TEST_F(OrderedNodes, CutOffMemberReceivesTheLastEventOfEachOrderAmongThousandsOfTopics) {
  constexpr std::array orders{Order::fifo, Order::causal, Order::time, Order::total};
  constexpr std::size_t topics = 4'200;  // more than OrderStatus lists
  start_sequencer(1);
  start(2);
  ASSERT_TRUE(all_ready());
  for (const Order order : orders) ASSERT_TRUE(publish(0, "first", order));
  isolate(2);
  for (const Order order : orders) ASSERT_TRUE(publish(0, to_text(order), order));
  const auto outcomes = std::make_shared<Outcomes>();
  for (std::size_t topic = 0; topic < topics; ++topic)
    submit(0, {.order = Order::total, .topic = std::to_string(topic), .name = "e"}, outcomes);
  // These displace the ordered events from Serf's event buffer.
  for (int i = 0; i < 600; ++i) {
    ASSERT_TRUE(world.command(sim::node_id(0), commands::UserEvent{.name = "noise"}));
    run_for(1ms);
  }
  ASSERT_TRUE(within(1min, [&] { return outcomes->succeeded == topics; }) && comes_to_fail(2, 0));
  world.links().heal_all();
  run_for(40s);
  const auto count = [&](std::string_view payload) {
    return std::ranges::count(delivered[2], payload);
  };
  EXPECT_EQ(count(""), std::ptrdiff_t{topics});
  for (const Order order : orders) EXPECT_EQ(count(to_text(order)), 1) << to_text(order);
}

TEST_F(OrderedNodes, RestartedMemberDeliversTheEventsOfItsDowntimeOnce) {
  start_sequencer(1);
  start(2);
  ASSERT_TRUE(all_ready());
  EXPECT_TRUE(publish(0, "total") && publish(0, "cause", Order::causal));
  submit(0, {.order = Order::time, .name = "e", .payload = as_bytes("held")},
         std::make_shared<Outcomes>());
  run_for(100ms);
  exit(2, Exit::stop);
  EXPECT_TRUE(publish(1, "effect", Order::causal) && publish(0, "total-later"));
  start(2);
  run_for(5s);
  std::ranges::sort(delivered[2]);
  EXPECT_EQ(delivered[2], (Payloads{"cause", "effect", "held", "total", "total-later"}));
}

TEST_F(OrderedNodes, EffectFollowsItsCauseAcrossARestartOfItsSender) {
  for (const std::size_t machine : {1, 2}) start(machine);
  ASSERT_TRUE(all_ready());
  run_for(5s);
  isolate(2);
  EXPECT_TRUE(publish(0, "cause", Order::causal));
  exit(1, Exit::stop);
  start(1);
  ASSERT_TRUE(within(1min, [this] { return host(1)->ready(); }));
  world.links().heal_all();
  EXPECT_TRUE(publish(1, "effect", Order::causal));
  run_for(20s);
  EXPECT_EQ(delivered[2], (Payloads{"cause", "effect"}));
}

TEST_F(OrderedNodes, SnapshotShowsOrderingBeforeTheFirstCheckpoint) {
  start(1);
  EXPECT_TRUE(host(1)->node.snapshot()->cursors().contains("order:"));
}

TEST_F(OrderedNodes, RestartedMemberStillKnowsThatCausesMayBeLate) {
  for (const std::size_t machine : {1, 2}) start(machine);
  ASSERT_TRUE(all_ready() && publish(1, "before", Order::causal));
  crash(1);
  start(1);
  ASSERT_TRUE(all_ready() && publish(1, "effect of unknown causes", Order::causal));
  exit(2, Exit::stop);
  start(2);
  const auto [after_missing, last_causal] = host(2)->ordering().take_changes().late_below;
  EXPECT_GT(std::min(after_missing, last_causal), 0U);
}

// The topics have the names of their orders.
TEST_F(OrderedNodes, LossInASendersLogIsAGapOnlyForTheTopicsOfTheLostEvents) {
  start(1);
  start(2);
  ASSERT_TRUE(all_ready());
  std::map<std::string, std::unique_ptr<order::Consumer>> consumers;
  for (const char* topic : {"", "fifo", "time"})
    consumers[topic] =
        host(2)->ordering().subscribe(host(2)->order_time(), {.topic = topic}).value();
  const auto overrun_and_read = [&](const std::function<void()>& before_healing) {
    const std::string payload(10'000, 'x');
    for (int i = 0; i < 100; ++i)
      host(1)->member().commands().send(
          commands::UserEvent{.name = "e", .payload = as_bytes(payload)}, {});
    run_for(10s);
    before_healing();
    world.links().heal_all();
    run_for(3min);
    Payloads with_gaps;
    for (const auto& [topic, consumer] : consumers) {
      while (const order::Delivery* const delivery = consumer->next()) {
        if (delivery->kind == order::Delivery::Kind::gap) with_gaps.push_back(topic);
      }
    }
    with_gaps.erase(std::ranges::unique(with_gaps).begin(), with_gaps.end());
    return with_gaps;
  };
  ASSERT_TRUE(publish(1, "received", Order::time));
  isolate(2);
  ASSERT_TRUE(publish(1, "lost", Order::fifo));
  EXPECT_EQ(overrun_and_read([this] { publish(1, "retained", Order::time); }),
            (Payloads{"", "fifo"}));
  isolate(2);
  EXPECT_EQ(overrun_and_read([] {}), Payloads{});
  isolate(2);
  EXPECT_EQ(overrun_and_read([this] { start(1); }), (Payloads{"", "fifo", "time"}));
  isolate(2);
  EXPECT_EQ(overrun_and_read([this] { crash(1); }), (Payloads{"", "fifo", "time"}));
}

TEST_F(OrderedNodes, LossInCellsIsAGapOnlyForTheTopicsOfTheLostEvents) {
  for (const std::size_t machine : {0, 1, 2, 3}) {
    start(machine, {.options = {.retry_join = {"n000"}},
                    .cell = fleet::FleetOptions{.cell = machine < 2 ? "a" : "b"}});
  }
  ASSERT_TRUE(all_ready());
  run_for(5s);
  std::map<std::string, std::unique_ptr<order::Consumer>> consumers;
  for (const char* topic : {"fifo", "time"})
    consumers[topic] =
        host(2)->ordering().subscribe(host(2)->order_time(), {.topic = topic}).value();
  const auto overrun_and_read = [&](std::size_t sender, bool fleet) {
    const std::string payload(10'000, 'x');
    for (int i = 0; i < 100; ++i)
      host(sender)->member().commands().send(
          commands::UserEvent{.name = "e", .payload = as_bytes(payload), .fleet = fleet}, {});
    run_for(10s);
    world.links().heal_all();
    run_for(3min);
    std::set<std::string> with_gaps;
    for (const auto& [topic, consumer] : consumers) {
      while (const order::Delivery* const delivery = consumer->next()) {
        if (delivery->kind == order::Delivery::Kind::gap) with_gaps.insert(topic);
      }
    }
    return Payloads(with_gaps.begin(), with_gaps.end());
  };
  for (const std::size_t sender : {1, 3}) {
    ASSERT_TRUE(publish(sender, "received", Order::time));
    isolate(2);
    ASSERT_TRUE(publish(sender, "lost", Order::fifo));
    EXPECT_EQ(overrun_and_read(sender, true), Payloads{"fifo"}) << sender;
  }
  isolate(2);
  EXPECT_EQ(overrun_and_read(3, false), Payloads{});
}

TEST_F(OrderedNodes, ConsumerThatResumesAtTheOnlyMemberOfANewCellBeginsWithAGap) {
  start(0, {.cell = fleet::FleetOptions{.cell = "a"}});
  ASSERT_TRUE(all_ready());
  ASSERT_TRUE(publish(0, "earlier", Order::fifo));
  run_for(5s);
  start(1, {.options = {.retry_join = {"n000"}}, .cell = fleet::FleetOptions{.cell = "b"}});
  ASSERT_TRUE(all_ready());
  const auto consumer =
      host(1)
          ->ordering()
          .subscribe(host(1)->order_time(), {.topic = "fifo", .after = order::Cursor{}})
          .value();
  EXPECT_TRUE(within(10s, [&] {
    const order::Delivery* const delivery = consumer->next();
    return delivery != nullptr && delivery->kind == order::Delivery::Kind::gap;
  }));
}

TEST_F(OrderedNodes, TimeOrderIgnoresTheWrongClockOfItsCaller) {
  start(1);
  ASSERT_TRUE(all_ready());
  ASSERT_TRUE(
      host(0)->ordering().publish({world.now(), sim::simulated_wall_us(nullptr, world.now() + 1h)},
                                  {.order = Order::time, .name = "e", .payload = as_bytes("first")},
                                  std::make_shared<Outcomes>(), 0));
  run_for(100ms);
  EXPECT_TRUE(publish(1, "second", Order::time));
  run_for(5s);
  EXPECT_EQ(delivered[1], (Payloads{"first", "second"}));
}

// The leader, machine 1, shares a cell with machine 4. Its lease outlasts the tests' waits.
class OrderedCells : public OrderedNodes {
 protected:
  void SetUp() override {
    shared_journal.emplace(world, sim::Random(1),
                           sim::MemoryJournal::Options{.shared = true, .lease = 1min});
    sequencers = {1, 2};
    for (const std::size_t machine : {0, 1, 2, 3, 4, 5}) {
      start_in(machine, machine == 1 || machine == 4 ? "b" : "a");
      run_for(10s);
    }
    ASSERT_TRUE(all_ready());
    ASSERT_EQ(state(1), SequencerState::serving);
  }
  void start_in(std::size_t machine, std::string cell) {
    start(machine,
          {.options = {.retry_join = {"n000"}},
           .cell = fleet::FleetOptions{.cell = std::move(cell), .directory = machine == 0}});
  }
  bool standby_serves_within(Duration time) {
    return within(time, [this] { return state(2) == SequencerState::serving; });
  }
};

TEST_F(OrderedCells, LeaderThatLosesOnlyTheBackboneIsReplacedOnceItIsSilent) {
  block_backbone(1);
  EXPECT_FALSE(standby_serves_within(2min));
  EXPECT_TRUE(publish(3, "first"));
  cut_power(1);
  EXPECT_TRUE(standby_serves_within(3s));
  EXPECT_TRUE(publish(3, "second"));
  EXPECT_EQ(delivered[5], (Payloads{"first", "second"}));
}

TEST_F(OrderedCells, LeaderIsReplacedAlthoughABridgeHasTakenItsAddress) {
  sequencers.erase(1);
  start(1, {.options = {.node_name = "other", .retry_join = {"n000"}},
            .cell = fleet::FleetOptions{.cell = "b"}});
  EXPECT_TRUE(standby_serves_within(3s));
}

// The leader, machine 1, shares a cell with its standby, machine 2. Each has a journal of its own.
class SequencersOfOneCell : public OrderedNodes {
 protected:
  void SetUp() override {
    for (const std::size_t machine : {1, 2})
      journals.try_emplace(machine, world, sim::Random(machine), sim::MemoryJournal::Options{});
    for (const std::size_t machine : {0, 1, 2, 3, 4, 5, 6}) {
      start_in(machine, machine == 0 ? "b" : "a");
      run_for(10s);
    }
    ASSERT_EQ(state(1), SequencerState::serving);
  }
  void start_in(std::size_t machine, std::string cell, member::Tags tags = {}) {
    NodeSetup setup{.options = {.tags = std::move(tags), .retry_join = {"n000"}},
                    .cell = fleet::FleetOptions{.cell = cell, .directory = machine == 0}};
    setup.options.tombstone_timeout = 1min;
    cut_power(machine);
    start(machine, std::move(setup));
  }
  bool standby_serves_within(Duration time) {
    return within(time, [this] { return state(2) == SequencerState::serving; });
  }
};

TEST_F(SequencersOfOneCell, LeaderThatMovesOutlivesItsRowInItsFormerCell) {
  for (const char* cell : {"b", "a"}) {
    start_in(1, cell);
    EXPECT_FALSE(standby_serves_within(3min)) << cell;
    for (const std::size_t machine : {0, 3, 4, 5, 6})
      EXPECT_TRUE(publish(machine, cell)) << machine;
  }
  EXPECT_EQ(std::ranges::count(delivered[6], "gap"), 0);
}

TEST_F(SequencersOfOneCell, LeaderThatMovesKeepsItsTopicsWhileItLacksTheBackbone) {
  block_backbone(1);
  start_in(1, "b");
  EXPECT_FALSE(standby_serves_within(3min));
  world.links().heal_all();
  EXPECT_TRUE(
      within(1min, [this] { return host(3)->mirror.find("n001")->status == MemberStatus::left; }));
  EXPECT_FALSE(standby_serves_within(3min));
}

TEST_F(SequencersOfOneCell, LeaderThatReturnsAsAnOrdinaryMemberReleasesItsTopics) {
  cut_power(1);
  run_for(5s);
  ordinary = 1;
  start_in(1, "a", {{fleet::bridge_tag, fleet::bridge_never}});
  EXPECT_TRUE(standby_serves_within(30s));
  EXPECT_TRUE(publish(0, "after"));
}

TEST_F(SequencersOfOneCell, StandbyThatStartsAfterTheCrashOfItsLeaderServesAfterAForcedLeave) {
  cut_power(1);
  run_for(2s);
  start_in(2, "a");
  EXPECT_FALSE(standby_serves_within(1min));
  host(3)->node.force_leave("n001", true, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  EXPECT_TRUE(comes_to_serve(2));  // once the reports of its peers have expired
}

}  // namespace
}  // namespace starling::node
