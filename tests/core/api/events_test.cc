// Tests the serialization of events through their ring.
#include "core/api/events.h"
#include "core/api/event_reader.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

TEST(Events, RoundTripThroughRing) {
  test::ArenaBlock memory(1 << 18);
  auto [write_end, read_end] = make_ring(memory.arena(), 1 << 16);
  EventWriter writer(std::move(write_end));
  EventReader reader(std::move(read_end));

  const events::Member member{.change = MemberEventKind::update,
                              .status = MemberStatus::leaving,
                              .time = LamportTime{9},
                              .endpoint = {IpAddress::v4(10, 0, 0, 1), 7946},
                              .versions = {.protocol_current = 3},
                              .name = "a",
                              .meta = as_bytes("meta")};
  ASSERT_TRUE(writer.send(Instant(5s), member));
  const events::Trace trace{.kind = TraceKind::packet_dropped,
                            .name = {},
                            .from = "b",
                            .endpoint = {},
                            .number = 7,
                            .text = "why",
                            .error = {"crc", "sum", WireFault::mismatch, 4}};
  ASSERT_TRUE(writer.send(Instant{}, trace));
  events::Stats stats{.request_id = 3, .stats = {}};
  stats.stats.counters.probes_sent = 12;
  stats.stats.encrypted = true;
  ASSERT_TRUE(writer.send(Instant{}, stats));

  std::size_t seen = 0;
  reader.drain(10, [&](const Event& event) {
    if (seen++ == 0) {
      EXPECT_EQ(event.at, Instant(5s));
      const auto& got = std::get<events::Member>(event.what);
      EXPECT_EQ(got.change, member.change);
      EXPECT_EQ(got.status, member.status);
      EXPECT_EQ(got.time, member.time);
      EXPECT_EQ(got.endpoint, member.endpoint);
      EXPECT_EQ(got.versions, member.versions);
      EXPECT_EQ(got.name, "a");
      EXPECT_EQ(as_text(got.meta), "meta");
      EXPECT_EQ(event.as<events::Trace>(), nullptr);
    } else if (const auto* got = event.as<events::Trace>()) {
      EXPECT_EQ(got->kind, TraceKind::packet_dropped);
      EXPECT_EQ(got->from, "b");
      EXPECT_EQ(got->text, "why");
      EXPECT_EQ(got->number, 7u);
      EXPECT_EQ(std::string_view(got->error.layer), "crc");
      EXPECT_EQ(got->error.fault, WireFault::mismatch);
    } else {
      const auto& last = std::get<events::Stats>(event.what);
      EXPECT_EQ(last.request_id, 3u);
      EXPECT_EQ(last.stats.counters.probes_sent, 12u);
      EXPECT_TRUE(last.stats.encrypted);
    }
  });
  EXPECT_EQ(seen, 3u);
}

TEST(Events, QueryKeepsAllFieldsThroughRing) {
  test::ArenaBlock memory(1 << 16);
  auto [write_end, read_end] = make_ring(memory.arena(), 4096);
  EventWriter writer(std::move(write_end));
  EventReader reader(std::move(read_end));
  const std::array<std::byte, 3> filters{std::byte{0xa1}, std::byte{1}, std::byte{2}};
  const events::Query query{.number = 5,
                            .time = LamportTime{8},
                            .id = 0x7fff'ffff,
                            .flags = 3,
                            .deadline = Instant(std::chrono::seconds(9)),
                            .requester = {IpAddress::v4(10, 0, 0, 1), 7946},
                            .from = "origin",
                            .name = "load",
                            .payload = as_bytes("now"),
                            .filter_count = 1,
                            .filters = filters};
  ASSERT_TRUE(writer.send(Instant{}, query));
  const std::size_t events = reader.drain(2, [&](const Event& event) {
    const auto& got = std::get<events::Query>(event.what);
    EXPECT_EQ(got.name, "load");
    EXPECT_EQ(got.from, "origin");
    EXPECT_EQ(as_text(got.payload), "now");
    EXPECT_EQ(got.number, 5u);
    EXPECT_EQ(got.id, 0x7fff'ffffu);
    EXPECT_EQ(got.flags, 3u);
    EXPECT_EQ(got.deadline, query.deadline);
    EXPECT_EQ(got.requester, query.requester);
    EXPECT_TRUE(equal(got.filters, filters));
    EXPECT_EQ(got.filter_count, 1u);
  });
  EXPECT_EQ(events, 1u);
}

TEST(Events, SendSucceedsAfterTraceHeadroomIsGone) {
  test::ArenaBlock memory(1 << 18);
  auto [write_end, read_end] = make_ring(memory.arena(), 1 << 16);
  EventWriter writer(std::move(write_end));
  EXPECT_TRUE(writer.has_headroom());
  const events::User event{};
  std::size_t sent = 0;
  while (writer.has_headroom() && sent < 10'000) {
    ASSERT_TRUE(writer.send(Instant{}, event));
    ++sent;
  }
  EXPECT_GT(sent, 10u);
  EXPECT_TRUE(writer.send(Instant{}, event)) << "space must remain for events other than traces";
}

TEST(Events, ResultsAndTraceKindsHaveText) {
  for (int i = 0; i <= static_cast<int>(CommandResult::no_capacity); ++i) {
    EXPECT_FALSE(to_text(static_cast<CommandResult>(i)).empty());
  }
  for (int i = 0; i <= static_cast<int>(TraceKind::query_for_others); ++i) {
    EXPECT_FALSE(to_text(static_cast<TraceKind>(i)).empty());
  }
}

}  // namespace
}  // namespace starling
