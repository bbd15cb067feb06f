#include "agent/host/process_watch.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/agent/child_process.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct ProcessWatchFixture {
  EventLoop loop;
  std::vector<std::string> changes;
  ProcessWatch watch{
      loop,
      {.on_start = [this](const std::string& name) { changes.push_back("+" + name); },
       .on_end = [this](const std::string& name) { changes.push_back("-" + name); }},
      1ms};
  const test::TemporaryDirectory directory;

  // Waits for `count` changes and returns them.
  std::vector<std::string> wait_for(std::size_t count) {
    const Instant until = EventLoop::now() + 60s;
    while (changes.size() < count && EventLoop::now() < until) loop.run_once(1s);
    return std::exchange(changes, {});
  }
  // Returns true if no change is reported within 50 ms.
  bool no_changes() {
    for (const Instant until = EventLoop::now() + 50ms; EventLoop::now() < until;)
      loop.run_once(5ms);
    return changes.empty();
  }
  void write_pid(const ChildProcess& process) {
    directory.write("pid", std::to_string(process.pid()) + "\n");
  }
};

using Changes = std::vector<std::string>;

TEST(ProcessWatch, ReportsExitOnce) {
  ProcessWatchFixture f;
  ChildProcess web, db, other;
  for (const auto& [name, process] : {std::pair("web", &web), {"db", &db}, {"other", &other}}) {
    auto found = f.watch.find(process->pid());
    ASSERT_TRUE(found) << found.error();
    f.watch.watch(name, std::move(*found));
  }
  EXPECT_TRUE(f.no_changes());
  web.become_zombie();
  EXPECT_EQ(f.wait_for(1), Changes{"-web"});
  f.watch.forget("db");
  db.end();
  EXPECT_TRUE(f.no_changes());
}

TEST(ProcessWatch, FindRejectsExitedAndInvalidPids) {
  ProcessWatchFixture f;
  const ChildProcess zombie;
  zombie.become_zombie();
  ChildProcess gone;
  const std::uint64_t gone_pid = gone.pid();
  gone.end();
  for (const std::uint64_t pid : {zombie.pid(), gone_pid, std::uint64_t{1} << 40}) {
    EXPECT_EQ(f.watch.find(pid).error(), "no such process: " + std::to_string(pid));
  }
  EXPECT_TRUE(f.watch.find(1)) << "another user's process can be watched";
}

TEST(ProcessWatch, FollowsPidFileAcrossRestarts) {
  ProcessWatchFixture f;
  ChildProcess first, second, third;
  f.watch.follow("web", f.directory.path("pid"));
  EXPECT_TRUE(f.no_changes());
  f.write_pid(first);
  EXPECT_EQ(f.wait_for(1), Changes{"+web"});
  first.end();
  EXPECT_EQ(f.wait_for(1), Changes{"-web"});
  EXPECT_TRUE(f.no_changes());
  f.write_pid(second);
  EXPECT_EQ(f.wait_for(1), Changes{"+web"});
  // The process starts its successor before it exits.
  f.write_pid(third);
  second.end();
  EXPECT_TRUE(f.no_changes());
  third.end();
  EXPECT_EQ(f.wait_for(1), Changes{"-web"});
}

TEST(ProcessWatch, StartAgainRepeatsOnStart) {
  ProcessWatchFixture f;
  ChildProcess process;
  f.write_pid(process);
  f.watch.follow("web", f.directory.path("pid"));
  EXPECT_EQ(f.wait_for(1), Changes{"+web"});
  f.watch.start_again("web");
  EXPECT_EQ(f.wait_for(1), Changes{"+web"});
}

TEST(ProcessWatch, InvalidPidFilesAreIgnoredWithoutBlocking) {
  ProcessWatchFixture f;
  const ChildProcess process;
  f.directory.write("empty", "");
  f.directory.write("words", "none");
  f.directory.write("zero", "0");
  f.directory.write("negative", "-1");
  ASSERT_EQ(::mkfifo(f.directory.path("pipe").c_str(), 0600), 0);
  for (const char* const name : {"", "empty", "words", "zero", "negative", "pipe", "missing"}) {
    f.watch.follow(std::string("of ") + name, f.directory.path(name));
  }
  EXPECT_TRUE(f.no_changes());
  f.directory.write("words", " \n" + std::to_string(process.pid()) + "\nand more");
  EXPECT_EQ(f.wait_for(1), Changes{"+of words"});
}

}  // namespace
}  // namespace starling::agent
