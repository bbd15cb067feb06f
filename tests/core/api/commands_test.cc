// Tests the serialization of commands through their ring.
#include "core/api/commands.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

TEST(Commands, RoundTripThroughRing) {
  test::ArenaBlock memory(1 << 16);
  auto [write_end, read_end] = make_ring(memory.arena(), 4096);
  CommandWriter writer(std::move(write_end), make_ring(memory.arena(), 1024).first);
  const std::array<std::byte, 3> payload{std::byte{1}, std::byte{0}, std::byte{255}};
  const commands::Query sent{.name = "load",
                             .payload = payload,
                             .filters = Bytes(payload).first(2),
                             .filter_count = 4,
                             .timeout = std::chrono::seconds(3),
                             .want_acks = true,
                             .relay_factor = 7,
                             .flags = 2};
  ASSERT_TRUE(writer.send({.request_id = 0xfedc'ba98'7654'3210, .what = sent}));
  ASSERT_TRUE(writer.send_record(record_of({.request_id = 2, .what = commands::Leave{}})));
  std::size_t seen = 0;
  read_end.drain(10, [&](Bytes record) {
    const Command command = decode_command(record);
    if (seen++ == 1) {
      EXPECT_TRUE(std::holds_alternative<commands::Leave>(command.what));
      EXPECT_EQ(command.request_id, 2u);
      return;
    }
    EXPECT_EQ(command.request_id, 0xfedc'ba98'7654'3210);
    const auto& query = std::get<commands::Query>(command.what);
    EXPECT_EQ(query.name, "load");
    EXPECT_TRUE(equal(query.payload, payload));
    EXPECT_TRUE(equal(query.filters, Bytes(payload).first(2)));
    EXPECT_EQ(query.filter_count, 4u);
    EXPECT_EQ(query.timeout, std::chrono::seconds(3));
    EXPECT_TRUE(query.want_acks);
    EXPECT_EQ(query.relay_factor, 7);
    EXPECT_EQ(query.flags, 2u);
  });
  EXPECT_EQ(seen, 2u);
}

TEST(Commands, SendFailsWhileRingIsFull) {
  test::ArenaBlock memory(1 << 16);
  auto [write_end, read_end] = make_ring(memory.arena(), 1024);
  CommandWriter writer(std::move(write_end), make_ring(memory.arena(), 1024).first);
  std::size_t sent = 0;
  while (sent < 1000 && writer.send({.request_id = sent + 1, .what = commands::Leave{}})) ++sent;
  EXPECT_GT(sent, 0u);
  EXPECT_LT(sent, 1000u);
  std::uint64_t next = 1;
  read_end.drain(1000, [&](Bytes record) { EXPECT_EQ(decode_command(record).request_id, next++); });
  EXPECT_EQ(next, sent + 1);
  EXPECT_TRUE(writer.send({.request_id = 1, .what = commands::Leave{}}));
}

}  // namespace
}  // namespace starling
