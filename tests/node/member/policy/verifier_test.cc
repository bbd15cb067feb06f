#include "node/member/policy/verifier.h"

#include <gtest/gtest.h>

#include "node/member/base/go_text.h"

namespace starling::member {
namespace {

class VerifierTest : public testing::Test {
 protected:
  static Ed25519Key key(char name) {
    return *Ed25519Key::from_secret(as_bytes(std::string(32, name)));
  }
  static Policy policy() {
    return Policy::parse("domain prod\nkey a " + base64_encode(as_text(key('a').public_key())) +
                         "\nkey b " + base64_encode(as_text(key('b').public_key())) +
                         "\nallow a event d*\nallow b event deploy\nallow unsigned query uptime")
        .value();
  }
  static CommandParts deploy(std::string_view payload) {
    return {CommandKind::event, "deploy", "", payload};
  }
  static std::string sign(CommandValidity validity = {1000, 2000, 1}, char name = 'a') {
    return sign_command(key(name), "prod", deploy("v2"), validity);
  }
  std::optional<Denial> denial(const CommandParts& command) {
    const Verifier::Result result = verifier.admit(now_us, command);
    return result ? std::nullopt : std::optional(result.error());
  }
  std::uint64_t now_us = 1500;
  Verifier verifier{policy(), {.started_us = 500, .ids_max = 2}};
};

TEST_F(VerifierTest, ACommandIsAdmittedOnceAcrossReloads) {
  const std::string bytes = sign();
  const VerifiedCommand command = verifier.check(now_us, deploy(bytes)).value();
  EXPECT_EQ(command.signer->name, "a");
  EXPECT_EQ(command.payload, "v2");
  EXPECT_FALSE(denial(deploy(bytes)));
  verifier.set_policy({});
  EXPECT_EQ(denial(deploy(bytes)), Denial::unknown_key);
  verifier.set_policy(policy());
  EXPECT_EQ(denial(deploy(bytes)), Denial::replayed);
}

TEST_F(VerifierTest, AChangeToAnyPartIsDenied) {
  const std::string bytes = sign();
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    std::string changed = bytes;
    changed[i] ^= 1;
    EXPECT_FALSE(verifier.authorize(deploy(changed))) << i;
  }
  EXPECT_EQ(denial({CommandKind::query, "deploy", "", bytes}), Denial::invalid_signature);
  EXPECT_EQ(denial({CommandKind::event, "drop", "", bytes}), Denial::invalid_signature);
  EXPECT_EQ(denial({CommandKind::event, "deploy", "f", bytes}), Denial::invalid_signature);
  EXPECT_EQ(denial(deploy(sign_command(key('a'), "test", deploy(""), {1000, 2000, 1}))),
            Denial::invalid_signature);
}

TEST_F(VerifierTest, ACommandWithoutAGrantIsDenied) {
  EXPECT_FALSE(denial({CommandKind::query, "uptime"}));
  EXPECT_EQ(denial(deploy("v2")), Denial::signature_required);
  const std::string bytes =
      sign_command(key('b'), "prod", {CommandKind::event, "drop"}, {1000, 2000, 1});
  EXPECT_EQ(denial({CommandKind::event, "drop", "", bytes}), Denial::not_allowed);
}

TEST_F(VerifierTest, InvalidTimesAreDeniedButStillAuthorize) {
  EXPECT_EQ(denial(deploy(sign({3000, 2000}))), Denial::invalid_lifetime);
  EXPECT_EQ(denial(deploy(sign({1000, UINT64_MAX}))), Denial::invalid_lifetime);
  EXPECT_EQ(denial(deploy(sign({40'000'000, 50'000'000}))), Denial::issued_in_future);
  EXPECT_EQ(denial(deploy(sign({499, 2000}))), Denial::issued_before_start);
  EXPECT_EQ(denial(deploy(sign({1000, 1500}))), Denial::expired);
  EXPECT_TRUE(verifier.authorize(deploy(sign({1000, 1500}))));
}

TEST_F(VerifierTest, ACorrectedClockAdmitsOnlyTheCommandsSinceTheStart) {
  verifier = Verifier(policy(), {.started_us = 900'000'000});
  now_us = 100'000'000;
  verifier.correct_start(now_us, 1000);
  EXPECT_FALSE(denial(deploy(sign({now_us - 1, 2 * now_us, 1}))));
  EXPECT_EQ(denial(deploy(sign({now_us - 1001, 2 * now_us, 2}))), Denial::issued_before_start);
}

TEST_F(VerifierTest, ASmallCorrectionAlsoAdmitsNewCommandsButNoReplay) {
  now_us = 100'000'000;
  const std::uint64_t ahead_us = now_us + 10'000'000;
  verifier = Verifier(policy(), {.started_us = ahead_us + 1000});
  verifier.resume({.recent = {{ahead_us, 1}}, .events_from_us = ahead_us + 1});
  verifier.correct_start(now_us, 5'000'000);
  EXPECT_FALSE(denial(deploy(sign({now_us, 2 * now_us, 2}))));
  EXPECT_EQ(denial(deploy(sign({ahead_us, 2 * now_us, 1}))), Denial::issued_before_start);
}

TEST_F(VerifierTest, AFullIdSetBlocksOnlyItsSignerUntilExpiry) {
  EXPECT_FALSE(denial(deploy(sign({1000, 2000, 1}))));
  EXPECT_FALSE(denial(deploy(sign({1000, 2000, 2}))));
  EXPECT_EQ(denial(deploy(sign({1000, 3000, 3}))), Denial::too_many_ids);
  EXPECT_FALSE(denial(deploy(sign({1000, 2000, 1}, 'b'))));
  now_us = 2000;
  EXPECT_FALSE(denial(deploy(sign({1000, 3000, 3}))));
}

TEST_F(VerifierTest, ACorrectedClockDeniesNoNewCommand) {
  verifier = Verifier(policy(), {});
  for (const std::uint64_t at_us : {900'000'000, 990'000'000, 1000}) {
    now_us = at_us;
    EXPECT_FALSE(denial(deploy(sign({now_us, now_us + 1000, 1}))));
  }
}

TEST_F(VerifierTest, AClockSetBackAllowsNoReplay) {
  EXPECT_FALSE(denial(deploy(sign())));
  now_us = 2500;
  EXPECT_FALSE(denial(deploy(sign({1000, 3000, 2}))));
  EXPECT_FALSE(denial(deploy(sign({1000, 3000, 3}))));  // erases the first id
  EXPECT_EQ(denial(deploy(sign())), Denial::expired);
  now_us = 1500;
  EXPECT_EQ(denial(deploy(sign())), Denial::expired);
}

}  // namespace
}  // namespace starling::member
