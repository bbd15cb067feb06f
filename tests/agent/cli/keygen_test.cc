#include "node/member/base/go_text.h"
#include "node/order/token.h"
#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(KeygenCommand, PrintsRandom32ByteKeyInBase64) {
  const Outcome first = run_command(keygen_command(), {});
  EXPECT_EQ(first.status, 0);
  EXPECT_EQ(first.out.size(), 45U);
  EXPECT_TRUE(first.out.ends_with("=\n"));
  EXPECT_NE(first.out, run_command(keygen_command(), {}).out);
}

TEST(KeygenCommand, PrintsJson) {
  const Outcome outcome = run_command(keygen_command(), {"-format=json"});
  EXPECT_EQ(nlohmann::json::parse(outcome.out)["key"].get<std::string>().size(), 44u);
  EXPECT_EQ(run_command(keygen_command(), {"-format=xml"}).status, 1);
}

// The public key must verify a signature made with the private key.
TEST(KeygenCommand, SignGeneratesMatchingKeyPair) {
  EXPECT_TRUE(run_command(keygen_command(), {"-sign"}).out.starts_with("private_key: "));
  const Outcome outcome = run_command(keygen_command(), {"-sign", "-format=json"});
  const auto pair = nlohmann::json::parse(outcome.out);
  const auto half = [&](const char* name) {
    return base64_decode(pair[name].get<std::string>()).value_or("");
  };
  const std::string secret = half("private_key");
  const std::string open = half("public_key");
  order::TokenKeys signs, checks;
  ASSERT_TRUE(signs.sign_with(as_bytes(secret)));
  const Ed25519Key key = Ed25519Key::from_public(as_bytes(open)).value();
  const order::SequencerTrust trust{.hmac = false, .keys = {&key}};
  BatchStamp stamp{.leader = "n1", .topics = "all"};
  const auto purpose = order::TokenKeys::Purpose::broadcast;
  const order::Token token = signs.make(purpose, stamp, as_bytes("charge"));
  stamp.key = token.key;
  stamp.token = token.view();
  EXPECT_TRUE(checks.check(purpose, stamp, as_bytes("charge"), trust));
  EXPECT_FALSE(checks.check(purpose, stamp, as_bytes("refund"), trust));
}

}  // namespace
}  // namespace starling::agent::cli
