#include "sim/order_checker.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

using Outcome = OrderedCall::Outcome;
using Messages = std::vector<std::string>;

// Three members, two of which published the events "1" to "5" with ids 10 to 50. Event "3" was
// refused, and the outcome of "4" is unknown.
class OrderRules : public testing::Test {
 protected:
  OrderRules() {
    for (const char* const member : {"a", "b", "c"}) checker.running_since(member, 0);
    publish("a", "1", 10);
    publish("b", "2", 20);
    publish("a", "3", 30, Outcome::refused);
    publish("a", "4", 40, Outcome::unknown);
    publish("b", "5", 50);
  }

  // Records a call that lasts from time `id` to `id` + 5.
  void publish(const std::string& member, const std::string& payload, std::uint64_t id,
               Outcome outcome = Outcome::acknowledged) {
    checker.published({.member = member,
                       .topic = "t",
                       .payload = payload,
                       .begin_us = id,
                       .end_us = id + 5,
                       .outcome = outcome,
                       .id = outcome == Outcome::acknowledged ? id : 0});
  }
  void deliver(const std::string& member, const std::string& payload, std::uint64_t id) {
    const bool of_a = payload == "1" || payload == "3" || payload == "4";
    checker.ordered(
        {.member = member, .topic = "t", .id = id, .sender = of_a ? "a" : "b", .payload = payload});
  }
  void deliver_all(const std::string& member) {
    deliver(member, "1", 10);
    deliver(member, "2", 20);
    deliver(member, "5", 50);
  }
  // Returns the violations without the topic prefix.
  Messages broken() const {
    Messages all = checker.broken();
    for (std::string& message : all) {
      EXPECT_TRUE(message.starts_with("topic 't': "));
      message.erase(0, 11);
    }
    return all;
  }

  OrderChecker checker;
};

TEST_F(OrderRules, AcceptsIdenticalDeliveries) {
  for (const char* const member : {"a", "b", "c"}) deliver_all(member);
  EXPECT_EQ(broken(), Messages());
  EXPECT_EQ(checker.calls(), 5u);
  EXPECT_EQ(checker.deliveries(), 9u);
}

TEST_F(OrderRules, AcceptsDeliveryOfEventWithUnknownOutcome) {
  for (const char* const member : {"a", "b", "c"}) {
    deliver(member, "1", 10);
    deliver(member, "2", 20);
    deliver(member, "4", 40);
    deliver(member, "5", 50);
  }
  EXPECT_EQ(broken(), Messages());
}

TEST_F(OrderRules, ChecksTopicsIndependently) {
  for (const char* const member : {"a", "b", "c"}) {
    deliver_all(member);
    checker.ordered({.member = member, .topic = "u", .id = 10, .sender = "a", .payload = "1"});
  }
  checker.published({.member = "a", .topic = "u", .payload = "1", .begin_us = 99, .id = 10});
  EXPECT_EQ(broken(), Messages());
}

// ---- rule 1 -------------------------------------------------------------------------------------

TEST_F(OrderRules, ReportsDuplicateId) {
  for (const char* const member : {"a", "b", "c"}) deliver_all(member);
  publish("b", "again", 50);
  EXPECT_EQ(broken(), Messages{"'again' from b and '5' from b have the same id 50"});
}

TEST_F(OrderRules, ReportsAcknowledgmentWithoutId) {
  checker = {};
  checker.published({.member = "a", .topic = "t", .payload = "1"});
  EXPECT_EQ(broken(), Messages{"'1' from a was acknowledged without an id"});
}

TEST_F(OrderRules, ReportsLaterEventWithSmallerId) {
  checker = {};
  const auto call = [&](const char* payload, std::uint64_t begin, std::uint64_t id) {
    checker.published({.member = "a",
                       .topic = "t",
                       .payload = payload,
                       .begin_us = begin,
                       .end_us = begin + 10,
                       .id = id});
  };
  call("1", 0, 9);
  call("at the same time", 10, 5);
  EXPECT_EQ(broken(), Messages());
  call("later", 11, 7);
  EXPECT_EQ(broken(), Messages{"'later' from a has id 7, but '1' from a, acknowledged before it "
                               "was published, has id 9"});
}

// ---- rule 2 -------------------------------------------------------------------------------------

TEST_F(OrderRules, ReportsDeliveryOutOfOrder) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "2", 20);
  deliver("c", "1", 10);
  deliver("c", "5", 50);
  EXPECT_EQ(broken(), Messages{"c delivered 10 after 20"});
}

TEST_F(OrderRules, ReportsHoleWithoutGap) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "1", 10);
  deliver("c", "5", 50);
  EXPECT_EQ(broken(),
            Messages{"c delivered 10 and 50, but skipped '2' from b with id 20 without a gap"});
}

// The event was never acknowledged, but one member delivered it.
TEST_F(OrderRules, RequiresUnknownEventOnAllMembersOnceDelivered) {
  deliver("a", "1", 10);
  deliver("a", "2", 20);
  deliver("a", "4", 40);
  deliver("a", "5", 50);
  deliver_all("b");
  deliver_all("c");
  EXPECT_EQ(broken(),
            (Messages{"b delivered 20 and 50, but skipped '4' from a with id 40 without a gap",
                      "c delivered 20 and 50, but skipped '4' from a with id 40 without a gap"}));
}

