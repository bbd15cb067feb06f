#include "agent/cli/interrupt.h"

#include <gtest/gtest.h>
#include <poll.h>

namespace starling::agent::cli {
namespace {

bool readable(const InterruptDescriptor& interrupt) {
  pollfd entry{.fd = interrupt.descriptor(), .events = POLLIN, .revents = 0};
  return poll(&entry, 1, 0) == 1;
}

TEST(InterruptDescriptor, BecomesReadableAndSwallowsTheSignal) {
  {
    const InterruptDescriptor interrupt;
    EXPECT_FALSE(readable(interrupt));
    raise(SIGINT);
    EXPECT_TRUE(readable(interrupt));
  }
  // The signal was consumed above: it neither terminates the program nor reaches the next instance.
  const InterruptDescriptor next;
  EXPECT_FALSE(readable(next));
}

TEST(InterruptDescriptor, SecondSignalTerminatesProgram) {
  EXPECT_EXIT(
      {
        const InterruptDescriptor interrupt;
        raise(SIGINT);
        if (!interrupt.interrupted()) _exit(1);
        raise(SIGTERM);
        _exit(2);
      },
      testing::KilledBySignal(SIGTERM), "");
}

}  // namespace
}  // namespace starling::agent::cli
