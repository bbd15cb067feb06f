#include "tools/swarm/engine_plan.h"

#include <gtest/gtest.h>

#include "core/engine/engine.h"
#include "tools/swarm/event_tally.h"
#include "tools/swarm/population.h"

namespace starling::agent::swarm {
namespace {

SwarmOptions million() {
  SwarmOptions options;
  options.members = 1'000'000;
  options.engines = 32;
  return options;
}

EngineOptions plan_of(const SwarmOptions& options, std::uint32_t index) {
  const Duration probe_interval = std::chrono::seconds(5);
  return engine_options(options, swim_options(options.profile, probe_interval, options.size()),
                        serf_options(options.profile, probe_interval), index);
}

TEST(EnginePlan, EngineOptionsAreValidAndDistinct) {
  for (SwarmOptions options : {SwarmOptions{}, million()}) {
    options.encrypt = true;
    const EngineOptions first = plan_of(options, 0);
    const EngineOptions last = plan_of(options, options.engines - 1);
    EXPECT_EQ(validate(first), std::nullopt);
    EXPECT_EQ(validate(last), std::nullopt);
    EXPECT_EQ(first.name, "m0000000");
    EXPECT_NE(first.name, last.name);
    EXPECT_NE(first.advertise, last.advertise);
    EXPECT_NE(first.seed, last.seed);
    ASSERT_FALSE(first.keyring.empty());
    EXPECT_TRUE(last.keyring.contains(first.keyring.primary())) << "all engines share one key";
    EXPECT_GE(first.capacity.members_max, options.members);
    EXPECT_GE(first.capacity.hosted_max, options.members / options.engines);
    EXPECT_EQ(first.traces, EventTally::traces);
  }
}

TEST(EnginePlan, TransportBindsAdvertisedAddress) {
  SwarmOptions options;
  options.transport = SwarmTransport::uring;
  const EngineOptions engine = plan_of(options, 3);
  const io::TransportOptions transport = transport_options(options, engine);
  EXPECT_EQ(transport.bind, engine.advertise);
  EXPECT_EQ(transport.choice, io::TransportChoice::uring);
  EXPECT_GE(transport.tx_buffer_bytes, engine.tx_buffer_bytes());
}

TEST(EnginePlan, QueueFitsLargestStep) {
  SwarmOptions options = million();
  const std::size_t smallest = plan_of(options, 0).capacity.queue_slab_bytes;
  options.steps.push_back({.kind = StepKind::kill, .count = 10'000});
  EXPECT_GE(plan_of(options, 0).capacity.queue_slab_bytes, 10'000u * 100);
  options.steps.push_back({.kind = StepKind::update, .count = 1'000'000});
  EXPECT_LE(plan_of(options, 0).capacity.queue_slab_bytes, 8u << 20) << "the queue size is capped";
  EXPECT_LT(smallest, 1u << 20);
}

TEST(EnginePlan, MemoryGrowsWithTables) {
  SwarmOptions options = million();
  const std::uint64_t needed = memory_needed(options);
  EXPECT_GT(needed, 32ull * 1'000'000 * 150);
  options.engines = 16;
  EXPECT_LT(memory_needed(options), needed);
  // The estimate must be below the memory that an engine reserves.
  EXPECT_GT(Engine::footprint(plan_of(options, 0)), memory_needed(options) / options.engines);
}

TEST(EnginePlan, RejectsSwarmThatExceedsMemory) {
  SwarmOptions options = million();
  EXPECT_EQ(validate_memory(options, 1ull << 40), std::nullopt);
  const auto free = validate_memory(options, 1ull << 30);
  ASSERT_TRUE(free);
  EXPECT_NE(free->find("1000000 members on 32 engines"), std::string::npos);
  EXPECT_NE(free->find("0.9 GiB"), std::string::npos) << *free;
  options.memory_bytes_max = 2ull << 30;
  const auto given = validate_memory(options, 1ull << 40);
  ASSERT_TRUE(given);
  EXPECT_NE(given->find("-limit-memory allows 2.0 GiB"), std::string::npos) << *given;
  EXPECT_EQ(validate_memory(SwarmOptions{}, 0), std::nullopt) << "available memory is unknown";
}

}  // namespace
}  // namespace starling::agent::swarm
