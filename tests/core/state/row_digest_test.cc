// Tests that the incrementally updated digest always equals one computed from all rows.
#include "core/state/row_digest.h"

#include <gtest/gtest.h>

#include "core/base/rng.h"
#include "core/detector/suspicion_timeout.h"
#include "core/membership/alive.h"
#include "core/membership/hosting.h"
#include "core/membership/membership.h"
#include "core/membership/status.h"
#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

class RowDigestTest : public testing::Test {
 protected:
  RowDigestTest()
      : options_(LoneNode::options_named("me")), shard_(options_), node_(shard_.state()) {
    EXPECT_EQ(host(shard_.membership(), Instant{}, {"me", options_.advertise, {}}),
              HostError::none);
  }
  void expect_digest_correct(const std::string& after) {
    Root root;
    for (std::uint32_t i = 0; i < to_number(node_.members.slots_end()); ++i) {
      const Slot slot{i};
      if (!node_.members.occupied(slot) || !node_.members.listed(slot)) continue;
      if (node_.members.state(slot) > MemberState::suspect) continue;
      root.sum += term_of_row(node_, slot, node_.members.hash(slot));
      ++root.count;
    }
    ASSERT_EQ(node_.digests->digest.root(), root) << after;
  }

  EngineOptions options_;
  BareShard shard_;
  ShardState& node_;
};

TEST_F(RowDigestTest, MatchesRecomputedDigestAfterRandomUpdates) {
  Rng rng(11);
  Instant now{};
  for (int step = 0; step < 4'000; ++step) {
    now += std::chrono::milliseconds(20);
    const std::string name = rng.below(20) == 0 ? "me" : "peer" + std::to_string(rng.below(40));
    const Peer peer{.name = name, .host = static_cast<std::uint8_t>(10 + rng.below(3))};
    const std::uint32_t incarnation = 1 + static_cast<std::uint32_t>(step / 80) + rng.below(3);
    const LamportTime time{1 + static_cast<std::uint64_t>(step / 20) + rng.below(4)};
    const std::string meta(rng.below(40), 'm');
    const std::uint32_t what = rng.below(8);
    switch (what) {
      case 0:
      case 1:
        apply_alive(shard_.membership(), now, peer.alive(incarnation, as_bytes(meta)), {});
        break;
      case 2:
        apply_suspect(node_, now, suspect(name, incarnation, "peer1"));
        break;
      case 3:
        apply_dead(shard_.membership(), now,
                   dead(name, incarnation, rng.below(2) == 0 ? name : "peer1"), 0);
        break;
      case 4:
        apply_join_intent(shard_.membership(), now, {.time = time, .node = name});
        break;
      case 5:
        apply_leave_intent(shard_.membership(), now,
                           {.time = time, .node = name, .prune = rng.below(4) == 0});
        break;
      case 6:
        reap_nodes(shard_.membership(), now);
        break;
      default:
        apply_unconfirmed_death(shard_.membership(), now, dead(name, incarnation, "me"));
        break;
    }
    expect_digest_correct("step " + std::to_string(step) + ", kind " + std::to_string(what));
    if (HasFatalFailure()) return;
  }
  EXPECT_GT(node_.digests->digest.root().count, 1u);
}

TEST_F(RowDigestTest, TermDependsOnEveryField) {
  apply_alive(shard_.membership(), Instant{}, Peer{.name = "a"}.alive(1), {});
  MemberTable& members = node_.members;
  NameHash hash = hash_name("a");
  const Slot slot = *members.find(hash);
  std::uint64_t term = term_of_row(node_, slot, hash);
  const auto changes = [&](const auto&) {
    const std::uint64_t before = std::exchange(term, term_of_row(node_, slot, hash));
    return term != before;
  };
  EXPECT_TRUE(changes(hash = hash_name("b")));
  EXPECT_TRUE(changes(members.incarnation(slot) = Incarnation{8}));
  EXPECT_TRUE(changes(++members.endpoint(slot).port));
  EXPECT_TRUE(changes(members.endpoint(slot).address = IpAddress::v4(10, 1, 2, 4)));
  EXPECT_TRUE(changes(members.set_meta(slot, as_bytes("role"))));
  EXPECT_TRUE(changes(node_.serf.join_intent(slot, LamportTime{9})));
  for (const auto number :
       {&Versions::protocol_min, &Versions::protocol_max, &Versions::protocol_current,
        &Versions::delegate_min, &Versions::delegate_max, &Versions::delegate_current})
    EXPECT_TRUE(changes(members.versions(slot).*number = 77));
}

TEST_F(RowDigestTest, SuspicionKeepsDigestAndDeathRemovesRow) {
  apply_alive(shard_.membership(), Instant{}, Peer{.name = "a"}.alive(1), {});
  const Root alive = node_.digests->digest.root();
  apply_suspect(node_, Instant{}, suspect("a", 1, "x"));
  EXPECT_EQ(node_.digests->digest.root(), alive);
  apply_dead(shard_.membership(), Instant{}, dead("a", 1, "x"), 0);
  EXPECT_EQ(node_.digests->digest.root().count, 1u) << "only the local member remains";
}

}  // namespace
}  // namespace starling::test
