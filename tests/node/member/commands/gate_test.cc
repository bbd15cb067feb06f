#include "node/member/commands/gate.h"

#include <gtest/gtest.h>

#include "tests/node/member/fixture.h"
#include "tests/node/member/policy/signing.h"

namespace starling::member {
namespace {

TEST(PolicyGate, VerifiesAndCountsOnlyWithAPolicy) {
  MemberFixture host("a");
  Context& context = host.member().context();
  Gate& gate = context.gate;
  const std::string bytes = CommandSigner{test_signing_key(), "", context.host.wall_us(), 1}.sign(
      {CommandKind::event, "e", "", "v"});
  const CommandParts command{CommandKind::event, "e", "", bytes};
  EXPECT_EQ(gate.admit(command).value(), bytes);
  gate.set_policy(test_policy("allow ci event e\nallow unsigned event open"));
  EXPECT_EQ(gate.check(command), "");
  EXPECT_EQ(gate.admit(command).value(), "v");
  EXPECT_EQ(gate.signer(), "ci");
  EXPECT_EQ(gate.check(command), "Command denied by policy: kind=event name=\"e\" reason=replayed");
  EXPECT_TRUE(gate.admit({CommandKind::event, "open"}));
  EXPECT_EQ(gate.signer(), "");
  EXPECT_EQ(gate.denied(), 1u);
}

}  // namespace
}  // namespace starling::member
