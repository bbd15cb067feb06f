#include "agent/base/script.h"

#include <errno.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <optional>

#include "tests/agent/timeouts.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using End = ScriptResult::End;

// Short limits, so that termination tests take a fraction of a second. The time limit is only a
// safety net.
ScriptLimits quick() {
  ScriptLimits limits;
  limits.time_limit = seconds(60);
  limits.term_grace = milliseconds(300);
  limits.linger = milliseconds(100);
  return limits;
}

// Returns shell commands that wait for a file, giving up after at least a minute.
std::string wait_for_file(const std::string& file) {
  return "i=0; until test -e " + file + " || test $((i+=1)) -gt 3000; do sleep 0.02; done; ";
}

class ScriptTest : public testing::Test {
 protected:
  void SetUp() override {
    ::signal(SIGPIPE, SIG_IGN);
    before_ = open_descriptors();
  }
  void TearDown() override {
    EXPECT_EQ(::waitpid(-1, nullptr, WNOHANG), -1);
    EXPECT_EQ(errno, ECHILD) << "a running or zombie child remains";
    EXPECT_EQ(open_descriptors(), before_);
  }
  // Destroys the runner only after the script has exited. A killed script may outlive its result.
  ScriptResult run(const std::string& command, std::string input = "",
                   ScriptLimits limits = quick()) {
    EventLoop loop;
    ScriptRunner runner(loop, limits);
    ScriptResult result = run_on(loop, runner, command, std::move(input));
    EXPECT_TRUE(poll_until(loop, [] { return !has_child(); }));
    return result;
  }
  // Uses a short time limit, raised until the script has written `bytes_min` bytes before it.
  ScriptResult run_to_limit(const std::string& command, std::uint64_t bytes_min = 1) {
    ScriptLimits limits = quick();
    limits.time_limit = milliseconds(150);
    ScriptResult result = run(command, "", limits);
    while (result.output_bytes < bytes_min && limits.time_limit < seconds(30)) {
      limits.time_limit *= 4;
      result = run(command, "", limits);
    }
    return result;
  }
  ScriptResult run_on(EventLoop& loop, ScriptRunner& runner, const std::string& command,
                      std::string input = "") {
    slow_calls_ = start_calls_ = 0;
    std::optional<ScriptResult> result;
    runner.run({command, environment_, std::move(input)},
               {.on_slow =
                    [this] {
                      ++slow_calls_;
                      directory_.write("slow", "");
                    },
                .on_start = [this] { ++start_calls_; },
                .on_end = [&](ScriptResult ended) { result = std::move(ended); }});
    EXPECT_FALSE(result);
    while (!result) loop.run_once(seconds(1));
    EXPECT_EQ(start_calls_, 1);
    return std::move(*result);
  }
  static void poll_for(EventLoop& loop, Duration duration) {
    const Instant until = EventLoop::now() + duration;
    while (EventLoop::now() < until) loop.run_once(milliseconds(10));
  }
  // Gives up after a minute.
  template <class Done>
  static bool poll_until(EventLoop& loop, Done done) {
    const Instant give_up = EventLoop::now() + seconds(60);
    while (!done()) {
      if (EventLoop::now() > give_up) return false;
      loop.run_once(milliseconds(10));
    }
    return true;
  }

  static int open_descriptors() {
    int count = 0;
    for (int fd = 0; fd < 256; ++fd) count += ::fcntl(fd, F_GETFD) != -1;
    return count;
  }
  static bool alive(pid_t pid) { return ::kill(pid, 0) == 0; }
  static bool has_child() {
    siginfo_t info{};
    return ::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
  }

  const test::TemporaryDirectory directory_;
  const std::string marker_ = directory_.path("mark"), go_ = directory_.path("go");
  std::vector<std::string> environment_ = {"PATH=/usr/bin:/bin"};
  int slow_calls_ = 0, start_calls_ = 0;

 private:
  int before_ = 0;
};

