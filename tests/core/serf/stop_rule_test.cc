#include "core/serf/stop_rule.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace starling {
namespace {

// Returns every rule with parameters at and beyond their bounds.
std::vector<StopRule> many_rules() {
  std::vector<StopRule> rules;
  for (std::uint8_t kind = 0; kind < stop_kinds + 1; ++kind) {
    for (const int limit : {0, 1, 3, 64, 90, 93, 94, 255}) {
      for (const int fanout : {0, 1, 3, 32, 33, 255}) {
        rules.push_back({.kind = StopKind{kind},
                         .limit = static_cast<std::uint8_t>(limit),
                         .fanout = static_cast<std::uint8_t>(fanout)});
      }
    }
  }
  return rules;
}

TEST(StopRule, DefaultFanoutIsLogOfMembersPlusThree) {
  EXPECT_EQ(event_fanout(1), 1u);
  EXPECT_EQ(event_fanout(2), 1u);
  EXPECT_EQ(event_fanout(6), 5u);  // all other members
  EXPECT_EQ(event_fanout(100), 8u);
  EXPECT_EQ(event_fanout(1'000), 10u);
  EXPECT_EQ(event_fanout(10'000), 13u);
  EXPECT_EQ(event_fanout(100'000), 15u);
  EXPECT_EQ(event_fanout(1'000'000), 17u);
}

TEST(StopRule, RoundLimitGrowsLogarithmically) {
  EXPECT_EQ(stop_rounds(3, 1'000), 24u);
  EXPECT_EQ(stop_rounds(3, 10'000), 30u);
  EXPECT_EQ(stop_rounds(3, 100'000), 39u);
  EXPECT_EQ(stop_rounds(3, 1'000'000), 45u);
}

TEST(StopRule, EachRuleSendsAndStopsAsDocumented) {
  const std::uint32_t members = 1'000;
  const auto step = [&](StopRule rule, GossipProgress progress, std::uint32_t random = 0) {
    return next_step(rule, progress, members, random);
  };
  const Step ended{.done = true};
  const StopRule automatic;
  EXPECT_EQ(step(automatic, {.hop = 0}), (Step{.action = GossipAction::event, .peers = 10}));
  EXPECT_EQ(step(automatic, {.hop = 1}), (Step{.action = GossipAction::id, .peers = 10}));
  EXPECT_EQ(step(automatic, {.rounds = 1}), ended);

  const StopRule count{.kind = StopKind::count};
  EXPECT_EQ(step(count, {}), (Step{.action = GossipAction::event, .peers = 3}));
  EXPECT_EQ(step(count, {.sent = 15}), (Step{.action = GossipAction::event, .peers = 1}));
  EXPECT_EQ(step(count, {.sent = 16}), ended);

  const StopRule saturate{.kind = StopKind::saturate};
  EXPECT_EQ(step(saturate, {.rounds = 9, .duplicates = 2}),
            (Step{.action = GossipAction::event, .peers = 3}));
  EXPECT_EQ(step(saturate, {.duplicates = 3}), ended);
  EXPECT_EQ(step(saturate, {.rounds = 24}), ended);

  const StopRule hops{.kind = StopKind::hops};
  EXPECT_EQ(step(hops, {.hop = 6}), (Step{.action = GossipAction::event, .peers = 10}));
  EXPECT_EQ(step(hops, {.hop = 7}), ended);
  EXPECT_EQ(step(hops, {.rounds = 1}), ended);

  const StopRule decay{.kind = StopKind::decay, .limit = 50};
  EXPECT_EQ(step(decay, {.rounds = 1}, 0x7fff'ffff),
            (Step{.action = GossipAction::event, .peers = 3}));
  EXPECT_EQ(step(decay, {.rounds = 1}, 0x8000'0000), Step{});
  EXPECT_EQ(step(decay, {.rounds = 7}), ended);  // 0.5^7 < 0.01
  EXPECT_EQ(step(decay, {.hop = 9}, UINT32_MAX - 1),
            (Step{.action = GossipAction::event, .peers = 3}))
      << "the probability must decay per member; decaying per hop would kill the event";

  const StopRule compare{.kind = StopKind::compare};
  EXPECT_EQ(step(compare, {.rounds = 5, .idle = 2}),
            (Step{.action = GossipAction::id, .peers = 3}));
  EXPECT_EQ(step(compare, {.idle = 3}), ended);

  const StopRule digest{.kind = StopKind::digest};
  EXPECT_EQ(step(digest, {.rounds = 5}), (Step{.action = GossipAction::checksum, .peers = 3}));
  EXPECT_EQ(step(digest, {.idle = 3}), ended);
}

// An untrusted sender cannot select a rule that gossips forever.
TEST(StopRule, EveryRuleTerminates) {
  for (const std::uint32_t members : {1u, 2u, 10u, 1'000u, 1'000'000u, UINT32_MAX}) {
    for (const StopRule& rule : many_rules()) {
      GossipProgress progress;
      std::uint32_t rounds = 0, messages = 0;
      for (Step step; rounds <= stop_rounds_max; ++rounds) {
        step = next_step(rule, progress, members, 0);
        if (step.done) break;
        ASSERT_LE(step.peers, stop_fanout_max);
        messages += step.peers;
        progress.sent = static_cast<std::uint8_t>(std::min(255, progress.sent + step.peers));
        ++progress.rounds;
      }
      ASSERT_LE(rounds, stop_rounds_max) << to_text(rule) << " of " << members;
      ASSERT_LE(messages, stop_messages_max + stop_fanout_max) << to_text(rule);
      // A rule that has ended stays ended.
      for (int i = 0; i < 5; ++i) {
        ++progress.rounds;
        ASSERT_TRUE(next_step(rule, progress, members, 0).done) << to_text(rule);
      }
    }
  }
}

TEST(StopRule, MoreDuplicatesNeverResumeGossip) {
  for (const StopRule& rule : many_rules()) {
    for (std::uint8_t rounds = 0; rounds < 30; ++rounds) {
      bool stopped = false;
      for (std::uint8_t duplicates = 0; duplicates < 8; ++duplicates) {
        const Step step = next_step(rule, {.rounds = rounds, .duplicates = duplicates}, 1'000, 1);
        ASSERT_TRUE(!stopped || step.done) << to_text(rule);
        stopped = step.done;
      }
    }
  }
}

TEST(StopRule, ParsesValidTextAndRejectsInvalid) {
  for (const char* text :
       {"auto", "count", "saturate", "saturate:5", "hops", "hops:7", "hops:7,10", "decay",
        "decay:0.8", "decay:0.85", "decay:0.05", "compare:2", "digest:4,5"}) {
    const auto rule = parse_stop_rule(text);
    ASSERT_TRUE(rule) << text;
    EXPECT_EQ(to_text(*rule), text);
    EXPECT_EQ(clamped(*rule), *rule) << text;
  }
  for (const char* text : {"", "Auto", "auto:3", "count:3", "hops:", "hops:0", "hops:65", "hops:7,",
                           "hops:7,0", "hops:7,33", "hops:x", "decay:1", "decay:0.94", "decay:0.",
                           "decay:0.0", "decay:-0.5", "saturate:3 ", "everything"}) {
    EXPECT_FALSE(parse_stop_rule(text)) << text;
  }
}

}  // namespace
}  // namespace starling
