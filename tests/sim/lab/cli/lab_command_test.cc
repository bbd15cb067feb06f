#include "sim/lab/cli/lab_command.h"
#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

Outcome lab_outcome(const std::vector<std::string>& arguments) {
  return run_command(lab_command(), arguments);
}

TEST(LabCommand, PrintsOneRowPerRule) {
  const Outcome outcome = lab_outcome({"-members=100", "-gossip=auto,count", "-runs=3"});
  EXPECT_EQ(outcome.status, 0) << outcome.out;
  EXPECT_NE(outcome.out.find("\nauto"), std::string::npos) << outcome.out;
  EXPECT_NE(outcome.out.find("\ncount"), std::string::npos) << outcome.out;
}

TEST(LabCommand, RejectsInvalidFlagsAndArguments) {
  EXPECT_EQ(lab_outcome({"-churn=1k"}).err,
            "Error: -churn: more than half of 1000 members would be down at the same time\n");
  EXPECT_EQ(lab_outcome({"-gossip=x"}).status, 1);
  const Outcome extra = lab_outcome({"now"});
  EXPECT_EQ(extra.status, 1);
  EXPECT_TRUE(extra.err.starts_with("lab takes no arguments\n"));
}

TEST(LabCommand, JsonFormatPrintsOnlyJson) {
  const Outcome outcome = lab_outcome({"-members=50", "-gossip=auto", "-runs=2", "-format=json"});
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(nlohmann::json::parse(outcome.out)["results"][0]["members"], 50);
  const Outcome unwritable = lab_outcome({"-format=json", "-csv=/nowhere/at/all"});
  EXPECT_EQ(unwritable.status, 1);
  EXPECT_EQ(nlohmann::json::parse(unwritable.err)["error"],
            "Error: open /nowhere/at/all: no such file or directory");
}

}  // namespace
}  // namespace starling::agent::cli
