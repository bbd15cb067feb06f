#include "agent/base/flags.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

struct Example {
  std::string name;
  std::vector<std::string> list;
  bool on = false;
  std::optional<int> count;
  FlagSet flags;
  Example() {
    flags.text({"name", "x", "A name."}, name);
    flags.list({"list", "", "Several.\nSecond line."}, list);
    flags.boolean({"on", "", "Switch."}, on);
    flags.integer({"count", "", "Number."}, count);
  }
  std::expected<std::vector<std::string>, FlagError> parse(std::vector<std::string> arguments) {
    return flags.parse(arguments);
  }
};

TEST(Flags, ParsesAllForms) {
  Example e;
  const auto rest = e.parse(
      {"-name", "a b", "--list=1", "-list", "-2", "-on", "-count=-0x10", "p", "-name=late"});
  ASSERT_TRUE(rest) << rest.error().text;
  EXPECT_EQ(e.name, "a b");
  EXPECT_EQ(e.list, (std::vector<std::string>{"1", "-2"}));
  EXPECT_TRUE(e.on);
  EXPECT_EQ(e.count, -16);
  EXPECT_EQ(*rest, (std::vector<std::string>{"p", "-name=late"}));
  EXPECT_TRUE(e.flags.given("name"));
}

TEST(Flags, BooleansTakeValuesOnlyWithEquals) {
  Example e;
  EXPECT_EQ(*e.parse({"-on=false", "true"}), std::vector<std::string>{"true"});
  EXPECT_FALSE(e.on);
  EXPECT_EQ(*e.parse({"-on", "false"}), std::vector<std::string>{"false"});
  EXPECT_TRUE(e.on);
}

TEST(Flags, EndsAtDashDashAndSingleDash) {
  Example e;
  EXPECT_EQ(*e.parse({"--", "-on"}), std::vector<std::string>{"-on"});
  EXPECT_EQ(*e.parse({"-", "-on"}), (std::vector<std::string>{"-", "-on"}));
  EXPECT_FALSE(e.on);
  EXPECT_FALSE(e.flags.given("on"));
}

TEST(Flags, InvalidIntegerKeepsPreviousValue) {
  int count = 7;
  FlagSet flags;
  flags.integer({"count", "", "Number."}, count);
  EXPECT_FALSE(flags.parse(std::vector<std::string>{"-count=x"}));
  EXPECT_EQ(count, 7);
  EXPECT_TRUE(flags.parse(std::vector<std::string>{"-count=0x10"}));
  EXPECT_EQ(count, 16);
}

TEST(Flags, ParsesDuration) {
  Duration pause = std::chrono::seconds(5);
  FlagSet flags;
  flags.duration({"pause", "5s", "How long."}, pause);
  EXPECT_EQ(flags.parse(std::vector<std::string>{"-pause=7"}).error().text,
            "invalid value \"7\" for flag -pause: parse error");
  EXPECT_EQ(pause, std::chrono::seconds(5));
  EXPECT_TRUE(flags.parse(std::vector<std::string>{"-pause=1m"}));
  EXPECT_EQ(pause, std::chrono::minutes(1));
}

TEST(Flags, AcceptsEmptyValue) {
  Example e;
  e.name = "before";
  ASSERT_TRUE(e.parse({"-name="}));
  EXPECT_EQ(e.name, "");
}

TEST(Flags, ErrorsMatchGo) {
  Example e;
  EXPECT_EQ(e.parse({"-x"}).error().text, "flag provided but not defined: -x");
  EXPECT_EQ(e.parse({"--x=1"}).error().text, "flag provided but not defined: -x");
  EXPECT_EQ(e.parse({"---x"}).error().text, "bad flag syntax: ---x");
  EXPECT_EQ(e.parse({"-=x"}).error().text, "bad flag syntax: -=x");
  EXPECT_EQ(e.parse({"-name"}).error().text, "flag needs an argument: -name");
  EXPECT_EQ(e.parse({"-on=maybe"}).error().text,
            "invalid boolean value \"maybe\" for -on: parse error");
  EXPECT_EQ(e.parse({"-count", "x"}).error().text,
            "invalid value \"x\" for flag -count: parse error");
  EXPECT_EQ(e.parse({"-count", "99999999999999999999"}).error().text,
            "invalid value \"99999999999999999999\" for flag -count: value out of range");
  EXPECT_TRUE(e.parse({"-h"}).error().help_requested);
}

TEST(Flags, UsageListsFlagsInOrder) {
  EXPECT_EQ(Example().flags.usage(),
            "  -name=x                   A name.\n"
            "  -list                     Several.\n"
            "                            Second line.\n"
            "  -on                       Switch.\n"
            "  -count                    Number.\n");
}

TEST(FlagSyntax, ExactSyntaxTakesFlagsAnywhereWithUnits) {
  FlagSet flags;
  int size = 0;
  flags.integer({"size", "", ""}, size);
  using Words = std::vector<std::string>;
  const auto parse = [&](const Words& words) { return flags.parse(words, FlagSet::Syntax::exact); };
  EXPECT_EQ(parse({"a", "-size", "64MiB", "-1", "--", "-size"}).value(),
            (Words{"a", "-1", "-size"}));
  EXPECT_EQ(size, 64 << 20);
  EXPECT_FALSE(parse({"-size=4GiB"}));
  EXPECT_FALSE(parse({"-size=1k", "-size=2k"}));
}

}  // namespace
}  // namespace starling::agent
