#include "agent/bench/participant.h"

#include "tests/agent/bench/bench_node.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

BenchReply reply_to(BenchNode& node, const BenchCall& call) {
  std::optional<BenchReply> reply;
  node.participant.execute(call, [&](BenchReply got) { reply = std::move(got); });
  EXPECT_TRUE(node.run_until([&] { return reply.has_value(); }));
  return reply.value_or(BenchReply{});
}

BenchCall call_in_run(BenchOperation operation, std::uint64_t run) {
  return {.operation = operation,
          .run = run,
          .sender_hashes = {1, 2},
          .sender = 1,
          .load = load_from_now({0, 1'000, 3'000'000, 64})};
}

TEST(BenchParticipant, SecondRunIsRefusedUntilFirstIsClosed) {
  BenchNode node("a");
  EXPECT_EQ(reply_to(node, call_in_run(BenchOperation::report, 1)).status,
            BenchStatus::unknown_run);
  EXPECT_EQ(reply_to(node, call_in_run(BenchOperation::open, 1)).status, BenchStatus::ok);
  EXPECT_EQ(reply_to(node, call_in_run(BenchOperation::open, 2)).status, BenchStatus::busy);
  EXPECT_EQ(reply_to(node, call_in_run(BenchOperation::close, 1)).status, BenchStatus::ok);
  EXPECT_FALSE(reply_to(node, call_in_run(BenchOperation::start, 1)).report.sending)
      << "a delayed call";
  EXPECT_EQ(reply_to(node, call_in_run(BenchOperation::open, 2)).status, BenchStatus::ok);
}

TEST(BenchParticipant, LoadStopsWhenLeaseExpires) {
  BenchNode node("a", {.lease = 50ms});
  node.participant.execute(call_in_run(BenchOperation::open, 1), [](const BenchReply&) {});
  node.participant.execute(call_in_run(BenchOperation::start, 1), [](const BenchReply&) {});
  ASSERT_TRUE(node.run_until([&] { return !node.participant.busy(); }));
  BenchReport report;
  ASSERT_TRUE(node.run_until([&] {
    report = reply_to(node, call_in_run(BenchOperation::report, 1)).report;
    return !report.sending;
  }));
  EXPECT_GT(report.accepted, 0U);
}

TEST(BenchParticipant, UnverifiedAddressGetsOnlyReplyToPaddedClockCall) {
  BenchNode node("a");
  std::vector<std::uint64_t> replies;
  node.filter = [&](std::string& message) {
    replies.push_back(decode_bench_reply(as_bytes(message)).value().id);
    return false;
  };
  const auto receive = [&](const std::string& message) {
    node.dispatcher.take({.at = node.engine->transport().bound(), .content = as_bytes(message)});
  };
  std::string padded_open = encode_bench_call(call_in_run(BenchOperation::open, 1));
  padded_open.resize(direct_message_bytes_max);
  receive(padded_open);
  receive(encode_bench_call({.id = 1}).substr(0, 200));
  receive(encode_bench_call({.id = 2}));
  ASSERT_TRUE(node.run_until([&] { return !replies.empty(); }));
  EXPECT_EQ(replies, std::vector<std::uint64_t>{2});
  EXPECT_FALSE(node.participant.busy());
}

}  // namespace
}  // namespace starling::agent
