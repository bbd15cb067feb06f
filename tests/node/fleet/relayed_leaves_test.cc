// Random histories in which a cell ends while it reaches no directory.
// --gtest_random_seed=N selects another batch of histories.
#include "node/fleet/relayed_leaves.h"

#include <ranges>

#include "node/member/base/go_text.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

// Three zones of three cells. In each zone, the first cell has a directory and the second one a
// subscriber. The last cell of the last zone ends. Two of its members are never bridges.
class EndingCell : node::NodeCluster {
 public:
  static constexpr std::size_t zone_size = 11, machines = 3 * zone_size + 3,
                               last_zone = 2 * zone_size, first_victim = last_zone + 7;

  explicit EndingCell(std::uint64_t seed)
      : NodeCluster({.seed = seed,
                     .nodes = machines,
                     .backbones = true,
                     .compress = false,
                     .log_store_bytes = 256u << 10,
                     .stats_interval = {},
                     .checked = false}),
        random_(seed),
        outage_(static_cast<Outage>(seed % 4)),
        has_disks_(random_.chance(0.5)) {}

  void run() {
    for (std::size_t machine = 0; machine < machines; ++machine) boot(machine);
    ASSERT_TRUE(all_ready());
    run_for(10s + pause(40s));
    for (const std::size_t directory : directories) watch(directory + 3);
    begin_outage();
    if (random_.chance(0.7)) {
      await_exits();
      run_for(pause(20s));
      for (auto steps = random_.below(4); steps > 0; --steps) change_victim();
      if (random_.chance(0.2)) {
        end_cell(0);
        for (const std::size_t machine : victims) boot(machine);
        run_for(20s);
      }
    }
    const auto others = random_.below(5);
    if (others == 0) leave_third_cells();
    end_cell(random_.chance(0.5) ? 0.2 : 0);
    if (others == 1) leave_third_cells();
    if (others == 2) restart_other_cells();
    run_for(pause(random_.chance(0.1) ? 400s : 20s));
    end_outage();
    for (const Duration time : {20s, 100s}) {
      run_for(time);
      note("check", 0);
      check(time > View::recovery_time);
    }
  }
  std::string history;

 private:
  // Only `down` and `blocked` concern all directories.
  enum class Outage : std::uint8_t { down, blocked, partition, partition_and_down };
  static constexpr std::array<std::size_t, 3> directories{0, zone_size, last_zone};
  static constexpr auto victims = std::views::iota(first_victim, machines);

