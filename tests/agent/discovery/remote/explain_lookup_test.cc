#include "agent/discovery/remote/explain_lookup.h"

#include "tests/agent/cells_fixture.h"

namespace starling::agent {
namespace {

TEST_F(LookupTest, MemberIsExplainedInItsOwnCell) {
  std::array<std::optional<ExplainLookup>, 40> lookups;
  for (std::size_t agent = 0; agent < 40; ++agent) {
    lookups[agent].emplace(
        cluster.fleet_node(agent),
        [this, agent](const std::string& name, const Backend::ExplainDone& done) {
          if (!cluster.host(agent).mirror.find(name)) return done({}, "unknown");
          done({.history = {{0, layout.cell_name(layout.cell_of(agent))}}}, "");
        });
  }
  const auto explain_at = [&](std::size_t agent, const std::string& name) {
    std::string result;
    lookups[agent]->explain(name, [&](const ExplainResponse& response, const std::string& error) {
      result = error.empty() ? response.history.at(0).message : error;
    });
    EXPECT_TRUE(within(10s, [&] { return !result.empty(); }));
    return result;
  };
  for (const std::size_t agent : {0u, 1u, 5u, 35u}) {
    EXPECT_EQ(explain_at(agent, layout.name_of(33)), "cell-3");
    EXPECT_EQ(explain_at(agent, layout.name_of(4)), "cell-0");
    EXPECT_EQ(explain_at(agent, "other"), "unknown");
  }
  // Like library members, all but one member of that cell now refuse the call.
  const std::size_t only_agent = in_last_cell(sim::FleetRole::ordinary).back();
  ASSERT_NE(only_agent, 33u);
  for (std::size_t agent = 30; agent < 40; ++agent) {
    if (agent != only_agent) lookups[agent].reset();
  }
  for (const std::size_t agent : {0u, 1u, 5u})
    EXPECT_EQ(explain_at(agent, layout.name_of(33)), "cell-3");
  cut([](std::size_t one, std::size_t other) { return one >= 30 && other < 30; });
  run_for(5s);
  EXPECT_TRUE(explain_at(5, layout.name_of(33)).contains("failed, and no bridge of its cell"));
  EXPECT_TRUE(explain_at(only_agent, layout.name_of(4)).contains("no directory is available"));
}

}  // namespace
}  // namespace starling::agent
