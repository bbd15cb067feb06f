#include "node/order/token.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/vectors.h"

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

constexpr auto for_broadcast = TokenKeys::Purpose::broadcast;
const BatchStamp token_stamp{.leader = "n1", .topics = "web"};

// Whether `checker` accepts a token from `maker`.
bool passes(TokenKeys& maker, TokenKeys& checker, const SequencerTrust& trust = {}) {
  const Token token = maker.make(for_broadcast, token_stamp, as_bytes("now"));
  BatchStamp stamp = token_stamp;
  stamp.key = token.key;
  stamp.token = token.view();
  return checker.check(for_broadcast, stamp, as_bytes("now"), trust);
}

void expect_every_change_rejected(TokenKeys& keys, const Token& token,
                                  const SequencerTrust& trust = {}) {
  const auto accepts = [&](auto change, TokenKeys::Purpose purpose = for_broadcast,
                           const char* content = "now") {
    BatchStamp stamp = token_stamp;
    stamp.key = token.key;
    stamp.token = token.view();
    change(stamp);
    return keys.check(purpose, stamp, as_bytes(content), trust);
  };
  EXPECT_TRUE(accepts([](BatchStamp&) {}));
  EXPECT_FALSE(accepts([](BatchStamp&) {}, TokenKeys::Purpose::fetch));
  EXPECT_FALSE(accepts([](BatchStamp&) {}, for_broadcast, "no"));
  EXPECT_FALSE(accepts([](BatchStamp& stamp) { stamp.topics = "we"; }));
  EXPECT_FALSE(accepts([](BatchStamp& stamp) { stamp.leader = "n2"; }));
  EXPECT_FALSE(accepts([](BatchStamp& stamp) {
    stamp.leader = "n1w";
    stamp.topics = "eb";
  }));
  EXPECT_FALSE(accepts([](BatchStamp& stamp) { ++stamp.key; }));
  EXPECT_FALSE(accepts([](BatchStamp& stamp) { stamp.token = stamp.token.first(15); }));
  EXPECT_FALSE(accepts([](BatchStamp& stamp) { stamp.token = {}; }));
  for (std::size_t bit = 0; bit < 8 * token.view().size(); ++bit) {
    Token flipped = token;
    flipped.bytes[bit / 8] ^= std::byte{1} << (bit % 8);
    EXPECT_FALSE(accepts([&](BatchStamp& stamp) { stamp.token = flipped.view(); }));
  }
}

TEST(LargeContent, ItsTokenIsInvalidForItsDigestAsContent) {
  TokenKeys keys;
  const std::vector<std::byte> content(100'000);
  const PayloadDigest digest = PayloadHasher().add(content).finish();
  const Token token = keys.make(for_broadcast, token_stamp, content);
  BatchStamp stamp = token_stamp;
  stamp.key = token.key;
  stamp.token = token.view();
  EXPECT_TRUE(keys.check(for_broadcast, stamp, content));
  EXPECT_TRUE(keys.check(for_broadcast, stamp, content, {}, digest));
  EXPECT_FALSE(keys.check(for_broadcast, stamp, content, {}, PayloadDigest{}));
  EXPECT_FALSE(keys.check(for_broadcast, stamp, digest));
}

TEST(Tokens, ProveEveryFieldOfABatch) {
  TokenKeys keys(ring_of({'a'}));
  EXPECT_TRUE(passes(keys, keys));
  const Token token = keys.make(for_broadcast, token_stamp, as_bytes("now"));
  EXPECT_EQ(token.view().size(), token_bytes);
  expect_every_change_rejected(keys, token);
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
// .digest(), hashlib.sha256(b"\1\2n1\3webnow").digest(), "sha256").
TEST(Tokens, AreTheSameInEveryRelease) {
  TokenKeys keys(ring_of({'a'}));
  const Token token = keys.make(for_broadcast, token_stamp, as_bytes("now"));
  EXPECT_EQ(token.key, 51);
  EXPECT_EQ(test::to_hex(token.view()), "1c7beb16a52b0e32ba6ac968d2ce9b52");
}

TEST(Signatures, AreRequiredOnceAKeyIsTrusted) {
  const SigningKey pair = SigningKey::generate();
  const SigningKey other_pair = SigningKey::generate();
  TokenKeys sequencer;
  TokenKeys member;
  EXPECT_FALSE(sequencer.sign_with(Bytes(pair.secret).first(31)));
  ASSERT_TRUE(sequencer.sign_with(pair.secret));
  const auto key = Ed25519Key::from_public(pair.open),
             other = Ed25519Key::from_public(other_pair.open);
  EXPECT_FALSE(passes(sequencer, member)) << "the member does not expect signatures";
  EXPECT_TRUE(passes(sequencer, member, {false, {&*other, &*key}}));
  EXPECT_FALSE(passes(sequencer, member, {false, {&*other}}));
  TokenKeys insider;
  EXPECT_FALSE(passes(insider, member, {false, {&*key}})) << "the gossip key is not enough";
  EXPECT_TRUE(passes(insider, member, {true, {&*key}}));
}

TEST(Signatures, ProveEveryFieldOfABatch) {
  const SigningKey pair = SigningKey::generate();
  TokenKeys keys;
  ASSERT_TRUE(keys.sign_with(pair.secret));
  const auto key = Ed25519Key::from_public(pair.open);
  const Token token = keys.make(for_broadcast, token_stamp, as_bytes("now"));
  EXPECT_EQ(token.view().size(), signature_bytes);
  expect_every_change_rejected(keys, token, {false, {&*key}});
}

}  // namespace
}  // namespace starling::order
