#include "agent/base/dns/resolver.h"

#include <atomic>
#include <memory>
#include <thread>

#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/agent/timeouts.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

TEST(Resolver, AnswersInOrderOnTheLoop) {
  EventLoop loop;
  Resolver resolver(loop);
  std::vector<std::string> answers;
  const auto record = [&](const Resolver::Answer& answer) {
    answers.push_back(answer ? format_endpoint(answer->endpoints.at(0)) : answer.error());
    if (answers.size() == 3) loop.stop();
  };
  resolver.resolve("127.0.0.1", 7946, record);
  resolver.resolve("n/127.0.0.2:5", 7946, record);
  resolver.resolve("127.0.0.3:99999", 7946, record);
  EXPECT_TRUE(answers.empty());
  loop.after(60s, [&] { loop.stop(); });
  loop.run();
  EXPECT_EQ(answers, (std::vector<std::string>{"127.0.0.1:7946", "127.0.0.2:5",
                                               "address 99999: invalid port"}));
}

// An unresponsive name server delays one lookup, not those queued after it.
TEST(Resolver, RunsLookupsConcurrently) {
  const auto released = std::make_shared<std::atomic<bool>>(false);
  const auto look_up = [released](const std::string& text, std::uint16_t port) {
    while (text == "slow" && !*released) std::this_thread::sleep_for(1ms);
    return resolve_join_target(text == "slow" ? "127.0.0.9" : text, port);
  };
  EventLoop loop;
  Resolver resolver(loop, 2, look_up);
  std::vector<std::string> answers;
  const auto record = [&](const Resolver::Answer& answer) {
    answers.push_back(format_endpoint(answer->endpoints.at(0)));
  };
  resolver.resolve("slow", 1, record);
  resolver.resolve("127.0.0.2", 1, record);
  resolver.resolve("127.0.0.3", 1, record);
  for (int i = 0; i < 6000 && answers.size() < 2; ++i) loop.run_once(10ms);
  EXPECT_EQ(answers, (std::vector<std::string>{"127.0.0.2:1", "127.0.0.3:1"}));
  *released = true;
  for (int i = 0; i < 6000 && answers.size() < 3; ++i) loop.run_once(10ms);
  EXPECT_EQ(answers.back(), "127.0.0.9:1");
}

// A name server that accepts a connection and never responds would block the only thread forever.
TEST(Resolver, AbandonsLookupAfterTimeout) {
  const auto released = std::make_shared<std::atomic<bool>>(false);
  const auto look_up = [released](const std::string& text, std::uint16_t port) {
    while (text == "slow" && !*released) std::this_thread::sleep_for(1ms);
    return resolve_join_target(text == "slow" ? "127.0.0.9" : text, port);
  };
  EventLoop loop;
  Resolver resolver(loop, 1, look_up, 10ms);
  std::vector<std::string> answers;
  const auto record = [&](const Resolver::Answer& answer) {
    answers.push_back(answer ? format_endpoint(answer->endpoints.at(0)) : answer.error());
  };
  const std::vector<std::string> expected_results{"lookup slow: i/o timeout", "127.0.0.2:1"};
  resolver.resolve("slow", 1, record);
  resolver.resolve("127.0.0.2", 1, record);
  for (int i = 0; i < 3000 && answers.size() < 2; ++i) loop.run_once(10ms);
  EXPECT_EQ(answers, expected_results);
  *released = true;  // too late
  for (int i = 0; i < 10; ++i) loop.run_once(5ms);
  EXPECT_EQ(answers, expected_results);
}

TEST(Resolver, WithoutAThreadEachTargetGetsAnError) {
  await_end_of_other_threads();
  const pid_t child = fork();
  if (child == 0) {
    // RLIMIT_NPROC counts all threads of a user and does not apply to root.
    const rlimit one{.rlim_cur = 1, .rlim_max = 1};
    if (getuid() == 0 && setuid(65534) != 0) _exit(2);
    setrlimit(RLIMIT_NPROC, &one);
    EventLoop loop;
    Resolver resolver(loop);
    int errors = 0;
    for (int i = 0; i < 2; ++i) {
      resolver.resolve("127.0.0.1", 7946, [&](const Resolver::Answer& answer) {
        errors +=
            !answer && answer.error().starts_with("lookup 127.0.0.1: create thread: ") ? 1 : 0;
      });
    }
    for (int i = 0; i < 100 && errors < 2; ++i) loop.run_once(100ms);
    _exit(errors == 2 ? 0 : 1);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST(Resolver, DestructorDropsPendingLookups) {
  EventLoop loop;
  int answers = 0;
  std::atomic<int> begun = 0;
  std::atomic<bool> gone = false;
  auto token = std::make_shared<int>();  // released when the resolver's thread exits
  const std::weak_ptr<int> thread = token;
  {
    Resolver resolver(loop, 1, [&, kept = std::move(token)](const std::string&, std::uint16_t) {
      ++begun;
      while (!gone) std::this_thread::sleep_for(1ms);
      return Resolver::Answer(std::unexpected("too late"));
    });
    for (int i = 0; i < 3; ++i) {
      resolver.resolve("slow", 1, [&](const Resolver::Answer&) { ++answers; });
    }
    while (begun == 0) std::this_thread::sleep_for(1ms);
  }
  gone = true;
  while (!thread.expired()) std::this_thread::sleep_for(1ms);
  loop.run_once(0s);
  EXPECT_EQ(begun, 1);
  EXPECT_EQ(answers, 0);
}

}  // namespace
}  // namespace starling::agent
