#include "wire/envelope.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>

#include "tests/support/alloc_counter.h"
#include "tests/support/recorded_packet.h"
#include "wire/extension.h"
#include "wire/log_messages.h"
#include "wire/sync.h"

namespace starling {
namespace {

using nlohmann::json;
using test::ByteVector;
using test::Carrier;
using test::from_hex;
using test::RecordedPacket;
using test::to_hex;

// An EnvelopeDecoder with its workspace and a list for the parts.
class DecoderHarness {
 public:
  explicit DecoderHarness(const EnvelopeLimits& limits = {}, std::size_t list = 4096)
      : workspace_(EnvelopeDecoder::workspace_bytes(limits)),
        envelope_decoder_(limits, workspace_),
        list_(list) {}

  void decode_envelope(Bytes packet, const EnvelopePolicy& policy, const Keyring& keyring = {}) {
    Cipher cipher(keyring, Cipher::Engine::openssl);
    envelope_decoder_.reset();
    result = envelope_decoder_.decode_envelope(packet, policy, cipher, list_);
  }
  std::span<const Bytes> parts() const { return std::span(list_).first(result.parts); }
  json described() const {
    json all = json::array();
    for (const Bytes part : parts()) all.push_back(test::describe(part, Carrier::datagram));
    return all;
  }
  EnvelopeDecoder& envelope_decoder() { return envelope_decoder_; }

  EnvelopeDecoder::Result result;