TEST_F(ScriptTest, ReturnsOutputOfBothStreamsAndTheStatus) {
  const ScriptResult result = run("echo out; echo err >&2; exit 3");
  EXPECT_EQ(result.end, End::exited);
  EXPECT_EQ(result.status, 3);
  EXPECT_EQ(result.output, "out\nerr\n");
  EXPECT_EQ(result.output_bytes, 8u);
  EXPECT_FALSE(result.succeeded());
  EXPECT_EQ(to_text(result), "exit status 3");
  EXPECT_TRUE(run("true").succeeded());
}

TEST_F(ScriptTest, WritesEntireInput) {
  std::string input;
  for (int line = 0; line < 100000; ++line) input += std::to_string(line) + "\n";
  const ScriptResult result = run("wc -c", input);
  EXPECT_TRUE(result.succeeded());
  EXPECT_EQ(std::stoul(result.output), input.size());
  EXPECT_EQ(run("cat", "short\n").output, "short\n");
  EXPECT_EQ(run("cat").output, "");
}

TEST_F(ScriptTest, ToleratesScriptThatClosesInput) {
  const ScriptResult result = run("exec 0<&-; sleep 0.1; echo done", std::string(1 << 20, 'x'));
  EXPECT_TRUE(result.succeeded());
  EXPECT_EQ(result.output, "done\n");
}

TEST_F(ScriptTest, KeepsTheLastPartOfABigOutput) {
  const ScriptResult result =
      run("i=0; while [ $i -lt 20000 ]; do echo line $i; i=$((i+1)); done; echo end");
  EXPECT_TRUE(result.succeeded());
  EXPECT_EQ(result.output.size(), 8192u);
  EXPECT_TRUE(result.output.ends_with("line 19999\nend\n"));
  EXPECT_GT(result.output_bytes, 100000u);
}

TEST_F(ScriptTest, EchoesWhatIsLargerThanAnyPipe) {
  const ScriptResult result = run("cat", std::string(3 << 20, 'y'));
  EXPECT_TRUE(result.succeeded());
  EXPECT_EQ(result.output_bytes, std::uint64_t{3} << 20);
}

TEST_F(ScriptTest, LastDuplicateEnvironmentVariableWins) {
  environment_.push_back("A=first");
  environment_.push_back("B=x y=z");
  environment_.push_back("A=last");
  EXPECT_EQ(run("echo \"$A/$B/$HOME/\"; env | grep -c ^A=").output, "last/x y=z//\n1\n");
}

TEST_F(ScriptTest, StartsWithCleanSignalsAndDescriptors) {
  int leak[2];
  ASSERT_EQ(::pipe(leak), 0);  // without close-on-exec
  const int high = ::fcntl(leak[0], F_DUPFD, 50);
  EXPECT_EQ(run("ls /proc/self/fd | tr '\\n' ' '").output, "0 1 2 3 ");  // ls itself opens 3
  // Disregard the C library's internal signals 32 and 33.
  EXPECT_EQ(
      run("grep -E 'Sig(Blk|Ign)' /proc/self/status | grep -Ev ':.0000000(000000000|180000000)$'")
          .output,
      "");
  for (const int fd : {leak[0], leak[1], high}) ::close(fd);
}

TEST_F(ScriptTest, ReportsTerminatingSignal) {
  const ScriptResult result = run("kill -9 $$");
  EXPECT_EQ(result.end, End::signalled);
  EXPECT_EQ(result.status, SIGKILL);
  EXPECT_EQ(to_text(result), "signal: killed");
}

TEST_F(ScriptTest, ReportsASlowScriptOnce) {
  ScriptLimits limits = quick();
  limits.slow_after = milliseconds(50);
  EXPECT_TRUE(run(wait_for_file(directory_.path("slow")) + "sleep 0.2", "", limits).succeeded());
  EXPECT_EQ(slow_calls_, 1);
  limits.slow_after = seconds(60);
  EXPECT_TRUE(run("true", "", limits).succeeded());
  EXPECT_EQ(slow_calls_, 0);
}

