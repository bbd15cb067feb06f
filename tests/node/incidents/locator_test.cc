#include "node/incidents/locator.h"

#include "tests/node/incidents/site.h"

namespace starling::incidents {
namespace {

// These variables turn the tests into measurements at other sizes.
std::size_t setting_or(const char* name, std::size_t fallback) {
  return std::getenv(name) != nullptr ? std::stoul(std::getenv(name)) : fallback;
}

// Returns the incident that the fault must cause. The seed selects the direction of a loss.
std::string inject(RackedSite& site, const std::string& kind, std::uint64_t seed) {
  const bool link = kind.starts_with("link"), host = kind.starts_with("host"),
             rack = kind.starts_with("rack");
  const Machines subject = host   ? site.only(seed % site.members)
                           : rack ? site.rack(0)
                                  : site.zone(0);
  const Machines others = link ? site.zone(1) : Machines(std::not_fn(subject));
  if (kind.ends_with("lossy")) {
    seed % 2 == 0 ? site.lose(0.3, subject, others) : site.lose(0.3, others, subject);
  } else {
    link ? site.separate(subject, others) : site.stop(subject, true);
  }
  return kind + " " +
         (host   ? sim::name_of(sim::node_id(seed % site.members))
          : rack ? "z0/r0"
          : link ? "z0 and z1"
                 : "z0");
}

struct OneFault : testing::TestWithParam<std::string> {};

// A run is exact if a random member lists the incident in time, and never any other.
TEST_P(OneFault, CausesExactlyOneIncident) {
  const std::size_t seeds = setting_or("STARLING_INCIDENT_SEEDS", 2);
  const Duration limit = GetParam().ends_with("down") ? 3s : 30s;
  std::size_t exact = 0, blaming = 0;
  Duration longest{};
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    RackedSite site(setting_or("STARLING_INCIDENT_MEMBERS", 18), seed);
    const std::string expected = inject(site, GetParam(), seed);
    auto running = site.world.running_nodes();
    site.random.shuffle(std::span(running));
    const Report& report = site.list_at(index_of(running.front())).report();
    const Instant start = site.world.now();
    const bool in_time = site.within(limit, [&] { return !report.open.empty(); });
    longest = std::max(longest, site.world.now() - start);
    site.run_for(20s);
    const bool is_exact =
        in_time && titles_of(report.open) == Titles{expected} && report.ended.empty();
    exact += is_exact;
    const Titles all = site.anywhere(true);
    blaming += std::ranges::any_of(all, [&](const std::string& title) {
      return title != expected && title.starts_with("host");
    });
    if (!is_exact || all.size() > 1)
      std::cout << "seed " << seed << (in_time ? ": " : ", late: ") << testing::PrintToString(all)
                << "\n";
  }
  std::cout << GetParam() << ": exact " << exact << " of " << seeds << ", within " << longest / 1ms
            << " ms\n";
  EXPECT_GE(100 * exact, 95 * seeds);
  if (GetParam() != "rack-down" && GetParam() != "zone-down") {  // their hosts are not healthy
    EXPECT_LE(100 * blaming, seeds);
  }
}
INSTANTIATE_TEST_SUITE_P(Locator, OneFault,
                         testing::Values("host-down", "rack-down", "zone-down", "link-down",
                                         "host-lossy", "rack-lossy", "zone-lossy", "link-lossy"));

TEST(Locator, OneOfEightPathsToARackNamesTheRack) {
  const std::size_t seeds = setting_or("STARLING_INCIDENT_SEEDS", 1);
  std::size_t named = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    RackedSite site(setting_or("STARLING_INCIDENT_MEMBERS", 240), seed);
    site.drop_if([seed, rack = site.rack(0)](std::size_t from, std::size_t to) {
      return !rack(from) && rack(to) && sim::Random(seed << 32 | from << 16 | to).chance(0.125);
    });
    site.within(30s, [&] { return !site.list_at(0).report().open.empty(); });
    named += site.open_at(0) == Titles{"rack-lossy z0/r0"};
  }
  std::cout << "named " << named << " of " << seeds << "\n";
  EXPECT_GE(100 * named, 90 * seeds);
}

