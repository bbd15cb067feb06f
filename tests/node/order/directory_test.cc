#include "node/order/directory.h"

#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

class KnownSequencers : public testing::Test {
 protected:
  Directory::Change learn(std::string_view name, std::string_view topics, std::uint64_t since = 0,
                          MemberStatus status = MemberStatus::alive) {
    const std::string meta = sequencer_meta(topics, since);
    return all.learn({.status = status, .name = name, .meta = as_bytes(meta)}, now);
  }
  // Returns the topic list of the topic's owner.
  std::string find(std::string_view topic) const {
    const auto owner = all.owner(topic, now);
    return owner ? list_text(all.groups(now).at(*owner)) : "";
  }

  Directory all;
  Instant now{1h};
};

TEST_F(KnownSequencers, TagIsParsedIntoTopicPrefixes) {
  EXPECT_TRUE(parse_topic_list("all").empty());
  EXPECT_EQ(parse_topic_list("b,a/,b"), (std::vector<std::string>{"a/", "b"}));
  EXPECT_EQ(matched_prefix_length({}, "bill"), 0u);
  EXPECT_EQ(matched_prefix_length({"b", "bi"}, "bill"), 2u);
  EXPECT_EQ(matched_prefix_length({"db"}, "bill"), std::nullopt);
}

TEST_F(KnownSequencers, LongestPrefixAndThenFirstListOwnsTheTopic) {
  EXPECT_EQ(find("bill"), "");
  EXPECT_TRUE(learn("a", "all").added);
  EXPECT_FALSE(learn("a", "all").added);
  learn("b", "db,bi");
  EXPECT_EQ(find("bill"), "bi,db");
  EXPECT_EQ(find("web"), "all");
  learn("c", "bi");
  EXPECT_EQ(find("bill"), "bi");
  EXPECT_TRUE(all.overlaps("b", {"bi"}));
  EXPECT_FALSE(all.overlaps("b", {"bi", "db"}));
  EXPECT_FALSE(all.overlaps("b", {}));
  EXPECT_FALSE(all.may_order({"bi", "db"}, "bill", now));
  EXPECT_TRUE(all.may_order({"bi", "db"}, "db", now));
}

TEST_F(KnownSequencers, FailedSequencerKeepsItsTopics) {
  learn("a", "all");
  learn("b", "bi");
  EXPECT_TRUE(learn("b", "bi", 0, MemberStatus::failed).removed);
  EXPECT_TRUE(all.has_failed("b"));
  EXPECT_EQ(find("bill"), "bi");
  learn("b", "");  // it has restarted, and has not set its tag yet
  EXPECT_EQ(find("bill"), "bi");
  now += Directory::tag_grace_time;
  EXPECT_EQ(find("bill"), "all");
  learn("b", "bi");
  learn("b", "bi", 0, MemberStatus::left);
  EXPECT_EQ(find("bill"), "all");
}

TEST_F(KnownSequencers, OldestCompetitorWins) {
  const auto competitor = [&](const std::vector<std::string>& topics, std::string_view self) {
    return all.competitor({.topics = topics, .name = self}, now);
  };
  EXPECT_FALSE(competitor({}, "a"));
  learn("a", "all", 5);
  learn("b", "all", 4);
  learn("c", "all", 7);
  learn("d", "x", 1);
  EXPECT_EQ(competitor({}, "a")->name, "b");
  EXPECT_EQ(competitor({}, "b")->name, "a");
  EXPECT_EQ(competitor({"x", "y"}, "a")->since, 1u);
  EXPECT_FALSE(competitor({"y"}, "a"));
  learn("b", "all", 4, MemberStatus::failed);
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
  learn("b", "", 0);
  EXPECT_EQ(competitor({}, "new")->name, "a");
  EXPECT_EQ(ahead(4), "");
}

// New members do not learn of failed members through gossip.
TEST_F(KnownSequencers, ReportOfARestartStopsOnlyAWaitingSequencer) {
  learn("a", "all", 4);
  all.learn({.status = MemberStatus::alive, .name = "a"}, now);
  Directory other;
  other.add_failure_report(all.failed({}, now).at(0), now);
  EXPECT_TRUE(other.competitor({.topics = {}, .name = "b"}, now));
  EXPECT_FALSE(other.competitor({.topics = {}, .name = "b", .since = 9}, now));
}

TEST_F(KnownSequencers, PeersReportFailedSequencers) {
  learn("a", "bi,db", 4, MemberStatus::failed);
  learn("b", "all", 0, MemberStatus::failed);
  learn("c", "bi", 0);
  EXPECT_TRUE(all.failed({"web"}, now).empty());
  const auto failed = all.failed({"bi", "web"}, now);
  ASSERT_EQ(failed.size(), 1U);
  EXPECT_EQ(failed[0].name, "a");
  EXPECT_EQ(failed[0].topics, "bi,db");
  EXPECT_EQ(all.failed({}, now).at(0).topics, "all");

  Directory newcomer;
  const auto competitor = [&] {
    const auto found = newcomer.competitor({.topics = {"bi"}, .name = "new", .since = 9}, now);
    return found && found->reported ? std::string(found->name) : "";
  };
  newcomer.add_failure_report(failed[0], now);
  EXPECT_EQ(competitor(), "a");
  EXPECT_TRUE(newcomer.failed({"bi"}, now).empty()) << "reports are not passed on";
  now += Directory::report_ttl;
  EXPECT_EQ(competitor(), "") << "the report has expired";
  // First-hand knowledge takes precedence.
  newcomer.add_failure_report(failed[0], now);
  newcomer.learn({.status = MemberStatus::left, .name = "a"}, now);
  EXPECT_EQ(competitor(), "");
  const std::string younger = sequencer_meta("bi", 10);
  newcomer.learn({.status = MemberStatus::alive, .name = "a", .meta = as_bytes(younger)}, now);
  newcomer.add_failure_report(failed[0], now);
  EXPECT_EQ(competitor(), "");
  newcomer.learn({.status = MemberStatus::alive, .name = "a"}, now);
  now += Directory::tag_grace_time;
  newcomer.add_failure_report(failed[0], now);
  EXPECT_EQ(competitor(), "") << "a is alive and has given up its topics";
}

TEST_F(KnownSequencers, FailedSequencerCompetesExceptWithItsJournalSuccessor) {
  const auto competitor = [&](std::string_view predecessor) {
    const auto found = all.competitor(
        {.name = "new", .predecessors = {"gone long ago", std::string(predecessor), "new"}}, now);
    return found ? std::string(found->name) : "";
  };
  learn("a", "all", 4, MemberStatus::failed);
  learn("b", "all", 5, MemberStatus::failed);
  EXPECT_EQ(competitor(""), "a");
  EXPECT_EQ(competitor("a"), "b");
  EXPECT_EQ(competitor("b"), "") << "b had replaced a";
  learn("b", "all", 5);
  EXPECT_EQ(competitor("b"), "b") << "b is alive";
  learn("b", "", 0);
  EXPECT_EQ(competitor("b"), "a") << "b is no longer a sequencer";
  EXPECT_TRUE(learn("a", "", 0, MemberStatus::left).removed);
  now += Directory::tag_grace_time;
  EXPECT_EQ(competitor(""), "");
  learn("a", "all", 0, MemberStatus::failed);
  all.learn({.change = MemberEventKind::reap, .status = MemberStatus::failed, .name = "a"}, now);
  EXPECT_EQ(competitor(""), "");
}

TEST(TopicLists, AllWithACommaStandsForAllTopics) {
  EXPECT_EQ(parse_topic_list("all,"), TopicList());
}

}  // namespace
}  // namespace starling::order