TEST_F(ScriptTest, EndsAScriptAtItsTimeLimit) {
  const ScriptResult result = run_to_limit("echo before; sleep 300; echo after");
  EXPECT_EQ(result.end, End::timed_out);
  EXPECT_EQ(result.output, "before\n");
  EXPECT_GE(result.elapsed, milliseconds(150));
  EXPECT_LT(result.elapsed, seconds(150));
  EXPECT_EQ(to_text(result), "time limit exceeded");
}

TEST_F(ScriptTest, KillsScriptThatIgnoresSigterm) {
  const ScriptResult result = run_to_limit("trap '' TERM; echo deaf; while :; do sleep 1; done");
  EXPECT_EQ(result.end, End::timed_out);
  EXPECT_GE(result.elapsed, milliseconds(400));
  EXPECT_LT(result.elapsed, seconds(150));
}

TEST_F(ScriptTest, KillsWholeProcessGroupAtTimeLimit) {
  const ScriptResult result =
      run_to_limit("sh -c 'trap \"\" TERM; echo $$; while :; do sleep 1; done' & wait");
  EXPECT_EQ(result.end, End::timed_out);
  const auto child = static_cast<pid_t>(std::stol(result.output));
  // init may need a moment to reap the child.
  EXPECT_TRUE(eventually([&] { return !alive(child); }));
}

TEST_F(ScriptTest, StopsScriptWithEndlessOutput) {
  const ScriptResult result = run_to_limit("yes", 8192);
  EXPECT_EQ(result.end, End::timed_out);
  EXPECT_EQ(result.output.size(), 8192u);
  EXPECT_LT(result.elapsed, seconds(150));
}

TEST_F(ScriptTest, DoesNotWaitForBackgroundProcesses) {
  const ScriptResult result = run("sleep 300 & echo $!");
  EXPECT_TRUE(result.succeeded());
  EXPECT_LT(result.elapsed, seconds(60));
  const auto left = static_cast<pid_t>(std::stol(result.output));
  EXPECT_TRUE(alive(left));
  ::kill(left, SIGKILL);
}

TEST_F(ScriptTest, CollectsOutputDuringLinger) {
  ScriptLimits limits = quick();
  limits.linger = seconds(60);
  const ScriptResult result = run("(sleep 0.2; echo late) & echo early", "", limits);
  EXPECT_TRUE(result.succeeded());
  EXPECT_EQ(result.output, "early\nlate\n");
  EXPECT_LT(result.elapsed, seconds(50));
}

TEST_F(ScriptTest, TimeLimitDoesNotApplyAfterShellExits) {
  ScriptLimits limits = quick();
  limits.time_limit = seconds(2);
  limits.linger = seconds(60);
  const ScriptResult result = run("(sleep 2.5; echo late) & exit 0", "", limits);
  EXPECT_TRUE(result.succeeded());
  EXPECT_EQ(result.output, "late\n");
}

// Writing to a pipe without a reader would kill the process.
TEST_F(ScriptTest, BackgroundProcessCanKeepWriting) {
  EventLoop loop;
  ScriptRunner runner(loop, quick());
  const ScriptResult result =
      run_on(loop, runner,
             "(" + wait_for_file(go_) + "echo hi; echo there; touch " + marker_ + ") & echo early");
  EXPECT_EQ(result.output, "early\n");
  directory_.write("go", "");
  EXPECT_TRUE(poll_until(loop, [&] { return std::filesystem::exists(marker_); }))
      << "it was killed";
}

TEST_F(ScriptTest, ScriptSurvivesRunnerDestruction) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  {
    EventLoop loop;
    ScriptRunner runner(loop, quick());
    runner.run({wait_for_file(go_) + "echo hi; seq 100000; touch " + marker_, environment_, ""},
               {.on_end = [](const ScriptResult&) { ADD_FAILURE(); }});
    poll_for(loop, milliseconds(50));
  }
  directory_.write("go", "");
  EXPECT_TRUE(eventually([&] { return std::filesystem::exists(marker_); })) << "it was killed";
  while (::waitpid(-1, nullptr, 0) > 0) {  // reaps the script and its drain process
  }
  ::prctl(PR_SET_CHILD_SUBREAPER, 0);
}