 private:
  ByteVector workspace_;
  EnvelopeDecoder envelope_decoder_;
  std::vector<Bytes> list_;
};

ByteVector compound_of(std::initializer_list<ByteVector> parts) {
  ByteVector buffer(200'000);
  Writer out(buffer);
  out.u8(7);
  out.u8(static_cast<std::uint8_t>(parts.size()));
  for (const auto& part : parts) out.u16(static_cast<std::uint16_t>(part.size()));
  for (const auto& part : parts) out.put(part);
  EXPECT_TRUE(out.ok());
  return test::to_vector(out.written());
}

// Returns a user message with a total size of `size` bytes.
ByteVector user(std::size_t size, std::uint8_t fill = 'u') {
  ByteVector message(size, std::byte{fill});
  message[0] = std::byte{8};
  return message;
}

AesKey short_key(std::uint8_t fill) {
  return *AesKey::from(ByteVector(16, std::byte{fill}));
}

Keyring ring_filled_with(std::uint8_t fill) {
  Keyring ring;
  EXPECT_TRUE(ring.add(short_key(fill)));
  return ring;
}

TEST(EnvelopeDecoder, DecodesEveryRecordedDatagram) {
  DecoderHarness opened;
  std::size_t decoded = 0;
  std::size_t rejected = 0;
  for (const RecordedPacket& packet : test::recorded_packets()) {
    if (packet.carrier != Carrier::datagram) continue;
    SCOPED_TRACE(packet.id);
    opened.decode_envelope(packet.bytes, packet.policy(), packet.keyring);
    const json parts = opened.described();
    if (packet.is_reject) {
      EXPECT_TRUE(opened.result.faulty || test::faulty(parts));
      for (const json& part : parts) EXPECT_TRUE(test::faulty(part));
      ++rejected;
    } else if (packet.message.contains("fault") || test::faulty(packet.message)) {
      ADD_FAILURE() << "a recorded message is marked as faulty";
    } else {
      EXPECT_EQ(parts, test::leaves(packet.message));
      ++decoded;
    }
  }
  EXPECT_EQ(decoded, 86u);
  EXPECT_EQ(rejected, 19u);
}

TEST(EnvelopeEncoder, EncodesEveryRecordedDatagramByteForByte) {
  const auto envelope_encoder = std::make_unique<EnvelopeEncoder>();
  std::size_t compared = 0;
  for (const RecordedPacket& packet : test::recorded_packets()) {
    if (packet.carrier != Carrier::datagram || packet.is_reject) continue;
    if (packet.id.starts_with("lenient-")) continue;
    SCOPED_TRACE(packet.id);
    const ByteVector message = packet.innermost();
    // Skip handcrafted vectors: a real sender does not compress a message that would grow.
    if (packet.is_compressed && packet.keyring.empty() && packet.bytes.size() > message.size()) {
      continue;
    }
    Cipher cipher(packet.keyring);
    ByteVector out(70'000);
    const std::size_t size = envelope_encoder->datagram(message, packet.has_crc, packet.policy(),
                                                        cipher, packet.nonce, out);
    EXPECT_EQ(to_hex(Bytes(out).first(size)), to_hex(packet.bytes));
    ++compared;
    // An exactly sized buffer is sufficient; one byte less is not.
    EXPECT_EQ(envelope_encoder->datagram(message, packet.has_crc, packet.policy(), cipher,
                                         packet.nonce, MutableBytes(out).first(size)),
              size);
    EXPECT_EQ(envelope_encoder->datagram(message, packet.has_crc, packet.policy(), cipher,
                                         packet.nonce, MutableBytes(out).first(size - 1)),
              0u);
  }
  EXPECT_GT(compared, 60u);
}

TEST(EnvelopeEncoder, EncodesEveryRecordedStreamByteForByte) {
  const auto envelope_encoder = std::make_unique<EnvelopeEncoder>();
  ByteVector scratch(1 << 20);
  ByteVector out(1 << 20);
  std::size_t compared = 0;
  for (const RecordedPacket& packet : test::recorded_packets()) {
    if (packet.carrier != Carrier::stream || packet.is_reject) continue;
    SCOPED_TRACE(packet.id);
    const ByteVector message = packet.innermost();
    Cipher cipher(packet.keyring);
    const auto encode_envelope_into = [&](MutableBytes buffer) {
      return envelope_encoder->stream(message, !packet.is_reply, SIZE_MAX, packet.policy(), cipher,
                                      packet.nonce, scratch, buffer);
    };
    const std::size_t size = encode_envelope_into(out);
    EXPECT_EQ(to_hex(Bytes(out).first(size)), to_hex(packet.bytes));
    EXPECT_LE(size, EnvelopeEncoder::stream_bound(message.size()));
    EXPECT_EQ(encode_envelope_into(MutableBytes(out).first(size)), size);
    EXPECT_EQ(encode_envelope_into(MutableBytes(out).first(size - 1)), 0u);
    ++compared;
  }
  EXPECT_EQ(compared, 48u);
}

TEST(EnvelopeEncoder, CompressesDatagramsOnlyWhenSmallerAndStreamsAlways) {
  const auto envelope_encoder = std::make_unique<EnvelopeEncoder>();
  Cipher cipher{Keyring()};
  ByteVector out(4096);
  ByteVector scratch(4096);
  const EnvelopePolicy policy;
  const ByteVector small = from_hex("0281a55365714e6f05");
  EXPECT_EQ(envelope_encoder->datagram(small, false, policy, cipher, Nonce{}, out), small.size());
  const std::size_t grown =
      envelope_encoder->stream(small, true, 1000, policy, cipher, Nonce{}, scratch, out);
  EXPECT_GT(grown, small.size());
  EXPECT_EQ(out[0], std::byte{9});
  EXPECT_EQ(envelope_encoder->stream(small, true, small.size() - 1, policy, cipher, Nonce{},
                                     scratch, out),
            small.size())
      << "a message above the limit is sent uncompressed";
  EXPECT_EQ(envelope_encoder->stream(small, true, 1000, policy, cipher, Nonce{},
                                     MutableBytes(scratch).first(5), out),
            0u);
  for (std::size_t size = 1; size < 200; ++size) {
    const ByteVector message = user(size);
    const std::size_t wrapped =
        envelope_encoder->datagram(message, false, policy, cipher, Nonce{}, out);
    EXPECT_TRUE(wrapped < size || (wrapped == size && out[0] == std::byte{8}));
  }
}

TEST(EnvelopeEncoder, SendsPlaintextWhenVerifyOutgoingIsOff) {
  const auto envelope_encoder = std::make_unique<EnvelopeEncoder>();
  Cipher cipher(ring_filled_with(1));
  EnvelopePolicy policy;
  policy.verify_outgoing = false;
  policy.compress = false;
  ByteVector out(100);
  const ByteVector message = user(20);
  ASSERT_EQ(envelope_encoder->datagram(message, false, policy, cipher, Nonce{}, out), 20u);
  EXPECT_EQ(to_hex(Bytes(out).first(20)), to_hex(message));
  ASSERT_EQ(envelope_encoder->stream(message, true, 0, policy, cipher, Nonce{}, {}, out), 20u);
}

TEST(Envelope, EveryCombinationOfLayersRoundTrips) {
  const auto envelope_encoder = std::make_unique<EnvelopeEncoder>();
  DecoderHarness opened;
  ByteVector out(2000);
  for (unsigned bits = 0; bits < 32; ++bits) {
    EnvelopePolicy policy;
    if (bits & 1) policy.label.label = "blue";
    policy.compress = bits & 2;
    policy.encryption_version = bits & 4 ? 1 : 0;
    const Keyring keyring = bits & 8 ? ring_filled_with(3) : Keyring();
    Cipher cipher(keyring);
    for (std::size_t size = 1; size < 1400; size = size * 3 / 2 + 1) {
      const ByteVector message = user(size);
      const std::size_t wrapped =
          envelope_encoder->datagram(message, bits & 16, policy, cipher, Nonce{}, out);
      opened.decode_envelope(Bytes(out).first(wrapped), policy, keyring);
      ASSERT_FALSE(opened.result.faulty);
      ASSERT_EQ(opened.parts().size(), 1u);
      ASSERT_TRUE(equal(opened.parts()[0], message));
    }
  }
}

TEST(EnvelopeDecoder, RejectsPlaintextUnlessVerifyIncomingIsOff) {
  DecoderHarness opened;
  EnvelopePolicy policy;
  const ByteVector plain = user(60);
  opened.decode_envelope(plain, policy, ring_filled_with(1));
  EXPECT_TRUE(opened.result.faulty);
  EXPECT_EQ(opened.result.parts, 0u);

  policy.verify_incoming = false;
  opened.decode_envelope(plain, policy, ring_filled_with(1));
  EXPECT_FALSE(opened.result.faulty);
  ASSERT_EQ(opened.result.parts, 1u);
  EXPECT_TRUE(equal(opened.parts()[0], plain));

  // Encrypted input is still accepted.
  const auto envelope_encoder = std::make_unique<EnvelopeEncoder>();
  Cipher cipher(ring_filled_with(1));
  ByteVector out(200);
  const std::size_t size = envelope_encoder->datagram(plain, true, policy, cipher, Nonce{}, out);
  opened.decode_envelope(Bytes(out).first(size), policy, ring_filled_with(1));
  ASSERT_EQ(opened.result.parts, 1u);
  EXPECT_TRUE(equal(opened.parts()[0], plain));
}

TEST(EnvelopeDecoder, EnforcesLabelPolicy) {
  DecoderHarness opened;
  EnvelopePolicy blue;
  blue.label.label = "blue";
  const auto fault_of = [&](const ByteVector& packet, const EnvelopePolicy& policy) {
    opened.decode_envelope(packet, policy);
    return opened.result.faulty;
  };
  EXPECT_TRUE(fault_of(user(5), blue)) << "label missing";
  EXPECT_TRUE(fault_of(from_hex("f403726564080102"), blue)) << "other label";
  EXPECT_FALSE(fault_of(from_hex("f404626c7565080102"), blue));
  EXPECT_TRUE(fault_of(from_hex("f404626c7565080102"), {})) << "label without one configured";
  EXPECT_TRUE(fault_of(from_hex("f404626c7565f404626c7565080102"), blue)) << "a second header";
  EXPECT_TRUE(fault_of(from_hex("f4"), blue));
  EXPECT_TRUE(fault_of(from_hex("f404626c75"), blue));
  blue.label.skip_inbound_check = true;
  EXPECT_TRUE(fault_of(from_hex("f404626c7565080102"), blue));
  EXPECT_FALSE(fault_of(user(5), blue));
}

// --- hostile input (protocol/memberlist section 21) -------------------------------------------

TEST(EnvelopeDecoder, RejectsEmptyMessageInAnyLayer) {
  DecoderHarness opened;
  opened.decode_envelope({}, {});
  EXPECT_TRUE(opened.result.faulty);
  opened.decode_envelope(from_hex("0c00000000"), {});  // CRC with an empty inner message
  EXPECT_TRUE(opened.result.faulty);
  EXPECT_EQ(opened.result.parts, 0u);
  // compressed empty message
  opened.decode_envelope(from_hex("0982a4416c676f00a3427566a3000302"), {});
  EXPECT_TRUE(opened.result.faulty);
  opened.decode_envelope(compound_of({user(3), {}, user(4)}), {});
  EXPECT_TRUE(opened.result.faulty);
  ASSERT_EQ(opened.result.parts, 2u) << "the other parts must be kept";
  EXPECT_EQ(opened.parts()[1].size(), 4u);
}

TEST(EnvelopeDecoder, ReturnsOnlyDatagramMessageTypes) {
  DecoderHarness opened;
  for (unsigned type = 0; type < 256; ++type) {
    const ByteVector packet{static_cast<std::byte>(type), std::byte{0x80}};
    opened.decode_envelope(packet, {});
    const bool good = type <= 5 || type == 8 || type == 11 || type == sync_message_type ||
                      type == extension_message_type || type == log_message_type;
    EXPECT_EQ(opened.result.parts, good ? 1u : 0u) << type;
    EXPECT_EQ(opened.result.faulty, !good) << type;
    opened.decode_envelope(compound_of({packet, user(2)}), {});
    EXPECT_EQ(opened.result.parts, good ? 2u : 1u) << type;
  }
}

TEST(EnvelopeDecoder, TruncatedCompoundKeepsCompleteParts) {
  DecoderHarness opened;
  const ByteVector compound = compound_of({user(3), user(5), user(7)});
  const std::size_t table = 2 + 2 * 3;
  for (std::size_t size = 1; size <= compound.size(); ++size) {
    opened.decode_envelope(Bytes(compound).first(size), {});
    std::size_t whole = 0;
    if (size >= table + 3) whole = 1;
    if (size >= table + 8) whole = 2;
    if (size >= table + 15) whole = 3;
    EXPECT_EQ(opened.result.parts, whole) << size;
    EXPECT_EQ(opened.result.faulty, size < compound.size()) << size;
  }
  ByteVector with_tail = compound;
  with_tail.resize(with_tail.size() + 10);
  opened.decode_envelope(with_tail, {});
  EXPECT_EQ(opened.result.parts, 3u);
  EXPECT_FALSE(opened.result.faulty);
}

TEST(EnvelopeDecoder, WrongChecksumDropsPacket) {
  DecoderHarness opened;
  std::array<std::byte, crc_header_bytes> header;
  const ByteVector message = user(30);
  fill_crc_header(header, message);
  ByteVector packet(header.begin(), header.end());
  std::ranges::copy(message, std::back_inserter(packet));
  opened.decode_envelope(packet, {});
  EXPECT_EQ(opened.result.parts, 1u);
  for (std::size_t i = 1; i < packet.size(); ++i) {
    ByteVector bad = packet;
    bad[i] ^= std::byte{4};
    opened.decode_envelope(bad, {});
    EXPECT_EQ(opened.result.parts, 0u);
    EXPECT_EQ(opened.result.fault.fault, WireFault::mismatch);
  }
}

ByteVector compress_repeatedly(ByteVector message, int layers) {
  for (int i = 0; i < layers; ++i) message = test::deflate(message);
  return message;
}

TEST(EnvelopeDecoder, NestingIsBounded) {
  DecoderHarness opened;
  opened.decode_envelope(compress_repeatedly(user(10), 8), {});
  EXPECT_EQ(opened.result.parts, 1u);
  EXPECT_FALSE(opened.result.faulty);
  opened.decode_envelope(compress_repeatedly(user(10), 9), {});
  EXPECT_EQ(opened.result.parts, 0u);
  EXPECT_EQ(opened.result.fault.fault, WireFault::too_deep);

  ByteVector compounds = user(10);
  for (int i = 0; i < 9; ++i) compounds = compound_of({compounds, user(2)});
  opened.decode_envelope(compounds, {});
  EXPECT_EQ(opened.result.fault.fault, WireFault::too_deep);
  EXPECT_EQ(opened.result.parts, 8u) << "one message on each level but the deepest";
}

TEST(EnvelopeDecoder, DecompressionBombsStopAtLimit) {
  EnvelopeLimits limits;
  limits.inflated_bytes_max = 100'000;
  DecoderHarness opened(limits);
  opened.decode_envelope(test::deflate(user(100'000)), {});
  EXPECT_EQ(opened.result.parts, 1u) << "exactly at the limit";
  opened.decode_envelope(test::deflate(user(100'001)), {});
  EXPECT_EQ(opened.result.parts, 0u);
  EXPECT_EQ(opened.result.fault.fault, WireFault::too_large);
  // The limit applies to the total of all layers of a datagram.
  const ByteVector half = test::deflate(user(60'000));
  opened.decode_envelope(compound_of({half, half, user(9)}), {});
  EXPECT_EQ(opened.result.parts, 2u);
  EXPECT_EQ(opened.result.fault.fault, WireFault::too_large);
  // A bomb exhausts the budget, so many bombs cost no more than one.
  const ByteVector bomb = test::deflate(user(1'000'000));
  opened.decode_envelope(compound_of({bomb, half, user(9)}), {});
  EXPECT_EQ(opened.result.parts, 1u);
}

TEST(EnvelopeDecoder, PartCountIsBounded) {
  EnvelopeLimits limits;
  limits.parts_max = 3;
  DecoderHarness opened(limits);
  const ByteVector five = compound_of({user(2), user(3), user(4), user(5), user(6)});
  opened.decode_envelope(five, {});
  EXPECT_EQ(opened.result.parts, 3u);
  EXPECT_EQ(opened.result.fault.fault, WireFault::too_large);
  DecoderHarness small({}, 2);
  small.decode_envelope(five, {});
  EXPECT_EQ(small.result.parts, 2u);
  EXPECT_TRUE(small.result.faulty);
}

TEST(EnvelopeDecoder, SeveralDatagramsShareTheWorkspaceUntilItIsFull) {
  EnvelopeLimits limits;
  limits.inflated_bytes_max = 10'000;
  ByteVector workspace(EnvelopeDecoder::workspace_bytes(limits) + 15'000);
  EnvelopeDecoder envelope_decoder(limits, workspace);
  Cipher cipher{Keyring()};
  const ByteVector packet = test::deflate(user(9'000));
  std::vector<Bytes> list(10);
  for (std::size_t taken = 0; taken < 2; ++taken) {
    const auto result =
        envelope_decoder.decode_envelope(packet, {}, cipher, std::span(list).subspan(taken));
    ASSERT_EQ(result.parts, 1u);
  }
  for (std::size_t i = 0; i < 2; ++i) EXPECT_TRUE(equal(list[i], user(9'000)));

  std::array<std::byte, 100> tiny;
  EnvelopeDecoder cramped(limits, tiny);
  EXPECT_EQ(cramped.decode_envelope(packet, {}, cipher, list).fault.fault, WireFault::no_space);
  Cipher keyed(ring_filled_with(1));
  EnvelopePolicy lax;
  lax.verify_incoming = false;
  EXPECT_EQ(cramped.decode_envelope(ByteVector(200), lax, keyed, list).fault.fault,
            WireFault::no_space)
      << "a full workspace must not cause ciphertext to be treated as plaintext";
}

TEST(EnvelopeDecoder, RejectsHostileCompressBodies) {
  DecoderHarness opened;
  for (const char* hex : {
           "09",                                    // no body
           "0980",                                  // no Buf
           "0981a3427566c0",                        // nil Buf
           "0982a4416c676f01a3427566a3000302",      // unknown algorithm
           "0982a4416c676f00a3427566dbffffffff00",  // length exceeds the input
           "0982a4416c676f00a342756605",            // a number as Buf
           "0982a4416c676f00a3427566a3ffffff",      // invalid LZW code
           "09dfffffffff",                          // announced pairs are missing
           "0992c1c1",
       }) {
    opened.decode_envelope(from_hex(hex), {});
    EXPECT_TRUE(opened.result.faulty) << hex;
    EXPECT_EQ(opened.result.parts, 0u) << hex;
  }
}

TEST(EnvelopeDecoder, DoesNotAllocate) {
  DecoderHarness opened;
  Cipher cipher(ring_filled_with(1));
  const auto envelope_encoder = std::make_unique<EnvelopeEncoder>();
  ByteVector out(2000);
  const ByteVector message = compound_of({user(300), user(400)});
  std::vector<Bytes> list(16);
  const EnvelopePolicy policy;
  const test::AllocationCounter allocations;
  for (int i = 0; i < 10; ++i) {
    const std::size_t size =
        envelope_encoder->datagram(message, true, policy, cipher, Nonce{}, out);
    opened.envelope_decoder().reset();
    const auto result =
        opened.envelope_decoder().decode_envelope(Bytes(out).first(size), policy, cipher, list);
    ASSERT_EQ(result.parts, 2u);
  }
  EXPECT_EQ(allocations.count(), 0u);
}

}  // namespace
}  // namespace starling
