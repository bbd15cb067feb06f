#include "agent/cells.h"

#include <fstream>

#include "tests/agent/running_agent.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

TEST(Cells, SubscriptionToAServiceCoversItsValueTags) {
  Config config;
  config.subscribe = {"svc.web", "rack"};
  EXPECT_EQ(fleet_options(config, {}).subscriptions,
            (std::vector<std::string>{"svc.web", "rack", "role=web"}));
}

TEST(Cells, InvalidOptionsAreRejected) {
  for (const auto& [arguments, error] : std::map<std::vector<std::string>, std::string>{
           {{"-view=all"}, "require -cell"},
           {{"-cell=a b"}, "at most 63"},
           {{"-cell=auto"}, "requires a -zone"},
           {{"-cell=auto", "-zone=z", "-cell-serf"}, "requires a cell name"},
           {{"-cell=a", "-tag=cell=b"}, "rename your tag"},
           {{"-cell=a", "-subscribe==x"}, "key or key=value"}}) {
    const auto loaded = load_config(arguments);
    EXPECT_TRUE(!loaded && loaded.error().text.contains(error)) << error;
  }
}

TEST(Cells, ConnectionStaysUsableWhenNoDirectoryListsTheMembers) {
  RunningAgent agent("a", {"-cell", "east"});
  cli::RpcClient client = agent.connect().value();
  const auto listed = client.members([](const MemberInfo&) {});
  EXPECT_TRUE(!listed && listed.error().code == ErrorCode::not_ready);
  EXPECT_EQ(client.stats().value()["starling"]["directories"], "0");
}

TEST(Cells, SnapshotKeepsTheCellUnlessTheZoneHasChanged) {
  const test::TemporaryDirectory directory;
  const std::string path = std::string(directory.path()) + "/snapshot";
  for (const auto& [zone, cell] : Tags{{"east", "east-7"}, {"west", "west-1"}}) {
    std::ofstream(path) << node::cell_prefix << "east-7\n";
    RunningAgent agent("a", {"-cell", "auto", "-zone", zone, "-snapshot", path});
    EXPECT_EQ(agent.connect().value().stats().value()["tags"]["cell"], cell);
  }
}

}  // namespace
}  // namespace starling::agent
