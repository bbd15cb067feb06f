// Each invariant must be reported for a fabricated history that violates it, and not otherwise.
#include "sim/world/query_checker.h"

#include <gtest/gtest.h>

#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class QueryCheckerTest : public testing::Test {
 protected:
  QueryCheckerTest() {
    for (const NodeId node : {a, b, c}) checker_.on_start(node);
  }
  // Sends the test's only query from node a, with request id 7 and a timeout of two seconds.
  void send_query(QuerySpec spec = {}) {
    spec.name = "q";
    spec.payload = "p";
    spec.timeout = seconds(2);
    checker_.on_sent(now_, a, 7, spec);
    checker_.on_command_done(now_, a, {.request_id = 7});
  }
  void receive(NodeId observer, std::string_view payload = "p", std::uint32_t filters = 0) {
    events::Query event;
    event.name = "q";
    event.payload = as_bytes(payload);
    const std::string from = name_of(a);
    event.from = from;
    event.filter_count = filters;
    checker_.on_query(now_, observer, event);
  }
  void ack(NodeId from, NodeId observer = a) {
    checker_.on_ack(now_, observer, from, {.request_id = request_id_});
  }
  void respond(NodeId from, std::string_view words, NodeId observer = a) {
    checker_.on_response(now_, observer, from,
                         {.request_id = request_id_, .from = {}, .payload = as_bytes(words)});
  }
  void end(NodeId observer = a) { checker_.on_done(now_, observer, {.request_id = request_id_}); }
  void expect_only(Rule rule) {
    ASSERT_EQ(violations_.count(), 1U);
    EXPECT_EQ(violations_.kept()[0].rule, rule) << to_text(violations_.kept()[0].rule);
  }

  Violations violations_;
  QueryChecker checker_{3, violations_};
  Instant now_{seconds(5)};
  std::uint64_t request_id_ = 7;
};

TEST_F(QueryCheckerTest, AcceptsValidQuery) {
  send_query();
  ack(a);  // the sender acks before it reports the query
  for (const NodeId node : {a, b, c}) receive(node);
  ack(b);
  checker_.on_responded(now_, b, "q", "yes");
  respond(b, "yes");
  now_ += seconds(2);
  EXPECT_EQ(checker_.unfinished(now_ + seconds(2), a, seconds(1)), 1U);
  end();
  checker_.expect_replies(now_, "q", seconds(3));
  EXPECT_EQ(checker_.unfinished(now_ + seconds(2), a, seconds(1)), 0U);
  EXPECT_TRUE(checker_.is_over("q"));
  EXPECT_EQ(checker_.received_by("q"), 3U);
  EXPECT_EQ(checker_.responses("q"), 1U);
  EXPECT_EQ(violations_.count(), 0U);
}

TEST_F(QueryCheckerTest, ReportsQueryThatWasNeverSent) {
  receive(b);
  expect_only(Rule::unexpected_query);
}

TEST_F(QueryCheckerTest, ReportsQueryWithWrongPayload) {
  send_query();
  receive(b, "other");
  expect_only(Rule::unexpected_query);
}

TEST_F(QueryCheckerTest, ReportsQueryAtFilteredOutNode) {
  send_query({.nodes = {a, c}});
  receive(c);
  EXPECT_EQ(violations_.count(), 0U);
  receive(b);
  expect_only(Rule::unexpected_query);
}

TEST_F(QueryCheckerTest, RequiresTagFilterToReachApplication) {
  send_query({.tagged = b});
  receive(b, "p", 1);
  receive(c, "p", 1);
  EXPECT_EQ(violations_.count(), 0U);
  receive(a);  // as if the filter had been lost
  expect_only(Rule::unexpected_query);
}

TEST_F(QueryCheckerTest, ReportsQueryDeliveredTwiceToOneProcess) {
  send_query();
  receive(b);
  checker_.on_start(b);
  receive(b);  // another process
  EXPECT_EQ(violations_.count(), 0U);
  receive(b);
  expect_only(Rule::query_twice);
}

TEST_F(QueryCheckerTest, ReportsAckThatWasNeverSent) {
  send_query();
  ack(b);
  expect_only(Rule::unexpected_reply);
}

TEST_F(QueryCheckerTest, ReportsUnrequestedAck) {
  send_query({.want_acks = false});
  receive(b);
  ack(b);
  expect_only(Rule::unexpected_reply);
}

