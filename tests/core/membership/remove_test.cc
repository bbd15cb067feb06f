// Tests of pruning members (protocol/serf section 6).
#include "core/membership/remove.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

Peer nth_peer(const std::string& name, std::uint32_t number) {
  return {.name = name,
          .address = IpAddress::v4(10, 0, static_cast<std::uint8_t>(number >> 8),
                                   static_cast<std::uint8_t>(number))};
}

// A member that is pruned while leaving is removed only after it has also left memberlist.
TEST(SerfPrune, ReaperRemovesMembersBeyondPruneLimit) {
  constexpr std::uint32_t members = 3 * Reaping::prunes_max;
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = members + 1;
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  for (std::uint32_t i = 0; i < members; ++i) {
    const std::string name = "n" + std::to_string(i);
    node.receive_message(nth_peer(name, i).alive(1));
    node.receive(user_datagram(LeaveIntent{.time = LamportTime{5}, .node = name, .prune = true}));
  }
  node.advance(1s);
  for (std::uint32_t i = 0; i < members; ++i) {
    const std::string name = "n" + std::to_string(i);
    node.receive_message(dead(name, 1, name));
  }
  node.advance(6s);
  EXPECT_LE(node.stats().members, 1 + members - Reaping::prunes_max);
  node.advance(options.serf.reap_interval);
  EXPECT_EQ(node.stats().members, 1u);
}

}  // namespace
}  // namespace starling::test
