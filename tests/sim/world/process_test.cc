#include "sim/world/process.h"

#include <gtest/gtest.h>

#include "sim/world/node_id.h"

namespace starling::sim {
namespace {

EngineOptions options_of(NodeId node) {
  EngineOptions options;
  options.name = name_of(node);
  options.advertise = endpoint_of(node);
  options.capacity.members_max = 16;
  options.capacity.event_ring_bytes = 1u << 16;
  options.capacity.command_ring_bytes = 1u << 14;
  return options;
}

TEST(Process, EngineReportsLocalMemberAsAlive) {
  const Instant start{std::chrono::hours(1)};
  Process process(options_of(NodeId{3}), start);
  std::vector<std::byte> buffer(options_of(NodeId{3}).tx_buffer_bytes());
  TxPacket tx_buffer{.to = {}, .buffer = buffer};
  const PollResult result = process.engine().shard().poll(start, {}, {&tx_buffer, 1});
  EXPECT_EQ(result.tx_count, 0U) << "a node without peers must send nothing";
  EXPECT_GT(result.next_due, start);
  bool knows_itself = false;
  process.engine().events().drain(100, [&](const Event& event) {
    const auto* const member = event.as<events::Member>();
    knows_itself |=
        member != nullptr && member->name == "n003" && member->status == MemberStatus::alive;
  });
  EXPECT_TRUE(knows_itself);
}

TEST(Process, NewProcessStartsFromZeroedMemory) {
  const Instant start{std::chrono::hours(1)};
  for (int run = 0; run < 3; ++run) {
    auto process = std::make_unique<Process>(options_of(NodeId{1}), start);
    std::size_t events = 0;
    process->engine().events().drain(100, [&](const Event&) { ++events; });
    EXPECT_LE(events, 5U);
  }
}

}  // namespace
}  // namespace starling::sim
