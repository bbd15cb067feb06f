// Failure detection without any option.
#include "tests/node/incidents/site.h"

namespace starling::incidents {
namespace {

// Returns the time until all survivors know of the end of the last machine.
Duration time_to_detect(RackedSite& site, bool power) {
  const Instant start = site.world.now();
  site.stop(site.only(site.members - 1), power);
  site.within(1min, [&] {
    return std::ranges::all_of(site.world.running_nodes(), [&](sim::NodeId node) {
      return site.world.host(node)->mirror.living() < site.members;
    });
  });
  return site.world.now() - start;
}

TEST(DefaultDetection, CrashIsKnownInMillisecondsWithoutATag) {
  for (const std::size_t members : {2, 3, 18}) {
    RackedSite site(members, 1, "");
    EXPECT_FALSE(site.host(0)->mirror.find("n001")->tags.contains(detect_tag));
    EXPECT_LE(time_to_detect(site, false), 50ms) << members;
  }
  RackedSite without(3, 1, "off");
  EXPECT_GT(time_to_detect(without, false), 3s);
}

TEST(DefaultDetection, SilenceIsKnownNoLaterThanWithSwimAlone) {
  for (const std::size_t members : {5, 18}) {
    std::map<std::string, Duration> total;
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
      for (const char* detect : {"", "off"}) {
        RackedSite site(members, seed, detect);
        total[detect] += time_to_detect(site, true);
      }
    }
    EXPECT_LE(total[""] / 1ms, total["off"] / 1ms) << members;
  }
}

TEST(DefaultDetection, PauseOfThreeSecondsFailsNoMember) {
  for (const std::size_t members : {2, 3, 18}) {
    RackedSite site(members, 1, "");
    for (std::size_t machine = 0; machine < members; ++machine) {
      site.world.pause(sim::node_id(machine));
      site.run_for(3s);
      site.world.resume(sim::node_id(machine));
      site.run_for(4300ms);
    }
    for (std::size_t machine = 0; machine < members; ++machine)
      EXPECT_TRUE(site.list_at(machine).report().failures.empty());
    EXPECT_EQ(site.anywhere(true), Titles{});
  }
}

}  // namespace
}  // namespace starling::incidents
