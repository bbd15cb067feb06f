#include "core/membership/eviction.h"

#include <gtest/gtest.h>

#include "tests/support/message_pair.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(Eviction, FullTableReapsTheLongestDepartedMemberFirst) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 4;
  options.swim.probe_interval = Duration::zero();
  LoneNode node(options);
  for (const char* name : {"a", "b", "c"}) node.receive_message(Peer{.name = name}.alive(1));
  for (const char* name : {"c", "a", "b"}) {
    node.receive_message(dead(name, 1, "x"));
    node.advance(1s);
  }
  node.command({.what = commands::ForceLeave{.name = "a"}});
  node.take_events();
  for (const char* name : {"d", "e", "f", "g"}) node.receive_message(Peer{.name = name}.alive(1));
  std::string history;
  for (const CapturedEvent& event : node.take_events()) {
    if (event.is(MemberEventKind::reap)) history += "-" + event.name();
    if (event.is(MemberEventKind::join)) history += "+" + event.name();
    if (event.is(TraceKind::member_refused)) history += "!" + event.name();
  }
  EXPECT_EQ(history, "-c+d-a+e-b+f!g");
  EXPECT_EQ(node.stats().counters.members_evicted, 3u);
  EXPECT_EQ(node.stats().nodes, 4u);
  EXPECT_EQ(node.stats().digest_count, 4u);
}

TEST(Eviction, ChurnNeverExhaustsRowsNamesOrMetadata) {
  struct Case {
    std::uint32_t rows;
    std::size_t name_bytes, meta_bytes;
  };
  for (const Case& one : {Case{4, 8, 8}, Case{1'000, 200, 8}, Case{1'000, 8, 500}}) {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = one.rows;
    options.capacity.member_slab_bytes = 20'000;
    options.swim.detect_others = *detect_time_from("200ms");
    LoneNode node(options);
    for (int i = 0; i < 150; ++i) {
      std::string name = std::to_string(i), meta = name;
      name.resize(one.name_bytes, '.');
      meta.resize(one.meta_bytes, '.');
      node.receive_message(Peer{.name = name}.alive(1, as_bytes(meta)));
      node.advance(i % 7 * 300ms);
      node.receive_message(dead(name, 1, "x"));
    }
    const Counters counters = node.stats().counters;
    EXPECT_GT(counters.members_evicted, 100u);
    EXPECT_EQ(counters.members_refused + counters.metadata_rejected, 0u);
  }
}

TEST(Eviction, IsNotNeededForTagsThatGrowAndShrinkInAFullTable) {
  const CapacityOptions capacity{.members_max = compact_table_rows + 500,
                                 .reserve_largest_rows = true};
  std::vector<std::byte> memory(
      MemberTable::footprint(capacity.members_max, capacity.slab_bytes()) + cache_line_bytes);
  Arena arena(memory);
  MemberTable table(arena, capacity.members_max, capacity.slab_bytes(), HashKey(1));
  for (const std::size_t bytes :
       {8u, 16u, 24u, 40u, 56u, 88u, 120u, 171u, 201u, 376u, 500u, 512u, 150u, 511u}) {
    for (std::uint32_t i = 0; i < capacity.members_max; ++i) {
      std::string name = std::to_string(i), tags = name;
      name.resize(30, '.');
      tags.resize(bytes, '.');
      if (i == table.size()) table.insert(hash_name(name), name);
      ASSERT_EQ(table.find(hash_name(name), name), Slot{i});
      ASSERT_TRUE(table.set_meta(Slot{i}, as_bytes(tags))) << bytes;
    }
  }
}

TEST(Eviction, LateGossipDoesNotReviveAnEvictedMember) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 4;
  options.swim.probe_interval = Duration::zero();
  LoneNode node(options);
  for (const char* name : {"a", "b", "c", "d"}) {
    node.receive_message(Peer{.name = name}.alive(1));
    node.receive_message(dead(name, 1, "x"));
    node.advance(1s);
  }
  node.receive_message(Peer{.name = "a"}.alive(1));
  EXPECT_EQ(node.stats().members_alive, 1u);
  EXPECT_EQ(node.take_messages(MessageType::suspect),
            std::vector<ByteVector>{datagram_of(suspect("a", 1, "me"))});
  node.receive_message(Peer{.name = "a"}.alive(2));
  EXPECT_EQ(node.stats().members_alive, 2u);
}

}  // namespace
}  // namespace starling::test
