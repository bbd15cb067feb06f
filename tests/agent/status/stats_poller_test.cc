#include "agent/status/stats_poller.h"

#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

TEST(StatsPoller, PollsEngineRepeatedly) {
  EngineFixture f("a");
  Config config;
  config.node_name = "a";
  Log log{LogLevel::err, [](std::string_view) {}};
  Metrics metrics;
  int readings = 0;
  metrics.add_sink(
      [&](std::string_view line) {
        readings += line.find("memberlist.health.score") != std::string_view::npos ? 1 : 0;
      },
      "host");
  Resolver resolver{f.loop};
  const StatsPoller stats_poller({.config = config,
                                  .loop = f.loop,
                                  .log = log,
                                  .metrics = metrics,
                                  .engine = *f.engine,
                                  .resolver = resolver,
                                  .snapshot = nullptr});
  EXPECT_TRUE(f.run_until([&] { return readings == 2; }));
}

}  // namespace
}  // namespace starling::agent
