// Compares the piecewise envelope with the one-shot encoder, and decodes it piecewise.
#include "core/stream/outbound.h"

#include <gtest/gtest.h>

#include <random>

#include "core/stream/inbound.h"
#include "tests/core/stream/stream_sink.h"
#include "tests/support/stream_buffers.h"

namespace starling::test {
namespace {

class PiecewiseFrame : public testing::TestWithParam<Cipher::Engine> {
 protected:
  static Keyring keys_of_sizes(std::initializer_list<std::size_t> sizes) {
    Keyring keyring;
    for (const std::size_t size : sizes)
      EXPECT_TRUE(keyring.add(*AesKey::from(ByteVector(size, std::byte{7}))));
    return keyring;
  }
  static ByteVector random_message(std::size_t bytes) {
    ByteVector message(bytes + 32);
    Writer out(message);
    encode(UserHeader{.bytes = static_cast<std::int64_t>(bytes)}, out, SignedStyle::signed_form);
    for (std::minstd_rand random(1); bytes > 0; --bytes)
      out.u8(static_cast<std::uint8_t>(random()));
    message.resize(out.size());
    return message;
  }
  ByteVector seal(Bytes message, const OutboundStream::Options& options) {
    BlockQueue queue(buffers.pool);
    queue.push(message);
    outbound.begin(queue, options);
    std::array<std::byte, 64> datagram;
    while (!outbound.step(queue)) sender.seal(1, Nonce{}, {}, as_bytes("between"), datagram);
    return pop_all(queue);
  }

  StreamBuffers buffers{1 << 20};
  EnvelopePolicy policy{.label = {.label = "label"}};
  Cipher sender{keys_of_sizes({32}), GetParam()}, receiver{keys_of_sizes({16, 24, 32}), GetParam()};
  ByteVector carry = ByteVector(512), window = ByteVector(4'096);
  OutboundStream outbound{policy, sender, buffers.pool};
  InboundStream inbound{{}, policy, receiver, {buffers.pool, carry, window}};
};

TEST_P(PiecewiseFrame, EqualsTheOneShotEncodingAndOpensWithALaterKey) {
  const auto encoder = std::make_unique<EnvelopeEncoder>();
  ByteVector scratch(1 << 17), expected(1 << 17);
  // The padding, the trailer and the tag each come to lie across the end of a block.
  for (std::size_t i = 0; i < 12 * 40; ++i) {
    SCOPED_TRACE(i);
    const std::size_t size = i / 12;
    const ByteVector message =
        random_message(size == 0 ? 1 : (1 + size % 2) * Block::capacity - size * 7 / 4);
    const Sealing sealing(Nonce{std::byte{9}}, static_cast<EnvelopeKind>(1 + i % 3),
                          {EnvelopeTime{77}, 3});
    policy.encryption_version = i / 3 % 2;
    const std::size_t compress_bytes_max = i / 6 % 2 * SIZE_MAX;
    const ByteVector sealed = seal(message, {true, compress_bytes_max, sealing});
    const std::size_t bytes = encoder->stream(message, true, compress_bytes_max, policy, sender,
                                              sealing, scratch, expected);
    ASSERT_TRUE(std::ranges::equal(sealed, Bytes(expected).first(bytes)));

    CollectingSink sink;
    inbound.reset(true);
    ASSERT_EQ(inbound.feed(Bytes(sealed).first(bytes - 5), sink), StreamProgress::more);
    ASSERT_EQ(inbound.feed(Bytes(sealed).last(5), sink), StreamProgress::done);
    ASSERT_TRUE(sink.collected() == message);
    ASSERT_EQ(inbound.envelope().kind, sealing.kind);
    ASSERT_TRUE(buffers.pool.unused());
  }
}

TEST_P(PiecewiseFrame, ChangedByteDeliversNothing) {
  const ByteVector sealed = seal(random_message(50'000), {});
  for (const std::size_t at : {5uz, 6uz, 30'000uz, sealed.size() - 1}) {
    ByteVector forged = sealed;
    forged[at] ^= std::byte{2};
    CollectingSink sink;
    inbound.reset(false);
    EXPECT_FALSE(inbound.feed(forged, sink));
    EXPECT_TRUE(sink.collected().empty());
  }
}

TEST_P(PiecewiseFrame, OpensIfTheKeysMoveBetweenAnyTwoSteps) {
  const ByteVector sealed = seal(random_message(20'000), {});
  for (int change = 0; change < 12; ++change) {
    receiver.rekey(keys_of_sizes({16, 24, 32}));
    CollectingSink sink;
    inbound.reset(false);
    Decoded<StreamProgress> progress = inbound.append(sealed);
    for (int step = 0; inbound.has_work(); ++step) {
      if (step == change) receiver.rekey(keys_of_sizes({32, 16}));
      progress = inbound.step(sink);
    }
    EXPECT_EQ(progress, StreamProgress::done) << change;
  }
}

INSTANTIATE_TEST_SUITE_P(Engines, PiecewiseFrame,
                         testing::Values(Cipher::Engine::best, Cipher::Engine::openssl));

}  // namespace
}  // namespace starling::test
