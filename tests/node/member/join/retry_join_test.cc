#include "node/member/join/retry_join.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

using namespace std::chrono_literals;

struct RetryJoinFixture : MemberFixture {
  RetryJoinFixture() : MemberFixture("a") {}
  int tries = 0;
  int works_at = 0;  // the attempt that succeeds; 0: none
  bool exhausted = false;
  RetryJoin retry(int tries_max) {
    return RetryJoin(
        member().context(),
        [this](std::vector<std::string> targets, bool, const RetryJoin::Done& done) {
          EXPECT_EQ(targets, std::vector<std::string>{"x"});
          const bool works = ++tries == works_at;
          done(works ? 1 : 0, works ? "" : "refused");
        },
        {.targets = {"x"}, .replay = false, .interval = 1ms, .tries_max = tries_max},
        [this] { exhausted = true; });
  }
  void wait() { run_for(1s); }
};

// A maximum of N allows N + 1 attempts.
TEST(RetryJoin, GivesUpAfterMaximumAttempts) {
  RetryJoinFixture f;
  RetryJoin retry = f.retry(1);
  retry.start();
  f.wait();
  EXPECT_EQ(f.tries, 2);
  EXPECT_TRUE(f.exhausted);
}

TEST(RetryJoin, StopsAfterFirstSuccess) {
  RetryJoinFixture f;
  f.works_at = 3;
  RetryJoin retry = f.retry(0);
  retry.start();
  f.wait();
  EXPECT_EQ(f.tries, 3);
  EXPECT_FALSE(f.exhausted);
  EXPECT_TRUE(f.lines.back().ends_with("agent: Join completed. Synced with 1 initial agents"));
}

}  // namespace
}  // namespace starling::member
