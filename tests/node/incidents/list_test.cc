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

}  // namespace
}  // namespace starling::incidents