TEST(Locator, RollingRestartCausesNoIncident) {
  RackedSite site(setting_or("STARLING_INCIDENT_MEMBERS", 8));
  for (std::size_t machine = 0; machine < site.members; ++machine) {
    EXPECT_EQ(site.exit(machine).text, "");
    site.boot(machine);
    site.run_for(setting_or("STARLING_INCIDENT_SECONDS", 3) * 1s);
    ASSERT_EQ(site.anywhere(true), Titles{});
  }
}

TEST(Locator, IsolationPrecedesEveryFailureAndEndsWithTheOutage) {
  for (const auto& [members, detect] :
       {std::pair(2u, "1s"), {6, "1s"}, {6, ""}, {6, "off"}, {18, "1s"}}) {
    for (const Duration outage : {3s, 100s}) {
      SCOPED_TRACE(
          member::format_text("{} members, detect={}, {} s", members, detect, outage / 1s));
      RackedSite site(members, 1, detect);
      const auto handle =
          site.host(1)->node.member().mirror().changes().add([&](const auto& change) {
            if (change.event.change != MemberEventKind::failed) return;
            EXPECT_EQ(site.open_at(1), Titles{"isolated n001"});
          });
      site.separate(site.only(1), std::not_fn(site.only(1)));
      site.run_for(2s);
      EXPECT_EQ(site.open_at(1).contains("isolated n001"), site.detect == "1s");
      site.run_for(outage - 2s);
      EXPECT_EQ(titles_of(site.list_at(1).report().ended), Titles{});
      site.world.links().heal_all();
      site.run_for(1min);
      EXPECT_EQ(site.anywhere(), Titles{});
    }
  }
}

TEST(Locator, OnlyTheMinorityOfAPartitionIsIsolated) {
  RackedSite site(18);
  site.separate(site.zone(0), std::not_fn(site.zone(0)));
  site.run_for(3min);
  for (std::size_t machine = 0; machine < site.members; ++machine) {
    EXPECT_EQ(site.open_at(machine),
              Titles{site.zone(0)(machine) ? "isolated " + sim::name_of(sim::node_id(machine))
                                           : "zone-down z0"});
    EXPECT_EQ(titles_of(site.list_at(machine).report().ended), Titles{});
  }
}

TEST(Locator, ExitOfAMajorityIsNoIsolation) {
  RackedSite site(18);
  site.stop(std::not_fn(site.zone(0)), false);
  site.run_for(5s);
  EXPECT_EQ(site.anywhere(), (Titles{"zone-down z1", "zone-down z2"}));
}

TEST(Locator, LossOnAllPathsBlamesNoMemberAndEnds) {
  RackedSite site(18);
  site.drop_if([&](std::size_t, std::size_t) { return site.random.chance(0.2); });
  site.run_for(1min);
  site.world.links().heal_all();
  site.run_for(15s);
  EXPECT_EQ(site.anywhere(), Titles{});
  EXPECT_EQ(site.anywhere(true), Titles{"network-lossy cluster"});
}

TEST(Locator, ShortFailureIsInTheHistory) {
  RackedSite site(3);
  site.crash(2);
  site.run_for(200ms);
  site.boot(2);
  site.run_for(10s);
  ASSERT_EQ(site.list_at(0).report().failures.size(), 1u);
  EXPECT_EQ(site.list_at(0).report().failures[0].member, "n002");
}

TEST(Locator, MassFailureWithoutHeartbeatsIsolatesNoSurvivor) {
  RackedSite site(setting_or("STARLING_INCIDENT_MEMBERS", 60), 1, "off");
  site.stop(site.zone(0), true);
  site.run_for(1min);
  EXPECT_EQ(site.anywhere(), Titles{"zone-down z0"});
  for (const std::string& title : site.anywhere(true)) EXPECT_FALSE(title.starts_with("isolated"));
}

TEST(Locator, RackOrZoneIsOneIncidentWithSlowDetection) {
  for (const char* detect : {"", "off"}) {
    for (std::uint64_t seed = 1; seed <= setting_or("STARLING_INCIDENT_SEEDS", 2); ++seed) {
      RackedSite site(setting_or("STARLING_INCIDENT_MEMBERS", 18), seed, detect);
      const std::string expected = inject(site, seed % 2 == 0 ? "rack-down" : "zone-down", seed);
      site.run_for(1min);
      EXPECT_EQ(site.anywhere(true), Titles{expected}) << detect << seed;
    }
  }
}

}  // namespace
}  // namespace starling::incidents
