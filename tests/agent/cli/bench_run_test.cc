#include "agent/cli/bench_run.h"

#include <sstream>

#include "tests/agent/agent_thread.h"

namespace starling::agent::cli {
namespace {

class BenchRunOnTwoAgents : public testing::Test {
 protected:
  ~BenchRunOnTwoAgents() override {
    if (b_.running()) leave(b_);
    leave(a_);
  }
  static void leave(AgentThread& agent) {
    EXPECT_TRUE(RpcClient::connect(agent.rpc, "").value().call(LeaveRequest{}));
    agent.finish();
  }
  // The load would last for 50 minutes.
  std::expected<BenchRun, std::string> run(std::function<bool()> interrupted) {
    RpcClient control = RpcClient::connect(a_.rpc, "").value(),
              load = RpcClient::connect(a_.rpc, "").value();
    std::ostringstream progress;
    return run_benchmark({control, load},
                         {.load = {0, 1'000, 3'000'000, 64},
                          .sample = 2,
                          .senders = 2,
                          .interrupted = std::move(interrupted)},
                         progress);
  }
  AgentThread a_{{"-node=a", "-profile=local"}},
      b_{{"-node=b", "-profile=local", "-join", a_.bind}};
};

TEST_F(BenchRunOnTwoAgents, InterruptStopsAllSendersAndAccountsForEveryEvent) {
  const auto stopped = run([polls = 0]() mutable { return ++polls == 2; });
  ASSERT_TRUE(stopped) << stopped.error();
  EXPECT_EQ(stopped->stopped, "interrupted");
  EXPECT_GT(stopped->result.accepted, 0U);
  EXPECT_LT(stopped->result.offered, 3'000'000U);
  EXPECT_EQ(stopped->result.total.received, 2 * stopped->result.accepted);
}

TEST_F(BenchRunOnTwoAgents, LeavingMemberStopsRun) {
  const auto stopped = run([&] {
    if (b_.running()) leave(b_);
    return false;
  });
  ASSERT_TRUE(stopped) << stopped.error();
  EXPECT_EQ(stopped->stopped, "a member was suspected, failed or left: observer=\"a\"");
}

}  // namespace
}  // namespace starling::agent::cli
