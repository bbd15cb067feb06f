#include "sim/world/forger.h"

#include <gtest/gtest.h>

#include "sim/world/world.h"
#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

class ForgerTest : public testing::TestWithParam<bool> {
 protected:
  ForgerTest() {
    for (const NodeId node : world_.all_nodes()) world_.start(node);
    world_.run_until(world_.now() + seconds(5));
  }
  static WorldOptions options() {
    WorldOptions options;
    options.seed = 9;
    options.nodes = 3;
    options.encrypted = GetParam();
    options.label = "cluster-a";
    return options;
  }
  Stats stats(NodeId node) {
    Stats last;
    world_.set_event_hook([&](Instant, NodeId from, const Event& event) {
      const auto* const stats = event.as<events::Stats>();
      if (from == node && stats != nullptr) last = stats->stats;
    });
    world_.run_until(world_.now() + seconds(3));
    world_.set_event_hook({});
    return last;
  }

  World world_{options()};
};

TEST_P(ForgerTest, InvalidMessagesAreDecodedAndRejected) {
  const std::uint64_t before = stats(b).counters.packets_dropped;
  for (std::uint64_t choice = 0; choice < Forger::invalid_kinds; ++choice) {
    world_.send_invalid_message(a, b, choice);
    world_.run_until(world_.now() + seconds(1));
  }
  EXPECT_EQ(stats(b).counters.packets_dropped, before) << "the envelope must be valid";
  for (const Violation& violation : world_.checkers().violations().kept()) {
    ADD_FAILURE() << to_text(violation.rule) << " " << violation.text;
  }
}

TEST_P(ForgerTest, ForgedAddressRaisesConflictAtNamedMember) {
  std::size_t conflicts = 0;
  world_.set_event_hook([&](Instant, NodeId node, const Event& event) {
    const auto* const conflict = event.as<events::Conflict>();
    conflicts += conflict != nullptr && node == b && conflict->name == name_of(b);
  });
  world_.claim(a, b, b);
  world_.claim(a, c, b);
  world_.run_until(world_.now() + seconds(5));
  EXPECT_EQ(conflicts, 1u);
  EXPECT_EQ(world_.checkers().serf().row(c, b).endpoint, endpoint_of(b))
      << "the address must not change";
  EXPECT_EQ(world_.checkers().violations().count(), 0u);
}

// If the message were read later, the receiver might already have reaped the member.
TEST_P(ForgerTest, NoForgedAddressIsSentToPausedNode) {
  world_.pause(c);
  world_.claim(a, c, b);
  EXPECT_EQ(world_.report()[Count::name_conflicts], 0u);
  world_.resume(c);
  world_.claim(a, c, b);
  EXPECT_EQ(world_.report()[Count::name_conflicts], 1u);
}

INSTANTIATE_TEST_SUITE_P(Plain, ForgerTest, testing::Bool());

}  // namespace
}  // namespace starling::sim
