#include "agent/cluster/sequencer_election.h"

#include <gtest/gtest.h>

#include "agent/members/tag_text.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

class KnownSequencers : public testing::Test {
 protected:
  Sequencers::Change learn(std::string_view name, const Tags& tags,
                           MemberStatus status = MemberStatus::alive) {
    const std::string meta = *metadata_of(tags, 5);
    return all.learn({.status = status, .name = name, .meta = as_bytes(meta)}, now);
  }
  std::string_view find(std::string_view topic, std::uint32_t attempt = 0) const {
    return all.find(topic, attempt, now);
  }

  Sequencers all;
  Instant now{1h};
};

TEST_F(KnownSequencers, TagIsParsedIntoTopicPrefixes) {
  EXPECT_TRUE(topics_of_sequencer("all").empty());
  EXPECT_EQ(topics_of_sequencer("b,a/,b"), (std::vector<std::string>{"a/", "b"}));
  EXPECT_EQ(matched_prefix_length({}, "bill"), 0u);
  EXPECT_EQ(matched_prefix_length({"b", "bi"}, "bill"), 2u);
  EXPECT_EQ(matched_prefix_length({"db"}, "bill"), std::nullopt);
}

TEST_F(KnownSequencers, LongestPrefixOwnsTheTopic) {
  EXPECT_EQ(find("bill"), "");
  EXPECT_TRUE(learn("a", {{"sequencer", "all"}}).added);
  EXPECT_FALSE(learn("a", {{"sequencer", "all"}}).added);
  EXPECT_TRUE(learn("b", {{"sequencer", "bi,db"}}).is_sequencer);
  EXPECT_FALSE(learn("c", {{"role", "sequencer"}}).is_sequencer);
  EXPECT_EQ(find("bill"), "b");
  EXPECT_EQ(find("web"), "a");
  learn("c", {{"sequencer", "db,bi"}});
  EXPECT_EQ(find("bill", 1), "c");
  EXPECT_TRUE(all.has("c", "bill", now));
  EXPECT_FALSE(all.has("a", "bill", now));
}

// Each list has its own order.
TEST_F(KnownSequencers, OnlyIdenticalListsReplaceEachOther) {
  const std::vector<std::string> bills{"bi"}, both{"bi", "db"};
  learn("a", {{"sequencer", "bi,db"}});
  EXPECT_FALSE(all.overlaps("a", both));
  EXPECT_FALSE(all.overlaps("a", {})) << "'all' is a shorter match";
  EXPECT_TRUE(all.overlaps("a", bills));
  learn("b", {{"sequencer", "bi"}});
  for (const std::uint32_t attempt : {0, 1}) {
    EXPECT_EQ(find("bill", attempt), "b");
    EXPECT_EQ(find("db", attempt), "a");
  }
  EXPECT_TRUE(all.may_order(bills, "bill", now));
  EXPECT_FALSE(all.may_order(both, "bill", now));
  EXPECT_TRUE(all.may_order(both, "db", now));
  learn("b", {{"sequencer", "bi"}}, MemberStatus::failed);
  EXPECT_EQ(find("bill"), "");
  learn("b", {{"sequencer", "bi"}}, MemberStatus::left);
  EXPECT_EQ(find("bill"), "a");
}

TEST_F(KnownSequencers, EachListHasItsOwnJournalGroup) {
  const auto group = [](std::string_view list) { return journal_group(topics_of_sequencer(list)); };
  EXPECT_EQ(group("all"), "all");
  EXPECT_EQ(group("b/,a"), "a,b.");
  EXPECT_EQ(group("a,b/"), group("b/,a,a"));
  EXPECT_NE(group("b."), group("b/"));
  EXPECT_NE(group("b%2E"), group("b."));
}

TEST_F(KnownSequencers, FailedSequencerKeepsItsTopics) {
  learn("a", {{"sequencer", "all"}});
  learn("b", {{"sequencer", "bi"}});
  EXPECT_TRUE(learn("b", {{"sequencer", "bi"}}, MemberStatus::failed).removed);
  EXPECT_EQ(find("bill"), "");
  // The sequencer restarts, and its journal is not open yet.
  learn("b", {});
  EXPECT_EQ(find("bill"), "");
  now += Sequencers::tag_grace_time;
  EXPECT_EQ(find("bill"), "a") << "b is no longer a sequencer";
  learn("b", {{"sequencer", "bi"}});
  EXPECT_EQ(find("bill"), "b");
  learn("b", {{"sequencer", "bi"}}, MemberStatus::left);
  EXPECT_EQ(find("bill"), "a");
  // A sequencer that is first seen as failed.
  learn("z", {{"sequencer", "web"}}, MemberStatus::failed);
  EXPECT_EQ(find("web"), "");
}

