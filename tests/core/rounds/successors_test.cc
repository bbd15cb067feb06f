// Tests the assignment of observers (core/rounds/successors.h).
#include "core/rounds/successors.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

const VersionNumbers observer_versions =
    write_versions({.abilities = ability_extensions | ability_heartbeats});

std::string name_of(std::size_t member) {
  return "member-" + std::to_string(member);
}
// The returned message points into `name` and `peer`.
Alive alive_of(std::size_t member, bool starling, std::string& name, Peer& peer) {
  name = name_of(member);
  peer = {.name = name, .host = static_cast<std::uint8_t>(2 + member)};
  Alive alive = peer.alive(1);
  if (starling) alive.versions = observer_versions;
  return alive;
}

// Returns the observers of each member, by name. The first `starlings` members are starling nodes.
template <class Tested, class... Shards>
std::map<std::string, std::set<std::string>> observers(std::size_t members, std::size_t starlings,
                                                       Shards... shards) {
  std::map<std::string, std::set<std::string>> found;
  for (std::size_t i = 0; i < starlings; ++i) {
    EngineOptions options = LoneNode::options_named(name_of(i));
    options.swim.push_pull_interval = Duration::zero();
    options.swim.detect_others = {.within = 1s};
    options.capacity.members_max = 256;
    Tested node(options, shards...);
    for (std::size_t other = 0; other < members; ++other) {
      if (other == i) continue;
      std::string name;
      Peer peer;
      const Alive alive = alive_of(other, other < starlings, name, peer);
      if constexpr (sizeof...(shards) > 0) {
        node.receive_message(0, alive);
      } else {
        node.receive_message(alive);
      }
    }
    // Shards see each other's starling peers from the second rebuild on.
    const Instant settled = node.now() + 2100ms;
    while (node.now() < settled + 1s) {
      node.advance(1ms);
      for (const ByteVector& message : node.take_messages(MessageType::ping)) {
        Scratch scratch;
        const auto ping = decode_ping(body_of(message), scratch);
        const bool is_heartbeat = ping->digest_summary.size() == 1 && node.now() > settled;
        if (is_heartbeat) found[std::string(ping->node)].insert(name_of(i));
        const Ack answer{.sequence = ping->sequence, .payload = {}};
        if constexpr (sizeof...(shards) > 0) {
          node.receive_message(0, answer);
        } else {
          node.receive_message(answer);
        }
      }
    }
  }
  return found;
}

TEST(Successors, EachMemberHasThreeObservers) {
  for (const auto& [members, starlings] : {std::pair(12, 12), {60, 9}, {40, 4}, {130, 7}}) {
    const auto found =
        observers<LoneNode>(static_cast<std::size_t>(members), static_cast<std::size_t>(starlings));
    EXPECT_EQ(found.size(), static_cast<std::size_t>(members));
    for (const auto& [name, by] : found) EXPECT_EQ(by.size(), 3U) << name << " of " << members;
  }
}

TEST(Successors, EachMemberHasThreeObserversWithShards) {
  const auto found = observers<ShardedNode>(12, 12, 2u);
  EXPECT_EQ(found.size(), 12U);
  for (const auto& [name, by] : found) EXPECT_EQ(by.size(), 3U) << name;
}

TEST(Successors, AllStarlingNodesObserveWhenFewerThanThree) {
  for (const auto& [name, by] : observers<LoneNode>(10, 2)) {
    EXPECT_EQ(by.size(), name == name_of(0) || name == name_of(1) ? 1U : 2U) << name;
  }
}

TEST(Successors, OnlyFirstHostedMemberAdvertisesHeartbeats) {
  EngineOptions options = LoneNode::options_named("me");
  options.hosted.push_back({.name = "guest", .advertise = options.advertise, .meta = {}});
  LoneNode node(options);
  node.receive_message(Peer{.name = "other"}.alive(1));
  node.advance(1s);
  std::map<std::string, std::uint8_t> abilities;
  for (const ByteVector& message : node.take_messages(MessageType::alive)) {
    Scratch scratch;
    const auto alive = decode_alive(body_of(message), scratch);
    abilities[std::string(alive->node)] = versions_in(alive->versions).abilities;
  }
  EXPECT_EQ(abilities["me"], ability_extensions | ability_heartbeats);
  EXPECT_EQ(abilities["guest"], ability_extensions);
}

}  // namespace
}  // namespace starling::test
