#include "agent/base/log/async_output.h"

#include <algorithm>
#include <array>
#include <ostream>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/file.h"
#include "tests/agent/timeouts.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// The default `drain_timeout` is long, so that a busy machine does not lose lines.
AsyncOutput::Options quick_output(std::chrono::milliseconds drain_timeout = 60s) {
  return {.waiting_bytes_max = 1 << 16,
          .retry_interval = 5ms,
          .drain_timeout = drain_timeout,
          .loss_text = [](std::uint64_t lines) { return "lost " + std::to_string(lines) + "\n"; }};
}

struct Pipe {
  io::File reader, writer;
  explicit Pipe(int flags = 0) {
    std::array<int, 2> ends{};
    EXPECT_EQ(pipe2(ends.data(), O_CLOEXEC | flags), 0);
    reader = io::File(ends[0]);
    writer = io::File(ends[1]);
  }
};

// Leaks the descriptor. A detached thread may write after the test has ended, so the descriptor
// number must not be reused.
int never_closed(io::File& file) {
  return file.release();
}

// Appends the available input. Returns false if none arrives within a minute.
bool read_more(const io::File& file, std::string& text) {
  pollfd entry{.fd = file.descriptor(), .events = POLLIN, .revents = 0};
  if (poll(&entry, 1, 60'000) != 1) return false;
  std::array<char, 65'536> chunk;
  const ssize_t count = read(file.descriptor(), chunk.data(), chunk.size());
  if (count > 0) text.append(chunk.data(), static_cast<std::size_t>(count));
  return count > 0;
}

// Reads until all writers have closed the pipe.
std::string read_output_to_end(const io::File& file) {
  std::string all;
  std::array<char, 4096> chunk;
  for (ssize_t count = 1; count != 0;) {
    count = read(file.descriptor(), chunk.data(), chunk.size());
    if (count > 0) all.append(chunk.data(), static_cast<std::size_t>(count));
  }
  return all;
}

// Checks that the line numbers are consecutive, allowing for reported drops. Returns the total.
std::uint64_t count_with_losses(std::string_view text) {
  std::uint64_t next = 0;
  while (!text.empty()) {
    const std::string line(text.substr(0, text.find('\n')));
    text.remove_prefix(line.size() + 1);
    if (line.starts_with("lost ")) {
      next += std::stoull(line.substr(5));
    } else {
      EXPECT_EQ(line, std::to_string(next));
      ++next;
    }
  }
  return next;
}

TEST(AsyncOutput, WritesEverythingInOrder) {
  Pipe pipe;
  std::thread writing([&] {
    {
      AsyncOutput buffer(pipe.writer.descriptor(), quick_output());
      std::ostream out(&buffer);
      for (int i = 0; i < 1000; ++i) out << i << "\n" << std::flush;
      out << "no flush";
    }
    pipe.writer.close();
  });
  const std::string text = read_output_to_end(pipe.reader);
  writing.join();
  ASSERT_TRUE(text.ends_with("999\nno flush"));
  EXPECT_EQ(count_with_losses(text.substr(0, text.size() - 8)), 1000U);
}

// Writes more than the pipe and the queue can hold, without a reader. The stream must not block or
// fail, and must resume when reading starts. Another process may make a shared pipe non-blocking.
TEST(AsyncOutput, ResumesAndReportsDroppedLines) {
  for (const int flags : {0, O_NONBLOCK}) {
    Pipe pipe(flags);
    std::string text;
    std::uint64_t lines = 0;
    {
      AsyncOutput buffer(pipe.writer.descriptor(), quick_output());
      std::ostream out(&buffer);
      while (lines < 100'000) out << lines++ << "\n" << std::flush;
      EXPECT_TRUE(out.good());
      // Each line is either written or counted as dropped, depending on the thread's progress.
      while (text.find("lost") == std::string::npos && read_more(pipe.reader, text)) {
        out << lines++ << "\n" << std::flush;
      }
      EXPECT_NE(text.find("lost"), std::string::npos);
      // Once everything has been read, the queue is empty and the next line is written.
      while (!text.ends_with('\n') || count_with_losses(text) < lines) {
        if (!read_more(pipe.reader, text)) break;
      }
      out << lines++ << "\n" << std::flush;
    }
    pipe.writer.close();
    text += read_output_to_end(pipe.reader);
    EXPECT_EQ(count_with_losses(text), lines);
    EXPECT_TRUE(text.ends_with("\n" + std::to_string(lines - 1) + "\n"));
  }
}

TEST(AsyncOutput, ResumesAfterFullDisk) {
  const test::TemporaryDirectory directory;
  const io::File out_file(open("/dev/full", O_WRONLY | O_CLOEXEC));
  {
    AsyncOutput buffer(out_file.descriptor(), quick_output());
    std::ostream out(&buffer);
    out << "before\n" << std::flush;
    std::this_thread::sleep_for(20ms);
    out << "during\n" << std::flush;
    EXPECT_TRUE(out.good());
    const io::File log_file(
        open(directory.path("log").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    dup2(log_file.descriptor(), out_file.descriptor());
    out << "after\n" << std::flush;
  }
  EXPECT_EQ(directory.read("log"), "before\nduring\nafter\n");
}

TEST(AsyncOutput, StalledReaderDoesNotBlockDestructor) {
  Pipe pipe;
  AsyncOutput buffer(never_closed(pipe.writer), quick_output(50ms));
  std::ostream(&buffer) << std::string(1 << 17, 'x') << std::flush;  // twice the pipe's capacity
}

// A large metrics dump can exceed the queue limit.
TEST(AsyncOutput, EmptyQueueAcceptsOversizedFlush) {
  Pipe pipe;
  const std::string text(10 * quick_output().waiting_bytes_max, 'x');
  std::thread writing([&] {
    {
      AsyncOutput buffer(pipe.writer.descriptor(), {.waiting_bytes_max = 1, .drain_timeout = 60s});
      std::ostream(&buffer) << text << std::flush;
    }
    pipe.writer.close();
  });
  EXPECT_EQ(read_output_to_end(pipe.reader).size(), text.size());
  writing.join();
}

// Runs in a child process, whose exit kills the background thread.
TEST(AsyncOutput, SlowReaderReceivesFinalOutput) {
  const std::string text(1 << 18, 'x');
  std::size_t count = 0;
  // On a busy machine the reader may stall and be abandoned. Retry with longer times.
  for (std::chrono::milliseconds pause = 100ms; pause < 2s && count < text.size(); pause *= 2) {
    Pipe pipe;
    await_end_of_other_threads();
    const pid_t child = fork();
    if (child == 0) {
      {
        AsyncOutput buffer(pipe.writer.descriptor(), {.drain_timeout = 20 * pause});
        std::ostream(&buffer) << text << std::flush;
      }
      _exit(0);
    }
    pipe.writer.close();
    count = 0;
    std::array<char, 4096> chunk;
    for (int i = 0; i < 30; ++i) {
      std::this_thread::sleep_for(pause);
      const ssize_t got = read(pipe.reader.descriptor(), chunk.data(), chunk.size());
      count += static_cast<std::size_t>(std::max<ssize_t>(got, 0));
    }
    count += read_output_to_end(pipe.reader).size();
    EXPECT_EQ(waitpid(child, nullptr, 0), child);
  }
  EXPECT_EQ(count, text.size());
}

TEST(AsyncOutput, ClosedReaderDoesNotFailStream) {
  Pipe pipe;
  pipe.reader.close();
  AsyncOutput buffer(never_closed(pipe.writer), quick_output(50ms));
  std::ostream out(&buffer);
  out << "no reader\n" << std::flush;
  EXPECT_TRUE(out.good());
}

}  // namespace
}  // namespace starling::agent
