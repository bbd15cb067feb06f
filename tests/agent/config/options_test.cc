#include "agent/config/options.h"

#include <set>

#include <gtest/gtest.h>

#include "agent/config/option_types.h"

namespace starling::agent {
namespace {

// Converts to any type. Used to count the members of an aggregate.
struct Anything {
  template <class T>
  operator T() const {
    return {};
  }
};
template <class T, class... Members>
consteval std::size_t members_of() {
  if constexpr (requires { T{Members{}..., Anything{}}; }) {
    return members_of<T, Members..., Anything>();
  } else {
    return sizeof...(Members);
  }
}
static_assert(members_of<node::Options>() == node::option_table.size(), "each member needs a row");
// The base class counts as one member.
static_assert(members_of<Config>() - 1 + node::option_table.size() == all_options.size(),
              "each member of Config needs a row");

TEST(Options, MembersKeysAndFlagsAreUnique) {
  std::set<std::string_view> keys, flags;
  std::set<const void*> members;
  const Config config;
  for (const Option& option : all_options) {
    const std::string name = shown(option, config) + " " + std::string(option.key);
    EXPECT_TRUE(option.key.empty() || keys.insert(option.key).second) << name;
    EXPECT_TRUE(option.flag.name.empty() || flags.insert(option.flag.name).second) << name;
    EXPECT_FALSE(option.key.empty() && option.flag.name.empty()) << name;
    EXPECT_FALSE(option.flag.help.empty()) << name;
    std::visit([&](auto member) { EXPECT_TRUE(members.insert(&(config.*member)).second) << name; },
               option.member);
  }
}

TEST(Options, DefaultsAreWithinBounds) {
  for (const Option& option : all_options) {
    EXPECT_EQ(out_of_bounds(option, Config()), std::nullopt) << option.key;
  }
}

}  // namespace
}  // namespace starling::agent