TEST_F(QueryCheckerTest, AcceptsAckForTagFilterOnlyFromApplication) {
  send_query({.tagged = b});
  receive(b, "p", 1);
  checker_.on_acknowledged(now_, b, "q");
  ack(b);
  EXPECT_EQ(violations_.count(), 0U);
  ack(c);
  expect_only(Rule::unexpected_reply);
}

TEST_F(QueryCheckerTest, ReportsResponseThatWasNeverSent) {
  send_query();
  receive(b);
  checker_.on_responded(now_, b, "q", "yes");
  respond(b, "no");
  expect_only(Rule::unexpected_reply);
}

TEST_F(QueryCheckerTest, ReportsResponseToRestartedSender) {
  send_query();
  receive(b);
  checker_.on_responded(now_, b, "q", "yes");
  checker_.on_start(a);
  respond(b, "yes");
  expect_only(Rule::unexpected_reply);
}

TEST_F(QueryCheckerTest, ReportsResponseToUnknownQuery) {
  request_id_ = 8;
  respond(b, "yes");
  expect_only(Rule::unexpected_reply);
}

TEST_F(QueryCheckerTest, ReportsResponseFromUnknownMember) {
  send_query();
  checker_.on_response(now_, a, std::nullopt, {.request_id = request_id_});
  expect_only(Rule::unexpected_reply);
}

TEST_F(QueryCheckerTest, ReportsDuplicateResponse) {
  send_query();
  receive(b);
  checker_.on_responded(now_, b, "q", "yes");
  respond(b, "yes");
  respond(b, "yes");
  expect_only(Rule::reply_twice);
}

TEST_F(QueryCheckerTest, ReportsDuplicateAck) {
  send_query();
  receive(b);
  ack(b);
  ack(b);
  expect_only(Rule::reply_twice);
}

TEST_F(QueryCheckerTest, ReportsResponseAfterDeadline) {
  send_query();
  receive(b);
  now_ += seconds(2);
  ack(b);
  EXPECT_EQ(violations_.count(), 0U);
  now_ += Duration(1);
  checker_.on_responded(now_, b, "q", "yes");
  respond(b, "yes");
  expect_only(Rule::query_end);
}

TEST_F(QueryCheckerTest, ReportsAckAfterQueryDone) {
  send_query();
  receive(b);
  now_ += seconds(2);
  end();
  ack(b);
  expect_only(Rule::unexpected_reply);
}

TEST_F(QueryCheckerTest, ReportsAcceptedInvalidResponse) {
  send_query();
  checker_.on_invalid_response(8, "q");
  checker_.on_invalid_response(9, "q");
  checker_.on_command_done(now_, b, {.request_id = 8, .result = CommandResult::too_late});
  EXPECT_EQ(violations_.count(), 0U);
  checker_.on_command_done(now_, b, {.request_id = 9, .result = CommandResult::ok});
  expect_only(Rule::invalid_response_accepted);
}

TEST_F(QueryCheckerTest, ReportsEndBeforeTimeout) {
  send_query();
  now_ += seconds(1);
  end();
  expect_only(Rule::query_end);
}

TEST_F(QueryCheckerTest, DoesNotRequireResponseSentNearDeadline) {
  send_query();
  receive(b);
  ack(b);
  now_ += milliseconds(1'900);
  checker_.on_responded(now_, b, "q", "yes");
  now_ += milliseconds(300);  // the end is reported shortly after the deadline
  end();
  checker_.expect_replies(now_, "q", milliseconds(150));
  EXPECT_EQ(violations_.count(), 0U);
}

TEST_F(QueryCheckerTest, ReportsLostAckAndResponse) {
  send_query();
  receive(b);
  checker_.on_responded(now_, b, "q", "yes");
  now_ += seconds(2);
  end();
  checker_.expect_replies(now_, "q", seconds(3));  // sent too late to be required
  EXPECT_EQ(violations_.count(), 0U);
  checker_.expect_replies(now_, "q", seconds(1));
  ASSERT_EQ(violations_.count(), 2U);  // the ack and the response
  EXPECT_EQ(violations_.kept()[0].rule, Rule::reply_lost);
  EXPECT_EQ(violations_.kept()[1].rule, Rule::reply_lost);
}

}  // namespace
}  // namespace starling::sim
