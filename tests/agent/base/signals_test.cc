#include "agent/base/signals.h"

#include <csignal>

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(Signals, TakeReturnsPendingSignals) {
  sigset_t before;
  pthread_sigmask(SIG_SETMASK, nullptr, &before);
  {
    Signals signals;
    EXPECT_EQ(signals.take(), std::nullopt);
    raise(SIGHUP);
    raise(SIGINT);
    std::optional<int> first = signals.take();
    std::optional<int> second = signals.take();
    ASSERT_TRUE(first && second);
    EXPECT_EQ(*first + *second, SIGHUP + SIGINT);
    EXPECT_EQ(signals.take(), std::nullopt);
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

TEST(Signals, ResetsInheritedMaskAndSigchld) {
  sigset_t before, inherited;
  sigemptyset(&inherited);
  sigaddset(&inherited, SIGCHLD);
  sigaddset(&inherited, SIGTSTP);
  pthread_sigmask(SIG_SETMASK, &inherited, &before);
  std::signal(SIGCHLD, SIG_IGN);
  {
    const Signals signals;
    sigset_t now;
    pthread_sigmask(SIG_SETMASK, nullptr, &now);
    EXPECT_FALSE(sigismember(&now, SIGCHLD) || sigismember(&now, SIGTSTP));
    EXPECT_EQ(std::signal(SIGCHLD, SIG_DFL), SIG_DFL);
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

TEST(Signals, NamesMatchGo) {
  EXPECT_EQ(signal_text(SIGINT), "interrupt");
  EXPECT_EQ(signal_text(SIGTERM), "terminated");
  EXPECT_EQ(signal_text(SIGHUP), "hangup");
}

}  // namespace
}  // namespace starling::agent
