#include "sim/workloads/order_checker.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

class OrderRules : public testing::Test {
 protected:
  using Kind = order::Delivery::Kind;
  static constexpr order::GroupId group = order::GroupId::all;

  // Publishes the event `name` on node 0, or on node 1 if the name is in upper case.
  void call(const std::string& name, Order order = Order::total, const std::string& payload = "") {
    calls_[name] = {name,   payload.empty() ? name : payload, "t",
                    order,  {NodeId{name < "a"}, 1},          tick(),
                    reader_};
    checker_.on_call(calls_[name]);
  }
  void ack(const std::string& name, Position at = {}) {
    checker_.on_outcome(tick(), name, {.order = calls_[name].order, .position = at});
  }
  // Sequences one event per letter, at 1-1, 1-2 and so on.
  void sequence(std::string_view names) {
    for (std::size_t i = 0; i < names.size(); ++i) {
      call({names[i]});
      ack({names[i]}, {1, i + 1});
    }
  }
  void receive(const std::string& name, order::Delivery delivery = {}) {
    const OrderChecker::Call& published = calls_.at(name);
    const std::string sender = name_of(published.publisher.node);
    delivery.order = published.order;
    delivery.topic = published.topic;
    delivery.sender = sender;
    delivery.name = name;
    delivery.payload = as_bytes(published.payload);
    checker_.on_delivery(reader_, delivery, {});
  }
  void gap(Position end, Order order = Order::total) {
    checker_.on_delivery(reader_, {.kind = Kind::gap, .order = order, .position = end}, {});
  }
  std::string problems(const OrderChecker::History& history = {.retained = "abc"}) const {
    std::string all;
    for (const std::string& text : checker_.violations({{group, history}})) all += text + ";";
    for (const std::string& text : checker_.missing()) all += text + ";";
    return all;
  }
  Instant tick() { return now_ += Duration(1); }

  OrderChecker checker_;
  OrderChecker::ReaderId reader_ = checker_.add_reader("r", "", true);
  std::map<std::string, OrderChecker::Call> calls_;
  Instant now_{};
};

TEST_F(OrderRules, SkippedOrRepeatedEventIsReported) {
  sequence("abc");
  receive("a", {.position = {1, 1}});
  EXPECT_EQ(problems(), "");
  receive("c", {.position = {1, 3}});
  receive("c", {.position = {1, 3}});
  const std::string expected = "r skipped b between 1-1 and 1-3;r repeated 1-3 after 1-3;";
  EXPECT_EQ(problems(), expected);
  EXPECT_EQ(problems({.forked = true}), expected);
}

TEST_F(OrderRules, OldestStartMaySkipOnlyDeletedEvents) {
  sequence("ab");
  receive("b", {.position = {1, 2}});
  EXPECT_EQ(problems(), "r skipped a between 0-0 and 1-2;");
  EXPECT_EQ(problems({.trimmed = true, .retained = "b"}), "");
}

TEST_F(OrderRules, GapNeedsDeletedEventsOrAForkAndMustPrecedeTheEndOfFaults) {
  sequence("ab");
  gap({1, 1});
  EXPECT_EQ(problems({}), "r received a gap between 0-0 and 1-1, but the journal is complete;");
  EXPECT_EQ(problems({.trimmed = true, .retained = "ab"}),
            "r received a gap for the retained a between 0-0 and 1-1;");
  EXPECT_EQ(problems({.trimmed = true, .retained = "b"}), "");
  EXPECT_EQ(problems({.forked = true}), "");
  checker_.on_faults_ended();
  gap({1, 2});
  call("c");
  EXPECT_EQ(problems({.forked = true}), "r received a gap after the faults;r never received c;");
}

TEST_F(OrderRules, PositionsMustMatchBetweenPublishersAndReaders) {
  sequence("a");
  call("b");
  receive("b", {.position = {1, 1}});
  receive("a", {.position = {1, 2}});
  EXPECT_EQ(problems(), "a and b share the position 1-1;a was sequenced twice;");
}

TEST_F(OrderRules, OnlyConcurrentCallsOfDifferentPublishersMayBeReordered) {
  for (const char* name : {"a", "b", "C"}) call(name);
  ack("a", {1, 4});
  ack("b", {1, 3});
  ack("C", {1, 2});
  EXPECT_EQ(problems(), "b was sequenced before a;");
  call("D");
  ack("D", {1, 1});
  EXPECT_TRUE(problems().contains("D was sequenced before b;"));
}

TEST_F(OrderRules, RefusedOrDuplicateEventMustNotBeSequenced) {
  sequence("a");
  call("B", Order::total, "a");
  checker_.on_outcome(tick(), "B", {.error = "timeout", .uncertain = true});
  receive("a", {.position = {1, 1}});
  receive("B", {.position = {1, 2}});
  EXPECT_EQ(problems(), "B was sequenced although it has the client id of a;");
  checker_.on_outcome(tick(), "B", {.error = "full"});
  EXPECT_EQ(problems({.trimmed = true}), "B was refused but sequenced;");
}

TEST_F(OrderRules, NamedReaderResumesBetweenItsCommits) {
  sequence("abcd");
  for (const auto& [name, counter] : {std::pair("b", 2u), {"c", 3u}, {"a", 1u}, {"d", 4u}}) {
    checker_.on_resume_named(reader_, {{group, {1, 1}}}, {{group, {1, 2}}});
    receive(name, {.position = {1, counter}});
  }
  EXPECT_EQ(problems(), "r repeated 1-1 after 1-1;r skipped c between 1-2 and 1-4;");
}

TEST_F(OrderRules, OvertakenEventMustBeFlaggedLate) {
  const OrderChecker::ReaderId other = checker_.add_reader("s", "", false);
  checker_.on_listening(other);
  call("a", Order::fifo);
  call("b", Order::fifo);
  receive("b");
  receive("a", {.late = true});
  call("C", Order::causal);
  call("D", Order::time);
  call("e", Order::time);
  EXPECT_EQ(problems(), "");
  reader_ = other;
  for (const char* name : {"C", "a"}) receive(name);
  receive("D", {.timestamp = 2});
  receive("e", {.timestamp = 1});
  receive("D", {.timestamp = 2});
  EXPECT_EQ(problems(),
            "s received a after an event that must follow it;"
            "s received e after an event that must follow it;s received D twice;");
}

TEST_F(OrderRules, MissingFifoEventNeedsAGap) {
  checker_.on_listening(reader_);
  call("a", Order::fifo);
  ack("a");
  EXPECT_EQ(problems(), "r never received a;");
  gap({}, Order::fifo);
  EXPECT_EQ(problems(), "");
}

TEST_F(OrderRules, TentativeEventMustBeConfirmedOrVoided) {
  call("a");
  call("b");
  receive("a", {.kind = Kind::tentative});
  receive("b", {.kind = Kind::tentative});
  receive("a", {.position = {1, 1}});
  EXPECT_EQ(problems(), "r has neither confirmed nor voided b;");
  receive("b", {.kind = Kind::voided});
  EXPECT_EQ(problems(), "");
}

TEST_F(OrderRules, AlteredEventIsReported) {
  call("a", Order::fifo);
  calls_["a"].payload = "other";
  receive("a");
  EXPECT_EQ(problems(), "r received an unexpected event a;");
}

}  // namespace
}  // namespace starling::sim