  static std::string name_of(std::size_t machine) { return sim::name_of(sim::node_id(machine)); }
  static std::size_t zone_of(std::size_t machine) { return std::min(machine / zone_size, 2UZ); }
  void note(std::string_view action, std::size_t machine) {
    history += member::format_text("{} ms: {} {}\n", world.now().time_since_epoch() / 1ms, action,
                                   machine);
  }
  Duration pause(Duration longest) {
    return random_.below(static_cast<std::uint32_t>(longest / 1ms) + 1) * 1ms;
  }
  void boot(std::size_t machine) {
    const std::size_t place = machine - zone_size * zone_of(machine);
    node::NodeSetup setup{.options = {.tags = {{"svc.web", "80"}}}, .kv = false};
    setup.options.zone = std::string(1, "xyz"[zone_of(machine)]);
    setup.options.detect = "1s";
    setup.cell = {.cell = setup.options.zone + (place < 3   ? "1"
                                                : place < 7 ? "2"
                                                            : "3"),
                  .directory = place == 0};
    if (place == 3) setup.cell->subscriptions = {"svc.web"};
    if (machine == machines - 2 || machine == machines - 3)
      setup.options.tags[bridge_tag] = bridge_never;
    if (has_disks_) setup.disk = &disk(machine);
    for (const std::size_t seed : directories) setup.options.retry_join.push_back(name_of(seed));
    for (const std::size_t seed : {last_zone + 3, first_victim, machines - 1})
      setup.options.retry_join.push_back(name_of(seed));
    if (ends_.erase(machine) > 0) note("boot", machine);
    world.start(sim::node_id(machine), std::move(setup));
  }
  void end(std::size_t machine, bool crashes) {
    note(crashes ? "crash" : "leave", machine);
    ends_[machine] = crashes ? MemberStatus::failed : MemberStatus::left;
    if (crashes) crashed_.insert(name_of(machine));
    crashes ? crash(machine) : begin_exit(machine, node::Exit::leave, [](const Error&) {});
  }
  void await_exits() {
    ASSERT_TRUE(within(20s, [this] {
      return std::ranges::none_of(ends_, [this](const auto& end) { return host(end.first); });
    }));
  }
  void watch(std::size_t subscriber) {
    watches_.push_back(host(subscriber)
                           ->cell->fleet.view.remote_changes.add(
                               [=, this](const events::Member& row, MemberStatus) {
                                 if (row.change == MemberEventKind::failed &&
                                     !crashed_.contains(std::string(row.name)) &&
                                     row.name >= name_of(first_victim) && outage_ == Outage::down)
                                   ADD_FAILURE()
                                       << subscriber << " reports a failure of " << row.name;
                               }));
  }
  void begin_outage() {
    note("outage", std::to_underlying(outage_));
    std::vector<std::uint8_t> sides(2 * machines);
    for (std::size_t port = 0; port < sides.size(); ++port) {
      sides[port] = outage_ == Outage::blocked ? std::ranges::contains(directories, port % machines)
                                               : zone_of(port % machines) == 2;
    }
    if (outage_ != Outage::down) world.links().split(0, std::move(sides));
    if (outage_ == Outage::partition_and_down) run_for(pause(10s));
    const bool crashes = random_.chance(0.5);
    for (const std::size_t directory : directories) {
      if (outage_ == Outage::down ||
          (outage_ == Outage::partition_and_down && directory == last_zone))
        end(directory, crashes);
    }
  }
  void end_outage() {
    await_exits();
    for (const std::size_t directory : directories) {
      if (!ends_.contains(directory)) continue;
      boot(directory);
      restarted_.insert(directory);
    }
    run_for(pause(20s));
    note("heal", 0);
    world.links().heal_all();
  }
  void change_victim() {
    // The seeds stay.
    const std::size_t machine = first_victim + 1 + random_.below(machines - first_victim - 2);
    if (!ends_.contains(machine)) end(machine, random_.chance(0.3));
    await_exits();
    run_for(pause(5s));
    if (random_.chance(0.3)) return;
    boot(machine);
    run_for(5s + pause(5s));
  }
  void end_cell(double crash_share) {
    std::vector<std::size_t> order(victims.begin(), victims.end());
    random_.shuffle(std::span(order));
    const Duration spacing = std::array<Duration, 4>{0s, 0s, 500ms, 4s}[random_.below(4)];
    for (const std::size_t machine : order) {
      if (!ends_.contains(machine)) end(machine, random_.chance(crash_share));
      run_for(pause(spacing));
    }
    await_exits();
  }
  void leave_third_cells() {
    for (std::size_t machine = 0; machine < last_zone; ++machine) {
      if (machine % zone_size >= 7) end(machine, false);
    }
  }
  void restart_other_cells() {
    const bool crashes = random_.chance(0.5);
    for (std::size_t machine = 0; machine < first_victim; ++machine) {
      // The directories and the subscribers stay as they are.
      if (machine % zone_size == 0 || machine % zone_size == 3) continue;
      if (outage_ >= Outage::partition && zone_of(machine) != 2) continue;
      end(machine, crashes);
      await_exits();
      boot(machine);
      run_for(6s);
    }
  }
  void check(bool has_recovered) {
    for (const std::size_t directory : directories) {
      for (const std::size_t observer : {directory, directory + 3}) {
        View& view = host(observer)->cell->fleet.view;
        for (const auto& [machine, status] : ends_) {
          const auto index = view.members().row_of(name_of(machine));
          // As in a flat cluster, an agent need not list a member that ended before its start.
          if (index) listed_.emplace(observer, machine);
          if (restarted_.contains(observer) && !listed_.contains({observer, machine})) continue;
          const auto row = view.members().find(name_of(machine)).value_or(member::MemberView{});
          EXPECT_EQ(to_text(row.status), to_text(status)) << observer << " of " << machine;
          EXPECT_FALSE(has_recovered && index && view.retains(*index))
              << observer << " of " << machine;
        }
      }
    }
  }

  Rng random_;
  const Outage outage_;
  const bool has_disks_;
  std::map<std::size_t, MemberStatus> ends_;              // of the machines that do not run
  std::set<std::string> crashed_;                         // at any time
  std::set<std::size_t> restarted_;                       // directories
  std::set<std::pair<std::size_t, std::size_t>> listed_;  // by an observer, at any check
  std::vector<member::CallbackHandle> watches_;
};