TEST_F(OrderRules, AcceptsHoleCoveredByGap) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "1", 10);
  checker.gap({.member = "c", .topic = "t", .after = 10, .before = 50});
  deliver("c", "5", 50);
  EXPECT_EQ(broken(), Messages());
  EXPECT_EQ(checker.gaps(), 1u);
}

TEST_F(OrderRules, ReportsHoleOutsideGap) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "1", 10);
  checker.gap({.member = "c", .topic = "t", .after = 20, .before = 50});
  deliver("c", "5", 50);
  EXPECT_EQ(broken().size(), 1u);
}

TEST_F(OrderRules, ReportsDeliveryOfEventAfterItsGap) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "1", 10);
  checker.gap({.member = "c", .topic = "t", .after = 10, .before = 50});
  deliver("c", "2", 20);
  deliver("c", "5", 50);
  EXPECT_EQ(broken(), Messages{"c delivered 20 after 49"});
}

TEST_F(OrderRules, ReportsDifferentEventsUnderOneId) {
  publish("b", "6", 60, Outcome::unknown);
  publish("b", "7", 70, Outcome::unknown);
  for (const char* const member : {"a", "b", "c"}) deliver_all(member);
  deliver("a", "6", 60);
  deliver("b", "7", 60);
  deliver("c", "6", 60);
  EXPECT_EQ(broken(), Messages{"b delivered '7' from b as 60, but that id belongs to '6' from b"});
}

// ---- rule 3 -------------------------------------------------------------------------------------

TEST_F(OrderRules, ReportsAcknowledgedEventNeverDelivered) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "1", 10);
  deliver("c", "2", 20);
  EXPECT_EQ(broken(), Messages{"c never delivered '5' from b, which was acknowledged as 50"});
  checker.gap({.member = "c", .topic = "t", .after = 20, .before = 51});
  EXPECT_EQ(broken(), Messages());
}

TEST_F(OrderRules, ReportsMemberWithoutAnyDelivery) {
  deliver_all("a");
  deliver_all("b");
  EXPECT_EQ(broken().size(), 3u);
}

TEST_F(OrderRules, RequiresOnlyNewEventsOfNewMember) {
  for (const char* const member : {"a", "b", "c"}) deliver_all(member);
  checker.running_since("late", 50);
  EXPECT_EQ(broken(), Messages{"late never delivered '5' from b, which was acknowledged as 50"});
  deliver("late", "5", 50);
  EXPECT_EQ(broken(), Messages());
  deliver("unregistered", "1", 10);
  EXPECT_EQ(broken(), Messages());
}

TEST_F(OrderRules, RestartedMemberResumesAtItsPosition) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "1", 10);
  deliver("c", "2", 20);
  checker.restarted("c");
  EXPECT_EQ(broken().size(), 1u) << "a restart with saved state must not excuse missing events";
  deliver("c", "2", 20);
  deliver("c", "5", 50);
  EXPECT_EQ(broken(), Messages());
  checker.restarted("b");
  publish("b", "6", 60);
  publish("b", "7", 70);
  for (const char* const member : {"a", "c"}) deliver(member, "6", 60);
  for (const char* const member : {"a", "b", "c"}) deliver(member, "7", 70);
  EXPECT_EQ(broken(),
            Messages{"b delivered 50 and 70, but skipped '6' from b with id 60 without a gap"});
}

TEST_F(OrderRules, RestartWithoutStateSkipsOlderEvents) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "1", 10);
  checker.running_since("c", 45);
  deliver("c", "5", 50);
  EXPECT_EQ(broken(), Messages());
}

// ---- rule 4 -------------------------------------------------------------------------------------

TEST_F(OrderRules, ReportsUnpublishedEvent) {
  for (const char* const member : {"a", "b", "c"}) deliver_all(member);
  deliver("c", "6", 60);
  EXPECT_EQ(broken(), Messages{"c delivered '6' from b as 60, but it was never published"});
}

TEST_F(OrderRules, ReportsDuplicateDelivery) {
  for (const char* const member : {"a", "b", "c"}) deliver_all(member);
  deliver("c", "5", 50);
  EXPECT_EQ(broken(), Messages{"c delivered 50 twice"});
}

TEST_F(OrderRules, ReportsEventUnderTwoIds) {
  for (const char* const member : {"a", "b", "c"}) deliver_all(member);
  deliver("c", "5", 60);
  EXPECT_EQ(broken(), Messages{"c delivered '5' from b as 60, but its id is 50"});
}

TEST_F(OrderRules, ReportsDeliveryOfRefusedEvent) {
  deliver_all("a");
  deliver_all("b");
  deliver("c", "1", 10);
  deliver("c", "2", 20);
  deliver("c", "3", 30);
  deliver("c", "5", 50);
  EXPECT_EQ(broken(), Messages{"c delivered '3' from a as 30, but it was refused"});
}

TEST_F(OrderRules, ReportsDuplicatePayload) {
  for (const char* const member : {"a", "b", "c"}) deliver_all(member);
  publish("a", "3", 60, Outcome::refused);
  EXPECT_EQ(broken(), Messages{"'3' from a was published twice, so its deliveries are ambiguous"});
}

}  // namespace
}  // namespace starling::sim
