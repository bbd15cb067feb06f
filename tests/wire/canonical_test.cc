// The fast reader must not change behavior: the lenient reader must decode its input identically.
#include "wire/canonical.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

#include "tests/support/vectors.h"
#include "wire/messages.h"
#include "wire/msgpack.h"
#include "wire/push_pull.h"

namespace starling {
namespace {

using test::ByteVector;
using test::from_hex;

TEST(Canonical, ReadsGoLayout) {
  const ByteVector body = from_hex("83a14105a142a3616263a143c0");
  CanonicalReader in(body);
  std::uint8_t number = 0;
  std::string_view text;
  Bytes bytes = body;
  EXPECT_TRUE(in.map(3) && in.key("A") && in.u8(number) && in.key("B") && in.text(text) &&
              in.key("C") && in.bytes(bytes));
  EXPECT_EQ(number, 5);
  EXPECT_EQ(text, "abc");
  EXPECT_TRUE(bytes.empty());
  EXPECT_EQ(in.used(), body.size());
}

// The fast path must match the checked writer, which it falls back to when the buffer is tight.
TEST(Canonical, FastAliveEncodingMatchesCheckedWriter) {
  std::mt19937 random(3);
  const std::string letters(70'000, 'x');
  for (int round = 0; round < 3'000; ++round) {
    const auto text = [&](std::size_t bytes_max) {
      return std::string_view(letters).substr(0, random() % (bytes_max + 1));
    };
    const Alive alive{
        .incarnation = Incarnation{static_cast<std::uint32_t>(random() >> random() % 32)},
        .node = text(round % 100 == 0 ? 70'000 : 60),
        .address = as_bytes(text(16)),
        .port = static_cast<std::uint16_t>(random() >> (16 + random() % 16)),
        .meta = as_bytes(text(300)),
        .versions = as_bytes(text(6))};
    ByteVector ample(100'000), expected(100'000);
    Writer fast(ample), slow(expected);
    encode(alive, fast);
    slow.u8(4);
    msgpack::write_map_header(slow, 6);
    msgpack::write_key(slow, "Addr");
    msgpack::write_bytes(slow, alive.address);
    msgpack::write_key(slow, "Incarnation");
    msgpack::write_unsigned(slow, to_number(alive.incarnation));
    msgpack::write_key(slow, "Meta");
    msgpack::write_bytes(slow, alive.meta);
    msgpack::write_key(slow, "Node");
    msgpack::write_text(slow, alive.node);
    msgpack::write_key(slow, "Port");
    msgpack::write_unsigned(slow, alive.port);
    msgpack::write_key(slow, "Vsn");
    msgpack::write_bytes(slow, alive.versions);
    ASSERT_TRUE(equal(fast.written(), slow.written()));
    ByteVector exact(slow.size());
    Writer tight(exact);
    encode(alive, tight);
    ASSERT_TRUE(tight.ok() && equal(tight.written(), slow.written()));
    Writer cut(MutableBytes(exact).first(exact.size() - 1));
    encode(alive, cut);
    ASSERT_FALSE(cut.ok());
  }
}

std::optional<std::uint32_t> number_of(const char* hex, unsigned field_bytes) {
  const ByteVector body = from_hex(hex);
  CanonicalReader in(body);
  std::uint8_t narrow = 0;
  std::uint16_t middle = 0;
  std::uint32_t wide = 0;
  const bool read = field_bytes == 1   ? in.u8(narrow)
                    : field_bytes == 2 ? in.u16(middle)
                                       : in.u32(wide);
  if (!read) return std::nullopt;
  return narrow + middle + wide;
}

TEST(Canonical, DeclinesNonCanonicalNumbers) {
  EXPECT_EQ(number_of("7f", 1), 127u);
  EXPECT_EQ(number_of("ccff", 1), 255u);
  EXPECT_EQ(number_of("cd1f0a", 2), 7946u);
  EXPECT_EQ(number_of("ceffffffff", 4), UINT32_MAX);
  for (const char* wide_or_cut : {"cd0001", "", "cc", "ce00000001", "d001", "ff", "c0", "cf"}) {
    EXPECT_EQ(number_of(wide_or_cut, 1), std::nullopt) << wide_or_cut;
  }
  EXPECT_EQ(number_of("ce00000001", 2), std::nullopt);
  EXPECT_EQ(number_of("ce000000", 4), std::nullopt);
}

TEST(Canonical, DeclinesNonCanonicalAndTruncatedStrings) {
  for (const char* hex :
       {"", "a3ab", "da", "da00", "da000241", "d90141", "db0000000141", "c4", "90"}) {
    const ByteVector body = from_hex(hex);
    CanonicalReader in(body);
    std::string_view text;
    EXPECT_FALSE(in.text(text)) << hex;
  }
  const ByteVector nil = from_hex("c0");
  std::string_view text;
  EXPECT_FALSE(CanonicalReader(nil).text(text)) << "Go encodes the empty string as a0";
}

// Formats a decoder's result for comparison.
std::string format_decoded(const WireError& error) {
  return std::string("error ") + error.layer + "." + error.field + " " +
         std::string(to_text(error.fault));
}
std::string format_decoded(const Ping& ping) {
  return std::to_string(to_number(ping.sequence)) + "|" + std::string(ping.node) + "|" +
         test::to_hex(ping.source.address) + "|" + std::to_string(ping.source.port) + "|" +
         std::string(ping.source.node);
}
std::string format_decoded(const Ack& ack) {
  return std::to_string(to_number(ack.sequence)) + "|" + test::to_hex(ack.payload);
}
std::string format_decoded(const Suspect& suspect) {
  return std::to_string(to_number(suspect.incarnation)) + "|" + std::string(suspect.node) + "|" +
         std::string(suspect.from);
}
std::string format_decoded(const Alive& alive) {
  return std::to_string(to_number(alive.incarnation)) + "|" + std::string(alive.node) + "|" +
         test::to_hex(alive.address) + "|" + std::to_string(alive.port) + "|" +
         test::to_hex(alive.meta) + "|" + test::to_hex(alive.versions);
}
std::string format_decoded(const NodeState& node) {
  return std::string(node.name) + "|" + test::to_hex(node.address) + "|" +
         std::to_string(node.port) + "|" + test::to_hex(node.meta) + "|" +
         std::to_string(to_number(node.incarnation)) + "|" + std::to_string(node.state) + "|" +
         test::to_hex(node.versions);
}
template <class Message>
std::string format_decoded(const Decoded<Message>& decoded) {
  return decoded ? format_decoded(*decoded) : format_decoded(decoded.error());
}

Decoded<NodeState> decode_node(Bytes body, Scratch& scratch) {
  std::size_t used = 0;
  return decode_node_state(body, scratch, used);
}

// Corrupts a body in many ways and compares both readers on each variant. A map16 header forces the
// same body through the lenient reader.
template <class Decode>
void compare(ByteVector body, Decode decode) {
  ASSERT_EQ(std::to_integer<unsigned>(body[0]) & 0xf0U, 0x80U);
  std::mt19937 random(3);
  const auto expect_readers_agree = [&](const ByteVector& fast) {
    ByteVector slow = from_hex("de00");
    slow.push_back(fast[0] & std::byte{0x0f});
    slow.insert(slow.end(), fast.begin() + 1, fast.end());
    Scratch fast_scratch, slow_scratch;
    const auto by_fast = decode(Bytes(fast), fast_scratch);
    const auto by_slow = decode(Bytes(slow), slow_scratch);
    EXPECT_EQ(format_decoded(by_fast), format_decoded(by_slow)) << test::to_hex(fast);
  };
  expect_readers_agree(body);
  for (std::size_t cut = 1; cut < body.size(); ++cut) {
    expect_readers_agree(ByteVector(body.begin(), body.begin() + static_cast<std::ptrdiff_t>(cut)));
  }
  for (int round = 0; round < 20'000; ++round) {
    ByteVector damaged = body;
    for (int hits = 1 + round % 3; hits > 0; --hits) {
      damaged[1 + random() % (damaged.size() - 1)] = static_cast<std::byte>(random());
    }
    expect_readers_agree(damaged);
  }
}

template <class Message>
ByteVector body_of(const Message& message, std::size_t type_bytes = 1) {
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(message, out);
  return {out.written().begin() + static_cast<std::ptrdiff_t>(type_bytes), out.written().end()};
}

TEST(Canonical, AgreesWithTheLenientReader) {
  const ByteVector address = from_hex("0a000001");
  const ByteVector versions = from_hex("010502020505");
  const std::string meta(100, 'm');
  compare(body_of(Ping{.sequence = SequenceNumber{123456},
                       .node = "b",
                       .source = {.address = address, .port = 7946, .node = "a"}}),
          decode_ping);
  compare(body_of(Ack{.sequence = SequenceNumber{200}, .payload = address}), decode_ack);
  compare(body_of(Ack{.sequence = SequenceNumber{7}, .payload = {}}), decode_ack);
  compare(body_of(Suspect{.incarnation = Incarnation{70'000}, .node = "c", .from = "d"}),
          decode_suspect);
  compare(body_of(Alive{.incarnation = Incarnation{3},
                        .node = "some-node",
                        .address = address,
                        .port = 7946,
                        .meta = as_bytes(meta),
                        .versions = versions}),
          decode_alive);
  compare(body_of(NodeState{.name = "some-node",
                            .address = address,
                            .port = 7946,
                            .meta = as_bytes("m"),
                            .incarnation = Incarnation{3},
                            .state = 2,
                            .versions = versions},
                  0),
          decode_node);
}

}  // namespace
}  // namespace starling
