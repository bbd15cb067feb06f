#include "agent/base/shell.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>

namespace starling::agent {
namespace {

std::string read_to_end(const io::File& file) {
  std::string text;
  for (;;) {
    pollfd ready{.fd = file.descriptor(), .events = POLLIN, .revents = 0};
    ::poll(&ready, 1, 60'000);
    std::array<char, 1024> chunk;
    const ssize_t got = ::read(file.descriptor(), chunk.data(), chunk.size());
    if (got <= 0) return text;
    text.append(chunk.data(), static_cast<std::size_t>(got));
  }
}

TEST(Shell, ConnectsInputAndOutput) {
  auto process = start_process(in_shell("cat; echo $A >&2; exit 3"),
                               {"PATH=/usr/bin:/bin", "A=1", "A=2"}, "in\n");
  ASSERT_TRUE(process);
  EXPECT_EQ(read_to_end(process->output), "in\n2\n");
  int status = 0;
  EXPECT_EQ(::waitpid(process->pid, &status, 0), process->pid);
  EXPECT_EQ(WEXITSTATUS(status), 3);
}

TEST(Shell, DrainsPipeInDetachedProcess) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe2(ends.data(), O_CLOEXEC), 0);
  drain_in_background(io::File(ends[0]));
  const io::File writer(ends[1]);
  const std::string much(1 << 20, 'x');
  EXPECT_EQ(::write(writer.descriptor(), much.data(), much.size()), 1 << 20);
  EXPECT_EQ(::waitpid(-1, nullptr, WNOHANG), -1)
      << "the reader must not be a child of this process";
}

}  // namespace
}  // namespace starling::agent
