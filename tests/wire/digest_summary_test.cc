// Tests the digest summary key in every message that can carry it.
#include "wire/digest_summary.h"

#include <gtest/gtest.h>

#include "tests/support/vectors.h"
#include "wire/messages.h"
#include "wire/push_pull.h"

namespace starling {
namespace {

const DigestSummary sample_summary{
    .root = 0x0102'0304'0506'0708, .count = 1'000'000, .events = 0xdead'beef};

template <class Message>
test::ByteVector bytes_of_message(const Message& message) {
  std::array<std::byte, 1024> buffer;
  Writer out(buffer);
  encode(message, out);
  EXPECT_TRUE(out.ok());
  return test::to_vector(out.written());
}

TEST(DigestSummary, RoundTrips) {
  DigestSummaryBuffer buffer;
  const Bytes value = write_digest_summary(sample_summary, buffer);
  EXPECT_EQ(read_digest_summary(value), sample_summary);
  EXPECT_EQ(read_digest_summary({}), std::nullopt);
  EXPECT_EQ(read_digest_summary(value.first(16)), std::nullopt);
  buffer[0] = std::byte{1};
  EXPECT_EQ(read_digest_summary(buffer), std::nullopt) << "unknown version";
}

TEST(DigestSummary, AddsTwentyBytesToPingAndAck) {
  DigestSummaryBuffer buffer;
  const Bytes value = write_digest_summary(sample_summary, buffer);
  const std::array<std::byte, 4> address{};
  Ping ping{.sequence = SequenceNumber{7}, .node = "b", .source = {address, 7946, "a"}};
  const test::ByteVector bare_ping = bytes_of_message(ping);
  ping.digest_summary = value;
  const test::ByteVector full_ping = bytes_of_message(ping);
  EXPECT_EQ(full_ping.size() - bare_ping.size(), 20u);
  Ack ack{.sequence = SequenceNumber{7}, .payload = {}};
  const test::ByteVector bare_ack = bytes_of_message(ack);
  ack.digest_summary = value;
  const test::ByteVector full_ack = bytes_of_message(ack);
  EXPECT_EQ(full_ack.size() - bare_ack.size(), 20u);

  Scratch scratch;
  const auto ping_back = decode_ping(Bytes(full_ping).subspan(1), scratch);
  ASSERT_TRUE(ping_back);
  EXPECT_EQ(ping_back->node, "b");
  EXPECT_EQ(ping_back->source.node, "a");
  EXPECT_EQ(read_digest_summary(ping_back->digest_summary), sample_summary);
  const auto ack_back = decode_ack(Bytes(full_ack).subspan(1), scratch);
  ASSERT_TRUE(ack_back);
  EXPECT_EQ(ack_back->sequence, SequenceNumber{7});
  EXPECT_EQ(read_digest_summary(ack_back->digest_summary), sample_summary);
  EXPECT_TRUE(decode_ping(Bytes(bare_ping).subspan(1), scratch)->digest_summary.empty());
  EXPECT_TRUE(decode_ack(Bytes(bare_ack).subspan(1), scratch)->digest_summary.empty());
}

TEST(DigestSummary, CarriesOptionalCookie) {
  DigestSummary given = sample_summary;
  given.cookie = SyncCookie{0xc00c1e};
  DigestSummaryBuffer buffer;
  const Bytes value = write_digest_summary(given, buffer);
  EXPECT_EQ(value.size(), digest_summary_bytes + digest_summary_cookie_bytes);
  EXPECT_EQ(read_digest_summary(value), given);
  EXPECT_EQ(read_digest_summary(value.first(19)), std::nullopt);
}

// A ping without a source is not in the canonical layout, so it takes the lenient path.
TEST(DigestSummary, IsDecodedByLenientReader) {
  DigestSummaryBuffer buffer;
  Ping ping{.sequence = SequenceNumber{9}, .node = "b", .source = {}};
  ping.digest_summary = write_digest_summary(sample_summary, buffer);
  Scratch scratch;
  const test::ByteVector bytes = bytes_of_message(ping);
  const auto back = decode_ping(Bytes(bytes).subspan(1), scratch);
  ASSERT_TRUE(back);
  EXPECT_EQ(read_digest_summary(back->digest_summary), sample_summary);
}

TEST(DigestSummary, FlagRoundTripsInPushPullHeader) {
  for (const bool supported : {false, true}) {
    std::array<std::byte, 128> buffer;
    Writer out(buffer);
    encode(PushPullHeader{.nodes = 3, .user_state_bytes = 9, .join = true, .digests = supported},
           out, SignedStyle::unsigned_form);
    std::size_t used = 0;
    const auto header = decode_push_pull_header(out.written().subspan(1), used);
    ASSERT_TRUE(header);
    EXPECT_EQ(header->digests, supported);
    EXPECT_EQ(header->nodes, 3);
    EXPECT_EQ(used + 1, out.size());
  }
}

}  // namespace
}  // namespace starling
