#include <filesystem>

#include "agent/cli/lab_program.h"
#include "agent/cli/man_page.h"
#include "tests/agent/cli/replay.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent::cli {
namespace {

TEST(ManCommand, PrintsOverviewOrCommandPage) {
  EXPECT_EQ(run_command(man_command(), {}).out, man_overview(documented_commands()));
  EXPECT_EQ(run_command(man_command(), {"members"}).out, man_page(members_command()));
}

TEST(ManCommand, FailsOnUnknownCommandOrUnwritableDirectory) {
  const Outcome outcome = run_command(man_command(), {"nonsense"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_TRUE(outcome.err.starts_with("Unknown command \"nonsense\".\n"));
  EXPECT_EQ(run_command(man_command(), {"-dir=/proc/none"}).status, 1);
}

TEST(ManCommand, DirWritesAllPages) {
  const test::TemporaryDirectory directory;
  const std::filesystem::path pages = directory.path("man1");
  EXPECT_EQ(run_command(man_command(), {"-dir=" + pages.string()}).status, 0);
  EXPECT_TRUE(std::filesystem::exists(pages / "starling.1"));
  for (const Command& command : documented_commands()) {
    const std::string file = "starling-" + std::string(command.name) + ".1";
    EXPECT_TRUE(std::filesystem::exists(pages / file)) << file;
  }
}

}  // namespace
}  // namespace starling::agent::cli