TEST_F(WholeFleetTest, LeavesOutliveADirectoryThatCrashesAfterItsAck) {
  ASSERT_TRUE(form("Aaabbbbb"));
  run_for(1min);
  for (std::size_t machine = 3; machine < size; ++machine)
    begin_exit(machine, node::Exit::leave, [](const Error&) {});
  run_for(5ms);
  ASSERT_EQ(status_at(1, 7), MemberStatus::alive);
  cut_power(0);
  run_for(20s);
  boot(0);
  run_for(20s);
  for (std::size_t machine = 3; machine < size; ++machine)
    EXPECT_EQ(status_at(1, machine), MemberStatus::left) << machine;
}

TEST_F(WholeFleetTest, LeavesOutliveTheirZone) {
  zones = "xxxyyyyy";
  ASSERT_TRUE(form("Aaabbbcc"));
  run_for(1min);
  cut_power(0);
  for (const std::size_t machine : {3, 4, 5})
    begin_exit(machine, node::Exit::leave, [](const Error&) {});
  run_for(5s);
  for (const std::size_t machine : {6, 7}) cut_power(machine);
  boot(0);
  run_for(1min);
  for (const std::size_t machine : {3, 4, 5})
    EXPECT_EQ(status_at(1, machine), MemberStatus::left) << machine;
}

struct ShrinkingFleetTest : WholeFleetTest {
  ShrinkingFleetTest()
      : WholeFleetTest({.nodes = 33,
                        .backbones = true,
                        .compress = false,
                        .log_store_bytes = 256u << 10,
                        .stats_interval = {},
                        .checked = false}) {}
};

TEST_F(ShrinkingFleetTest, LeavesReachTheOnlyCellThatStaysOnASlowNetwork) {
  zones = "xxxyyyzzzyyyzzzyyyzzzyyyzzzyyyzzz";
  adjust = [](std::size_t machine, node::NodeSetup& setup) {
    if (machine != 1) setup.cell->subscriptions.clear();
  };
  ASSERT_TRUE(form("Aaabbbcccdddeeefffggghhhiiijjjkkk"));
  run_for(30s);
  cut_power(0);
  world.links().add_rule(++rules, {.delay = [](sim::NodeId, sim::NodeId) { return 100ms; }});
  for (std::size_t machine = 3; machine < cells.size(); ++machine)
    begin_exit(machine, node::Exit::leave, [](const Error&) {});
  run_for(10s);
  boot(0);
  run_for(30s);
  for (std::size_t machine = 3; machine < cells.size(); ++machine)
    EXPECT_EQ(status_at(1, machine), MemberStatus::left) << machine;
}

TEST_F(WholeFleetTest, TooManyRelayedLeavesDropTheOlderHalfForGood) {
  ASSERT_TRUE(form("Aabb"));
  run_for(1min);
  RelayedLeaves& leaves = fleet_at(2).view.relayed_leaves;
  const auto process = [&](std::size_t port) {
    return Endpoint{fleet_at(3).topology.options().advertise.address,
                    static_cast<std::uint16_t>(port)};
  };
  const auto receive = [&](std::uint64_t name, std::uint32_t age_ms) {
    const LeaveRelay relay{.leaves = {{process(age_ms / 1000), name, 0, false, age_ms}}};
    ASSERT_TRUE(leaves.receive(as_bytes(encode_fields(relay))));
  };
  const auto has = [&](std::size_t age_s) {
    return leaves.has({.hosted = true, .process = process(age_s), .live_age_s = UINT32_MAX});
  };
  for (std::uint64_t name = 1; name < RelayedLeaves::leaves_max; ++name) receive(name, 9'000);
  receive(0, 1'000);
  EXPECT_TRUE(has(9));
  receive(1, 1'000);
  receive(1, 9'000);
  EXPECT_FALSE(has(9));
  EXPECT_TRUE(has(1));
}

TEST(RandomOutages, ReportHowEachMemberOfACellHasEnded) {
  constexpr std::uint64_t batch_size = 4;  // one of each outage
  const auto batch = static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed));
  for (std::uint64_t seed = batch * batch_size; seed < (batch + 1) * batch_size; ++seed) {
    SCOPED_TRACE(seed);
    EndingCell fleet(seed);
    fleet.run();
    ASSERT_FALSE(HasFailure()) << fleet.history;
  }
}

}  // namespace
}  // namespace starling::fleet
