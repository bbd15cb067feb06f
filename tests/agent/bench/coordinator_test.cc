#include "agent/bench/coordinator.h"

#include "tests/agent/bench/bench_node.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct BenchPair {
  BenchNode a, b;
  BenchResponse response;

  explicit BenchPair(const BenchNodeOptions& first = {}, const BenchNodeOptions& second = {})
      : a("a", first), b("b", second) {
    a.engine->commands().send(commands::Join{.at = b.engine->transport().bound()},
                              [](const events::Done&) {});
    EXPECT_TRUE(run_until([&] { return a.joined.size() == 2 && b.joined.size() == 2; }));
  }
  bool run_until(const std::function<bool()>& done) {
    return a.run_until([&] {
      b.loop.run_once(2ms);
      return done();
    });
  }
  // Returns the error.
  std::string execute(const BenchRequest& request) {
    std::optional<std::string> result;
    a.coordinator.execute(request, [&](const BenchResponse& got, const std::string& error) {
      response = got;
      result = error;
    });
    EXPECT_TRUE(run_until([&] { return result.has_value(); }));
    return result.value_or("no response");
  }
  std::string open(std::uint64_t senders = 1) {
    return execute({.operation = "open", .sample = 32, .senders = senders});
  }
};

TEST(BenchCoordinator, SecondSenderReachesBothMembersDespiteLostCalls) {
  BenchPair pair;
  pair.b.filter = [calls = 0](std::string&) mutable { return ++calls % 3 != 1; };
  ASSERT_EQ(pair.open(2), "");
  const std::uint64_t run = pair.response.run;
  ASSERT_EQ(
      pair.execute(
          {.operation = "start", .run = run, .load = load_from_now({0, 1'000, 3'000'000, 64})}),
      "");
  ASSERT_TRUE(pair.run_until([&] { return pair.a.participant.tally().report().received >= 20; }));
  const std::vector<BenchReport>& reports = pair.response.reports;
  ASSERT_TRUE(pair.run_until([&] {
    EXPECT_EQ(pair.execute({.operation = "close", .run = run}), "");
    return !reports.at(1).sending && reports[0].received == reports[1].accepted &&
           reports[1].received == reports[1].accepted;
  }));
  EXPECT_EQ(reports[0].member, "a");
  EXPECT_EQ(reports[0].accepted, 0U) << "the RPC client is the first sender";
  EXPECT_EQ(reports[1].member, "b");
  EXPECT_TRUE(reports[1].responded);
}

TEST(BenchCoordinator, MemberWithDifferentClockReceivesItsOffset) {
  BenchPair pair;
  pair.a.filter = [](std::string& message) {
    BenchReply reply = decode_bench_reply(as_bytes(message)).value();
    reply.now_ns += Duration(5h).count();
    message = encode_bench_reply(reply);
    return true;
  };
  Duration offset{};
  pair.b.filter = [&](std::string& message) {
    offset = Duration(decode_bench_call(as_bytes(message)).value().offset_ns);
    return true;
  };
  ASSERT_EQ(pair.open(), "");
  EXPECT_LE(std::chrono::abs(offset + 5h), Duration(pair.response.reports.at(1).uncertainty_ns));
  EXPECT_LT(std::chrono::abs(offset + 5h), 1min);
}

TEST(BenchCoordinator, OpenFailsForDisabledOrSilentMember) {
  EXPECT_EQ(BenchPair({}, {.disabled = true}).open(),
            "benchmarks are disabled by -disable-bench: member=\"b\"");
  BenchPair pair({.timeout = 100ms});
  pair.b.filter = [](std::string&) { return false; };
  EXPECT_EQ(pair.open(), "member did not respond: member=\"b\"");
}

TEST(BenchCoordinator, BusyMemberFailsOpenAndOtherMembersAreReleased) {
  BenchPair pair;
  pair.b.participant.execute({.operation = BenchOperation::open, .run = 1},
                             [](const BenchReply&) {});
  EXPECT_EQ(pair.open(), "another benchmark is running: member=\"b\"");
  EXPECT_FALSE(pair.a.participant.busy());
  EXPECT_TRUE(pair.b.participant.busy());
}

TEST(BenchCoordinator, InvalidRequestsAreRefused) {
  BenchPair pair;
  EXPECT_EQ(pair.execute({.operation = "x"}), "unknown benchmark operation: op=\"x\"");
  EXPECT_EQ(pair.execute({.operation = "report"}), "benchmark run has expired");
  EXPECT_TRUE(pair.open(0).starts_with("benchmark needs"));
  EXPECT_EQ(pair.open(3), "too few starling agents: senders=3 agents=2");
  ASSERT_EQ(pair.open(), "");
  EXPECT_TRUE(
      pair.execute({.operation = "start", .run = pair.response.run}).starts_with("benchmark rate"));
  EXPECT_EQ(pair.open(), "another benchmark is running");
}

}  // namespace
}  // namespace starling::agent
