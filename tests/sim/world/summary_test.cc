#include "sim/world/summary.h"

#include <gtest/gtest.h>

#include "sim/world/node_id.h"

namespace starling::sim {
namespace {

TEST(Summary, ListsMessagesOfDatagram) {
  EngineOptions options;
  Summary summary(options);
  std::array<std::byte, 256> buffer;
  Writer ping(buffer);
  encode(Ping{.sequence = SequenceNumber{12}, .node = "n007", .source = {}}, ping);
  EXPECT_EQ(summary.of(ping.written()), "ping n007 seq=12");

  std::array<std::byte, 256> second_buffer;
  Writer dead(second_buffer);
  encode(Dead{.incarnation = Incarnation{3}, .node = "n001", .from = "n002"}, dead);
  std::array<std::byte, 512> compound_buffer;
  CompoundBuilder builder(compound_buffer);
  ASSERT_TRUE(builder.add(ping.written()));
  ASSERT_TRUE(builder.add(dead.written()));
  EXPECT_EQ(summary.of(builder.finish()), "ping n007 seq=12, dead n001 inc=3 by n002");
}

TEST(Summary, DecryptsDatagramsAndFlagsUnreadableOnes) {
  EngineOptions options;
  const std::array<std::byte, 16> key{};
  ASSERT_TRUE(options.keyring.add(*AesKey::from(key)).has_value());
  options.label = "cluster-a";
  Summary summary(options);

  std::array<std::byte, 256> buffer;
  Writer nack(buffer);
  encode(Nack{.sequence = SequenceNumber{4}}, nack);
  Cipher cipher(options.keyring);
  const EnvelopePolicy policy{.label = {.label = options.label, .skip_inbound_check = false}};
  EnvelopeEncoder envelope_encoder;
  std::array<std::byte, 512> wrapped;
  const std::size_t size =
      envelope_encoder.datagram(nack.written(), false, policy, cipher, Nonce{}, wrapped);
  ASSERT_GT(size, 0U);
  EXPECT_EQ(summary.of(Bytes(wrapped).first(size)), "nack seq=4");
  wrapped[size - 1] ^= std::byte{1};
  EXPECT_NE(summary.of(Bytes(wrapped).first(size)).find("unreadable"), std::string::npos);
}

}  // namespace
}  // namespace starling::sim