TEST_F(ScriptTest, DrainsOutputsBeyondDetachedLimit) {
  ScriptLimits limits = quick();
  limits.linger = {};
  limits.detached_max = 1;
  EventLoop loop;
  ScriptRunner runner(loop, limits);
  for (int i = 0; i < 3; ++i) {
    run_on(loop, runner,
           "(" + wait_for_file(go_) + "echo hi; echo there; echo >>" + marker_ + ") &");
  }
  directory_.write("go", "");
  EXPECT_TRUE(poll_until(loop, [&] { return directory_.read("mark").size() == 3; }));
}

// PID 1 of a container inherits every orphan.
TEST_F(ScriptTest, ReapsOrphansAndKeepsOwnChildsExitStatus) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  {
    EventLoop loop;
    ScriptRunner runner(loop, quick());
    runner.adopt_orphans();
    const auto orphan = static_cast<pid_t>(
        std::stol(run_on(loop, runner, "sleep 0.2 >/dev/null 2>&1 & echo $!").output));
    EXPECT_EQ(run_on(loop, runner, "sleep 1.3; exit 7").status, 7);
    EXPECT_TRUE(poll_until(loop, [&] { return !alive(orphan); })) << "a zombie";
  }
  ::prctl(PR_SET_CHILD_SUBREAPER, 0);
}

TEST_F(ScriptTest, DoesNotReapChildOfAnotherRunner) {
  EventLoop loop, other_loop;
  ScriptRunner adopter(loop, quick()), other(other_loop, quick());
  adopter.adopt_orphans();
  std::optional<int> status;
  other.run({"exit 7", environment_, ""},
            {.on_end = [&](const ScriptResult& result) { status = result.status; }});
  run_on(loop, adopter, "sleep 1.3");
  EXPECT_TRUE(poll_until(other_loop, [&] { return status.has_value(); }));
  EXPECT_EQ(status, 7);
}

TEST_F(ScriptTest, RunsScriptsConcurrently) {
  EventLoop loop;
  ScriptRunner runner(loop, quick());
  std::vector<std::string> ends;
  const auto record = [&](const ScriptResult& result) {
    ends.push_back(result.output);
    directory_.write("go", "");  // unblocks the first script
  };
  runner.run({wait_for_file(go_) + "echo first", environment_, ""}, {.on_end = record});
  runner.run({"echo second", environment_, ""}, {.on_end = record});
  while (ends.size() < 2) loop.run_once(seconds(1));
  EXPECT_EQ(ends, (std::vector<std::string>{"second\n", "first\n"}));
}

TEST_F(ScriptTest, FailsToStartWithoutFreeDescriptors) {
  EventLoop loop;
  ScriptRunner runner(loop, quick());
  rlimit before{};
  ::getrlimit(RLIMIT_NOFILE, &before);
  rlimit few = before;
  few.rlim_cur = 3;
  ::setrlimit(RLIMIT_NOFILE, &few);
  const ScriptResult result = run_on(loop, runner, "true");
  ::setrlimit(RLIMIT_NOFILE, &before);
  EXPECT_EQ(result.end, End::not_started);
  EXPECT_EQ(to_text(result), "not started: Too many open files");
}

TEST_F(ScriptTest, RunsWithoutATimeLimit) {
  ScriptLimits limits = quick();
  limits.time_limit = {};
  EXPECT_TRUE(run("sleep 0.1", "", limits).succeeded());
}

TEST_F(ScriptTest, WorksWhenTheStandardDescriptorsAreClosed) {
  const int saved = ::dup(0);
  ::close(0);
  const ScriptResult result = run("cat", "through\n");
  ::dup2(saved, 0);
  ::close(saved);
  EXPECT_EQ(result.output, "through\n");
}

TEST_F(ScriptTest, UnknownCommandExitsWith127) {
  const ScriptResult result = run("/no/such/program");
  EXPECT_EQ(result.end, End::exited);
  EXPECT_EQ(result.status, 127);
  EXPECT_NE(result.output.find("/no/such/program"), std::string::npos);
}

}  // namespace
}  // namespace starling::agent