TEST_F(KnownSequencers, OldestCompetitorWins) {
  const auto competitor = [&](const std::vector<std::string>& topics, std::string_view self) {
    return all.competitor({.topics = topics, .name = self}, now);
  };
  EXPECT_FALSE(competitor({}, "a"));
  learn("a", {{"sequencer", "all"}, {since_tag, "5"}});
  learn("b", {{"sequencer", "all"}, {since_tag, "4"}});
  learn("c", {{"sequencer", "all"}, {since_tag, "7"}});
  learn("d", {{"sequencer", "x"}, {since_tag, "1"}});
  EXPECT_EQ(competitor({}, "a")->name, "b");
  EXPECT_EQ(competitor({}, "b")->name, "a");
  EXPECT_EQ(competitor({"x", "y"}, "a")->since, 1u);
  EXPECT_FALSE(competitor({"y"}, "a"));
  learn("b", {{"sequencer", "all"}, {since_tag, "4"}}, MemberStatus::failed);
  EXPECT_EQ(competitor({}, "a")->name, "c");
  // An active sequencer steps down only for one that started earlier.
  const auto ahead = [&](std::uint64_t since) {
    const auto found = all.competitor({.name = "new", .since = since}, now);
    return found ? std::string(found->name) : "";
  };
  EXPECT_EQ(ahead(3), "");
  EXPECT_EQ(ahead(4), "b") << "a failed sequencer keeps its topics";
  EXPECT_EQ(ahead(6), "a");
  // b restarts and has not set its tag yet.
  learn("b", {});
  EXPECT_EQ(competitor({}, "new")->name, "a");
  EXPECT_EQ(ahead(4), "");
}

// New members do not learn of failed members through gossip.
TEST_F(KnownSequencers, PeersReportFailedSequencers) {
  learn("a", {{"sequencer", "bi,db"}, {since_tag, "4"}}, MemberStatus::failed);
  learn("b", {{"sequencer", "all"}}, MemberStatus::failed);
  learn("c", {{"sequencer", "bi"}});
  EXPECT_TRUE(all.failed({"web"}, now).empty());
  const auto failed = all.failed({"bi", "web"}, now);
  ASSERT_EQ(failed.size(), 1U);
  EXPECT_EQ(failed[0].name, "a");
  EXPECT_EQ(failed[0].topics, "bi,db");
  EXPECT_EQ(all.failed({}, now).at(0).topics, "all");

  Sequencers newcomer;
  const auto competitor = [&] {
    const auto found = newcomer.competitor({.topics = {"bi"}, .name = "new", .since = 9}, now);
    return found && found->reported ? std::string(found->name) : "";
  };
  newcomer.add_failure_report(failed[0], now);
  EXPECT_EQ(competitor(), "a");
  EXPECT_TRUE(newcomer.failed({"bi"}, now).empty()) << "reports are not passed on";
  EXPECT_EQ(newcomer.find("bill", 0, now), "");
  now += Sequencers::report_ttl;
  EXPECT_EQ(competitor(), "") << "the report has expired";
  // First-hand knowledge takes precedence.
  newcomer.add_failure_report(failed[0], now);
  newcomer.learn({.status = MemberStatus::left, .name = "a"}, now);
  EXPECT_EQ(competitor(), "");
  const std::string younger = *metadata_of({{"sequencer", "bi"}, {since_tag, "10"}}, 5);
  newcomer.learn({.status = MemberStatus::alive, .name = "a", .meta = as_bytes(younger)}, now);
  newcomer.add_failure_report(failed[0], now);
  EXPECT_EQ(competitor(), "");
  newcomer.learn({.status = MemberStatus::alive, .name = "a"}, now);
  now += Sequencers::tag_grace_time;
  newcomer.add_failure_report(failed[0], now);
  EXPECT_EQ(competitor(), "") << "a is alive and has given up its topics";
}

TEST_F(KnownSequencers, FailedSequencerCompetesExceptWithItsJournalSuccessor) {
  const auto competitor = [&](std::string_view predecessor) {
    const auto found = all.competitor(
        {.name = "new", .predecessors = {"gone long ago", std::string(predecessor), "new"}}, now);
    return found ? std::string(found->name) : "";
  };
  learn("a", {{"sequencer", "all"}, {since_tag, "4"}}, MemberStatus::failed);
  learn("b", {{"sequencer", "all"}, {since_tag, "5"}}, MemberStatus::failed);
  EXPECT_EQ(competitor(""), "a");
  EXPECT_EQ(competitor("a"), "b");
  EXPECT_EQ(competitor("b"), "") << "b had replaced a";
  learn("b", {{"sequencer", "all"}, {since_tag, "5"}});
  EXPECT_EQ(competitor("b"), "b") << "b is alive";
  learn("b", {});
  EXPECT_EQ(competitor("b"), "a") << "b is no longer a sequencer";
  EXPECT_TRUE(learn("a", {}, MemberStatus::left).removed);
  now += Sequencers::tag_grace_time;
  EXPECT_EQ(competitor(""), "");
  learn("a", {{"sequencer", "all"}}, MemberStatus::failed);
  all.learn({.change = MemberEventKind::reap, .status = MemberStatus::failed, .name = "a"}, now);
  EXPECT_EQ(competitor(""), "");
}

}  // namespace
}  // namespace starling::agent
