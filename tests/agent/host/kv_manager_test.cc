#include "agent/host/kv_manager.h"

#include <gtest/gtest.h>

#include <fstream>

#include "tests/agent/host/kv_fixture.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

TEST(KvManager, ExecutesClientRequests) {
  KvFixture f;
  EXPECT_EQ(f.ask("set", "web/a", "1"), "web/a=1 ");
  EXPECT_EQ(f.ask("set", "web/b", "2"), "web/b=2 ");
  EXPECT_EQ(f.ask("get", "web/b"), "web/b=2 ");
  EXPECT_EQ(f.ask("list", "web/"), "web/a=1 web/b=2 ");
  EXPECT_EQ(f.ask("sum", ""), "3");
  EXPECT_EQ(f.ask("delete", "web/a"), "web/a= ");
  EXPECT_EQ(f.ask("get", "web/a"), "key not found: 'web/a'");
  EXPECT_EQ(f.ask("delete", "web/a"), "key not found: 'web/a'");
  EXPECT_EQ(f.ask("double", "web/a"), "unknown operation 'double'");
  EXPECT_EQ(f.changes, (std::vector<std::string>{"web/a=1", "web/b=2", "web/a= deleted"}));
  MetricSink sink;
  f.map->collect(sink);
  Tags numbers = sink.stats();
  EXPECT_EQ(numbers["kv_keys"], "1");
  EXPECT_EQ(numbers["kv_keys_deleted"], "1");
}

TEST(KvManager, TimerExpiresKey) {
  KvFixture f;
  ASSERT_TRUE(f.map->handle({.operation = "set", .key = "k", .ttl_ns = 1'000'000}));
  for (int i = 0; i < 100 && f.changes.size() < 2; ++i)
    f.loop.run_once(std::chrono::milliseconds(20));
  EXPECT_EQ(f.changes, (std::vector<std::string>{"k=", "k= deleted"}));
}

TEST(KvManager, AgentWithJoinTargetIsNotReadyUntilItHasCompared) {
  KvFixture f([&](Config& config) { config.retry_join = {"127.0.0.1:1"}; });
  for (const char* operation : {"get", "list", "sum"}) {
    EXPECT_TRUE(f.ask(operation, "k").starts_with("the KV replica is not ready")) << operation;
  }
  EXPECT_FALSE(f.map->handle({.operation = "list", .stale = true}).value().ready);
  f.hear_from_peer();
  EXPECT_EQ(f.ask("get", "k"), "key not found: 'k'");
  EXPECT_EQ(f.changes, std::vector<std::string>{"live"});
}

TEST(KvManager, RestoresEntriesAfterRestart) {
  const test::TemporaryDirectory directory;
  KvFixture f([&](Config& config) { config.kv_file = directory.path("map"); });
  f.ask("set", "a", "1");
  f.save();
  f.start(kv::MapFile::read(directory.read("map")).value());
  EXPECT_EQ(f.ask("get", "a"), "a=1 ");
}

TEST(KvManager, KeepsCopyOfDiscardedFile) {
  const test::TemporaryDirectory directory;
  kv::LwwMap old({});
  old.merge({.key = "old", .writer = "z"});
  const std::string content =
      write_map_file(old, {kv::Timestamp{5}, kv::HistoryId{7}, kv::Timestamp{4}});
  KvFixture f([&](Config& config) { config.kv_file = directory.path("map"); });
  std::ofstream(f.config.kv_file) << content;
  f.start(kv::MapFile::read(content).value());
  f.hear_from_peer(kv::HistoryId{7});
  f.save();
  EXPECT_EQ(directory.read("map.unused"), content);
  EXPECT_EQ(f.ask("list", ""), "");
}

TEST(KvManager, LogsAndCountsErrorIfFileIsNotWritable) {
  const test::TemporaryDirectory directory;
  KvFixture f([&](Config& config) { config.kv_file = directory.path("no/directory"); });
  f.save();  // no key has been written yet
  EXPECT_EQ(f.map->file_errors(), 1U);
  EXPECT_TRUE(std::ranges::any_of(f.log.ring(), [](const LogLine& line) {
    return line.text.find("Failed to write KV file: open ") != std::string::npos;
  }));
}

}  // namespace
}  // namespace starling::agent
