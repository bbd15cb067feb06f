// tests/sim/lab/cli/program_test.py tests the forwarding itself, which replaces the process.
#include "agent/cli/lab_program.h"

#include <gtest/gtest.h>

#include "agent/cli/completion_text.h"
#include "agent/cli/man_page.h"

namespace starling::agent::cli {
namespace {

TEST(LabProgram, DescribedHelpYieldsTheSameManualPageAndCompletion) {
  const std::vector<Command> original{members_command()};
  const auto description = describe_commands(original);
  std::vector<Command> copy = original;
  copy[0].help = described_help(description, "members").value();
  EXPECT_EQ(copy[0].help.text, original[0].help.text);
  EXPECT_EQ(man_page(copy[0]), man_page(original[0]));
  EXPECT_EQ(zsh_completion(copy), zsh_completion(original));
}

TEST(LabProgram, MalformedDescriptionYieldsNoHelp) {
  for (const char* text : {"", "[]", "{}", R"({"lab": {"usage": 1}})"}) {
    EXPECT_FALSE(described_help(nlohmann::ordered_json::parse(text, nullptr, false), "lab"))
        << text;
  }
}

}  // namespace
}  // namespace starling::agent::cli
