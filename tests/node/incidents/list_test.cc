#include "node/incidents/list.h"

#include "tests/node/incidents/site.h"

namespace starling::incidents {
namespace {

TEST(IncidentList, OnlyALastingFindingStartsAndEnds) {
  RackedSite site(2);
  List& list = site.list_at(0);
  std::vector<bool> ends;
  const auto handle =
      list.changes.add([&](const Incident& one) { ends.push_back(one.ended_us != 0); });
  for (const int seconds : {4, 4, 7}) {
    for (int second = 0; second < seconds; ++second) {
      list.set(Source::host, {make_incident(Kind::service_down, "web", std::to_string(second))});
      site.run_for(1s);
    }
    list.set(Source::host, {});
  }
  ASSERT_EQ(ends, (std::vector{false, true}));
  EXPECT_EQ(list.report().ended[0].ended_us - list.report().ended[0].started_us, 7'000'000u);
}

TEST(IncidentList, WrongClockIsListedOnlyAtItsMemberUntilItIsCorrected) {
  RackedSite site(5);
  site.world.clock_error(sim::node_id(2)) = 1h;
  site.run_for(1min);
  EXPECT_EQ(site.anywhere(), Titles{"clock n002"});
  site.world.clock_error(sim::node_id(2)) = {};
  site.run_for(1min);
  EXPECT_EQ(site.anywhere(), Titles{});
}

TEST(OwnFaults, FullDiskAndMissingSeedAreIncidentsUntilTheyAreRepaired) {
  node::NodeCluster cluster;
  const auto open = [&] { return titles_of(cluster.host(1)->node.incident_list.report().open); };
  cluster.start(1, {.options = {.retry_join = {"n000"}}});
  cluster.run_for(40s);
  EXPECT_EQ(open(), Titles{"not-ready n001"});
  cluster.disk(1).full = true;
  cluster.start(0);
  cluster.run_for(1min);
  EXPECT_TRUE(open().contains("disk n001"));
  cluster.disk(1).full = false;
  cluster.run_for(1min);
  EXPECT_EQ(open(), Titles{});
}

TEST(IncidentList, IsNeverEmptyWhilePartOfARackReturns) {
  RackedSite site(18, 1, "");
  site.stop(site.rack(0), false);
  site.run_for(10s);
  const std::size_t viewer = index_of(site.world.running_nodes().front());
  site.boot(static_cast<std::size_t>(std::ranges::find(site.rack_of, 0u) - site.rack_of.begin()));
  EXPECT_FALSE(site.within(20s, [&] { return site.open_at(viewer).empty(); }));
  EXPECT_EQ(site.open_at(viewer).size(), 2u);
}

TEST(IncidentList, LinkBetweenLossyAndDownStaysListedUntilItHeals) {
  RackedSite site(9);
  site.lose(0.7, site.zone(0), site.zone(1));
  site.lose(0.7, site.zone(1), site.zone(0));
  std::size_t viewer = 0;
  while (!site.zone(2)(viewer)) ++viewer;
  const auto is_clear = [&] { return site.open_at(viewer).empty(); };
  ASSERT_TRUE(site.within(30s, std::not_fn(is_clear)));
  EXPECT_FALSE(site.within(2min, is_clear));
  site.world.links().heal_all();
  EXPECT_TRUE(site.within(15s, is_clear));
}

TEST(IncidentList, LinkDownEndsAlthoughItsSuccessorsAlternate) {
  RackedSite site(2);
  const auto find = [&](Kind kind, const std::string& subject) {
    Incident finding = make_incident(kind, subject, "");
    finding.members = {"a"};
    site.list_at(0).set(Source::host, {finding});
    site.run_for(4s);
  };
  find(Kind::link_down, "east-west");
  ASSERT_EQ(site.open_at(0), Titles{"link-down east-west"});
  for (int round = 0; round < 5; ++round) {
    find(Kind::link_lossy, "east-west");
    find(Kind::paths, "cluster");
  }
  EXPECT_EQ(site.open_at(0), Titles{"paths cluster"});
}

TEST(IncidentList, LinkDownEndsAlthoughLossyHostsAlternate) {
  RackedSite site(2);
  const auto find = [&](Kind kind, const std::string& subject) {
    Incident finding = make_incident(kind, subject, "");
    finding.members = {"a", "b"};
    site.list_at(0).set(Source::host, {finding});
    site.run_for(4s);
  };
  find(Kind::link_down, "east-west");
  ASSERT_EQ(site.open_at(0), Titles{"link-down east-west"});
  for (const char* host : {"a", "b", "a"}) find(Kind::host_lossy, host);
  EXPECT_EQ(site.open_at(0), Titles{});
}

TEST(IncidentList, HostDownEndsAlthoughRacksAlternate) {
  RackedSite site(2);
  site.list_at(0).set(Source::host, {make_incident(Kind::host_down, "a", "")});
  site.run_for(4s);
  ASSERT_EQ(site.open_at(0), Titles{"host-down a"});
  for (int step = 0; step < 10; ++step) {
    site.list_at(0).set(Source::host, {make_incident(Kind::rack_down, step % 2 ? "r1" : "r2", "")});
    site.run_for(500ms);
  }
  EXPECT_EQ(site.open_at(0), Titles{});
}

TEST(IncidentList, AlternatingExplanationsAreOneIncidentThatBlamesNoHost) {
  RackedSite site(2);
  for (int step = 0; step < 20; ++step) {
    Incident finding = step % 2 == 0 ? make_incident(Kind::host_lossy, "a", "")
                                     : make_incident(Kind::paths, "cluster", "");
    finding.members = {"a"};
    site.list_at(0).set(Source::host, {finding});
    site.run_for(4s);
    EXPECT_EQ(site.open_at(0), step < 3 ? Titles{} : Titles{"paths cluster"}) << step;
  }
}

}  // namespace
}  // namespace starling::incidents
