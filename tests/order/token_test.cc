#include "order/token.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/vectors.h"
#include "wire/direct_message.h"

namespace starling::order {
namespace {

AesKey gossip_key(char filled) {
  return *AesKey::from(as_bytes(std::string(32, filled)));
}
Keyring ring_of(std::initializer_list<char> keys) {
  Keyring ring;
  for (const char key : keys) EXPECT_TRUE(ring.add(gossip_key(key)));
  return ring;
}

const Stamp third{.order = Order::total,
                  .topic = "web",
                  .sender = "n1",
                  .hlc = Hlc{300},
                  .before = Hlc{200},
                  .submitted = Hlc{100}};

// Whether `checker` accepts a token from `maker`.
bool passes(TokenKeys& maker, TokenKeys& checker) {
  const Token token = maker.make(third, "go", as_bytes("now"));
  Stamp stamp = third;
  stamp.key = token.key;
  stamp.token = token.view();
  return checker.check(stamp, "go", as_bytes("now"));
}

// Calls `expect` with every event that differs in one field from the token's event.
template <class Expect>
void change_each_field(const Token& token, Expect&& expect) {
  Stamp right = third;
  right.key = token.key;
  right.token = token.view();
  const auto changed = [&](auto change) {
    Stamp stamp = right;
    change(stamp);
    expect(stamp, "go", "now");
  };
  changed([](Stamp& stamp) { stamp.topic = "we"; });
  changed([](Stamp& stamp) { stamp.sender = "n2"; });
  changed([](Stamp& stamp) { stamp.hlc = Hlc{301}; });
  changed([](Stamp& stamp) { stamp.before = Hlc{}; });
  changed([](Stamp& stamp) { stamp.submitted = Hlc{101}; });
  changed([](Stamp& stamp) { ++stamp.key; });
  changed([](Stamp& stamp) { stamp.token = stamp.token.first(stamp.token.size() - 1); });
  changed([](Stamp& stamp) { stamp.token = {}; });
  expect(right, "gone", "now");
  expect(right, "go", "no");
  expect(right, "gon", "ow");  // the same bytes, split differently
  for (std::size_t bit = 0; bit < 8 * token.view().size(); ++bit) {
    Token flipped = token;
    flipped.bytes[bit / 8] ^= std::byte{1} << (bit % 8);
    Stamp stamp = right;
    stamp.token = flipped.view();
    expect(stamp, "go", "now");
  }
}

TEST(Tokens, ProveEveryFieldOfAnEvent) {
  TokenKeys keys(ring_of({'a'}));
  EXPECT_TRUE(passes(keys, keys));
  const Token token = keys.make(third, "go", as_bytes("now"));
  EXPECT_EQ(token.view().size(), token_bytes);
  change_each_field(token, [&](const Stamp& stamp, const char* name, const char* payload) {
    EXPECT_FALSE(keys.check(stamp, name, as_bytes(payload)));
  });
}

TEST(Tokens, FollowTheKeyring) {
  TokenKeys old_ring(ring_of({'a'}));
  TokenKeys both(ring_of({'b', 'a'}));
  TokenKeys new_ring(ring_of({'b'}));
  EXPECT_TRUE(passes(old_ring, both));
  EXPECT_TRUE(passes(both, new_ring)) << "the primary key creates tokens";
  EXPECT_FALSE(passes(both, old_ring));
  EXPECT_FALSE(passes(old_ring, new_ring));
  old_ring.rekey(ring_of({'b'}));
  EXPECT_TRUE(passes(old_ring, new_ring));
}

TEST(Tokens, WithoutEncryptionThereIsAFixedKey) {
  TokenKeys one;
  TokenKeys other;
  TokenKeys encrypted(ring_of({'a'}));
  EXPECT_TRUE(passes(one, other));
  EXPECT_FALSE(passes(one, encrypted));
}

// The expected bytes are Python's: hmac.new(hmac.new(b"a" * 32, b"starling token 1", "sha256")
// .digest(), message, "sha256").
TEST(Tokens, AreTheSameInEveryRelease) {
  TokenKeys keys(ring_of({'a'}));
  const Token token = keys.make(third, "go", as_bytes("now"));
  EXPECT_EQ(token.key, 51);
  EXPECT_EQ(test::to_hex(token.view()), "6d96ddc9f5cd5e8314057284c81119f3");
}

TEST(Signatures, AreRequiredOnceAKeyIsTrusted) {
  const SigningKey pair = SigningKey::generate();
  const SigningKey other_pair = SigningKey::generate();
  TokenKeys sequencer;
  TokenKeys member;
  EXPECT_FALSE(sequencer.sign_with(Bytes(pair.secret).first(31)));
  ASSERT_TRUE(sequencer.sign_with(pair.secret));
  const std::array<Bytes, 2> trusted{other_pair.open, pair.open};
  EXPECT_FALSE(passes(sequencer, member)) << "the member does not expect signatures";
  ASSERT_TRUE(member.trust(trusted));
  EXPECT_TRUE(passes(sequencer, member));
  const std::array<Bytes, 1> others{other_pair.open};
  ASSERT_TRUE(member.trust(others));
  EXPECT_FALSE(passes(sequencer, member));
  TokenKeys insider;
  EXPECT_FALSE(passes(insider, member)) << "the gossip key is not enough";
  const std::array<Bytes, 1> garbage{as_bytes("short")};
  EXPECT_FALSE(member.trust(garbage));
  EXPECT_FALSE(passes(insider, member)) << "nothing has changed";
}

TEST(Signatures, ProveEveryFieldOfAnEvent) {
  const SigningKey pair = SigningKey::generate();
  TokenKeys keys;
  ASSERT_TRUE(keys.sign_with(pair.secret));
  const std::array<Bytes, 1> trusted{pair.open};
  ASSERT_TRUE(keys.trust(trusted));
  const Token token = keys.make(third, "go", as_bytes("now"));
  EXPECT_EQ(token.view().size(), signature_bytes);
  change_each_field(token, [&](const Stamp& stamp, const char* name, const char* payload) {
    EXPECT_FALSE(keys.check(stamp, name, as_bytes(payload)));
  });
}

TEST(Tokens, OversizedEventGetsEmptyToken) {
  TokenKeys keys;
  const std::string large(direct_message_bytes_max + 1, 'x');
  const Token token = keys.make(third, large, {});
  EXPECT_TRUE(token.view().empty());
  EXPECT_FALSE(keys.check(third, large, {}));
}

}  // namespace
}  // namespace starling::order
