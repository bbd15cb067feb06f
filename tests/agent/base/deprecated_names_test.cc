#include "agent/base/deprecated_names.h"

#include <algorithm>
#include <sstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "agent/base/flags.h"
#include "agent/cli/command.h"
#include "agent/config/config.h"
#include "agent/config/file.h"
#include "tests/agent/cli/replay.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent::cli {
namespace {

using StringList = std::vector<std::string>;

std::string expected_deprecation(const std::string& subject, const std::string& replacement) {
  return subject + " is deprecated and will be removed in the next release; use " + replacement;
}

TEST(DeprecatedNames, OldFlagActsAsNewFlagAndWarnsOnce) {
  std::string shards;
  bool pin = false;
  FlagSet flags;
  flags.text({"shards", "N", "Shards."}, shards);
  flags.boolean({"pin-shards", "", "Pin."}, pin);
  const auto rest = flags.parse(StringList{"-lanes", "2", "--lanes=4", "-pin-lanes", "x"});
  ASSERT_TRUE(rest) << rest.error().text;
  EXPECT_EQ(*rest, StringList{"x"});
  EXPECT_EQ(shards, "4");
  EXPECT_TRUE(pin);
  EXPECT_TRUE(flags.given("shards"));
  EXPECT_EQ(flags.warnings(), (StringList{expected_deprecation("Flag -lanes", "-shards"),
                                          expected_deprecation("Flag -pin-lanes", "-pin-shards")}));
  EXPECT_FALSE(flags.usage().contains("lanes"));
  EXPECT_EQ(flags.descriptions().size(), 2U);

  ASSERT_TRUE(flags.parse(StringList{"-shards=1"}));
  EXPECT_TRUE(flags.warnings().empty());
}

TEST(DeprecatedNames, OldFlagIsUnknownIfNewFlagIsNotDefined) {
  FlagSet flags;
  const auto rest = flags.parse(StringList{"-lanes=2"});
  ASSERT_FALSE(rest);
  EXPECT_EQ(rest.error().text, "flag provided but not defined: -lanes");
  EXPECT_TRUE(flags.warnings().empty());
}

TEST(DeprecatedNames, DefinedFlagIsNotRedirected) {
  std::string port, transport;
  FlagSet flags;
  flags.text({"port", "N", "Port."}, port);
  flags.text({"transport", "name", "Transport."}, transport);
  ASSERT_TRUE(flags.parse(StringList{"-port=7946"}));
  EXPECT_EQ(port, "7946");
  EXPECT_EQ(transport, "");
  EXPECT_TRUE(flags.warnings().empty());
}

TEST(DeprecatedNames, ParseFlagsPrintsWarningOnStderr) {
  std::ostringstream out, err;
  Console console{.out = out, .err = err};
  bool optimistic = false;
  FlagSet flags;
  flags.boolean({"optimistic", "", "Optimistic."}, optimistic);
  const StringList arguments{"-early"};
  EXPECT_TRUE(parse_flags(flags, arguments, "the help", console));
  EXPECT_TRUE(optimistic);
  EXPECT_EQ(err.str(), expected_deprecation("Flag -early", "-optimistic") + "\n");
  EXPECT_EQ(out.str(), "");
}

TEST(DeprecatedNames, AgentAcceptsOldFlags) {
  const auto loaded = load_config(StringList{"-lanes", "2", "-pin-lanes"});
  ASSERT_TRUE(loaded) << loaded.error().text;
  EXPECT_EQ(loaded->config.shards, "2");
  EXPECT_TRUE(loaded->config.pin_shards);
  EXPECT_EQ(loaded->flag_warnings.size(), 2U);
  EXPECT_TRUE(loaded->warnings.empty());
}

// The invalid profile keeps the agent from starting.
TEST(DeprecatedNames, AgentPrintsFlagWarningOnStderr) {
  const auto outcome = run_command(agent_command(), {"-lanes=2", "-profile=x"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.err, expected_deprecation("Flag -lanes", "-shards") + "\n");
  EXPECT_EQ(outcome.out, "==> Unknown profile: x\n");
}

TEST(DeprecatedNames, OldKeyActsAsNewKeyAndWarnsAtStartAndReload) {
  const test::TemporaryDirectory directory;
  const std::string file =
      directory.write("a.json", R"({"lanes": "2", "Pin_Lanes": true, "disable_reunion": true})");
  const StringList expected{
      expected_deprecation(file + ": Key lanes", "shards"),
      expected_deprecation(file + ": Key pin_lanes", "pin_shards"),
      expected_deprecation(file + ": Key disable_reunion", "disable_auto_rejoin")};
  for (const LoadFor purpose : {LoadFor::start, LoadFor::reload}) {
    const auto loaded = load_config(StringList{"-config-file", file}, purpose);
    ASSERT_TRUE(loaded) << loaded.error().text;
    EXPECT_EQ(loaded->config.shards, "2");
    EXPECT_TRUE(loaded->config.pin_shards);
    EXPECT_TRUE(loaded->config.disable_auto_rejoin);
    EXPECT_EQ(loaded->warnings, expected);
  }
}

TEST(DeprecatedNames, ConfigCheckWarnsAndSucceeds) {
  const test::TemporaryDirectory directory;
  const std::string file = directory.write("a.json", R"({"lanes": "2"})");
  const auto outcome = run_command(config_command(), {"check", file});
  EXPECT_EQ(outcome.status, 0);
  EXPECT_TRUE(outcome.out.starts_with(expected_deprecation(file + ": Key lanes", "shards") + "\n"))
      << outcome.out;
}

TEST(DeprecatedNames, OldAndNewKeyInOneFileIsAnError) {
  const auto config = decode_config("{\"shards\": \"2\",\n\"lanes\": \"2\"}", "f");
  ASSERT_FALSE(config);
  EXPECT_TRUE(config.error().ends_with(
      "\nf:2: 'lanes' is a deprecated name for 'shards', which is also set; remove 'lanes'"))
      << config.error();
}

TEST(DeprecatedNames, NewKeyInLaterFileOverridesOldKey) {
  const test::TemporaryDirectory directory;
  directory.write("a.json", R"({"lanes": "2"})");
  directory.write("b.json", R"({"shards": "3"})");
  const auto loaded = load_config(StringList{"-config-dir", directory.path("")});
  ASSERT_TRUE(loaded) << loaded.error().text;
  EXPECT_EQ(loaded->config.shards, "3");
  EXPECT_EQ(loaded->warnings.size(), 1U);
}

TEST(DeprecatedNames, TypeErrorNamesOldKeyAndItsLine) {
  const auto config = decode_config("{\n\"pin_lanes\": 1}", "f");
  ASSERT_FALSE(config);
  EXPECT_TRUE(config.error().ends_with("\nf:2: pin_lanes must be true or false, not a number"))
      << config.error();
}

TEST(DeprecatedNames, OldDetectModeWarnsInFlagsAndFiles) {
  const StringList expected{expected_deprecation("Detection mode trial", "dry-run")};
  for (const char* const flag :
       {"-detect=1s,trial", "-detect-others=1s,trial", "-tag=detect=1s,trial"}) {
    const auto loaded = load_config(StringList{flag});
    ASSERT_TRUE(loaded) << loaded.error().text;
    EXPECT_EQ(loaded->flag_warnings, expected) << flag;
  }
  const auto config = decode_config(R"({"detect": "1s,trial"})", "f");
  ASSERT_TRUE(config) << config.error();
  EXPECT_EQ(config->warnings,
            StringList{expected_deprecation("f: Detection mode trial", "dry-run")});
}

TEST(DeprecatedNames, OldHandlerFilterWarnsInFlagsAndFiles) {
  const StringList expected{expected_deprecation("Handler filter early", "optimistic")};
  for (const char* const handler : {"early:web=true", "user,early=true"}) {
    const auto loaded = load_config(StringList{"-event-handler", handler});
    ASSERT_TRUE(loaded) << loaded.error().text;
    EXPECT_EQ(loaded->flag_warnings, expected) << handler;
  }
  const auto config = decode_config(R"({"event_handlers": ["early:web=true"]})", "f");
  ASSERT_TRUE(config) << config.error();
  EXPECT_EQ(config->warnings,
            StringList{expected_deprecation("f: Handler filter early", "optimistic")});
}

TEST(DeprecatedNames, NewNamesAndSimilarWordsDoNotWarn) {
  const auto loaded = load_config(
      StringList{"-shards=2", "-detect=1s,dry-run", "-tag=plan=free,trial", "-event-handler=early",
                 "-event-handler=optimistic:web=true", "-event-handler=user:early=echo early:web"});
  ASSERT_TRUE(loaded) << loaded.error().text;
  EXPECT_TRUE(loaded->flag_warnings.empty());
  EXPECT_TRUE(loaded->warnings.empty());
}

}  // namespace
}  // namespace starling::agent::cli
