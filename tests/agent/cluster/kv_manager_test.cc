#include "agent/cluster/kv_manager.h"

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using std::chrono::milliseconds;

// A KvManager without an engine. Outgoing messages are only counted.
struct MapFixture : order::DirectSender {
  test::TemporaryDirectory directory;
  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  Config config;
  std::vector<std::string> changes;
  std::size_t messages = 0;
  std::optional<KvManager> map;

  explicit MapFixture(std::optional<order::MapFile> file = {}) {
    config.node_name = "a";
    config.kv_file = directory.path("map");
    start(std::move(file));
  }
  void start(std::optional<order::MapFile> file) {
    map.emplace(KvManager::Parts{.config = config,
                                 .loop = loop,
                                 .log = log,
                                 .post = *this,
                                 .on_change =
                                     [this](const KvChange& change) {
                                       changes.push_back(change.key + "=" + change.value +
                                                         (change.deleted ? " deleted" : ""));
                                     }},
                std::move(file));
  }
  void send(std::string_view, Bytes) override { ++messages; }
  void send_to_random_peer(Bytes) override { ++messages; }
  void reply(const order::ReplyTo&, Bytes) override { ++messages; }

  // Executes a request and returns a short form of the response.
  std::string ask(const std::string& operation, const std::string& key,
                  const std::string& value = {}) {
    const auto answer = map->handle({.operation = operation, .key = key, .value = value});
    if (!answer) return answer.error();
    std::string text;
    for (const KvEntry& entry : answer->entries) text += entry.key + "=" + entry.value + " ";
    return operation == "sum" ? std::to_string(answer->total) : text;
  }
  void receive_sums(std::uint64_t total, std::size_t times) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    order::put_map_sums({.total = total, .parts = {}}, out);
    for (; times > 0; --times) map->take({.proven = true}, out.written());
  }
  void run(Duration duration) {
    const Instant end = EventLoop::now() + duration;
    while (EventLoop::now() < end) loop.run_once(milliseconds(20));
  }
  // Bounded by loop iterations, not by time: after ten seconds the manager stops waiting for peers.
  template <class Done>
  bool run_until(Done done) {
    for (int i = 0; i < 200 && !done(); ++i) loop.run_once(milliseconds(20));
    return done();
  }
};

std::optional<order::MapFile> file_written_at(Hlc hlc) {
  order::LwwMap map({});
  EXPECT_TRUE(map.write({.key = "old", .value = "1", .writer = "z"}, Hlc{1}));
  return *order::MapFile::read(write_map_file(map, hlc));
}

TEST(KvManager, ExecutesClientRequests) {
  MapFixture f;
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
  Tags numbers;
  f.map->add_stats(numbers);
  EXPECT_EQ(numbers["kv_keys"], "1");
  EXPECT_EQ(numbers["kv_keys_deleted"], "1");
}

TEST(KvManager, SendsMessagesOnlyWhenPeersExist) {
  MapFixture f;
  f.ask("set", "a", "1");
  f.run(milliseconds(50));
  EXPECT_EQ(f.messages, 0U);
  f.map->set_members(5);
  f.ask("set", "b", "1");
  EXPECT_TRUE(f.run_until([&] { return f.messages >= 6; }))
      << "one request and five copies of the update";
}

TEST(KvManager, RestoresEntriesAfterRestart) {
  MapFixture f;
  f.ask("set", "a", "1");
  f.map->stop();
  auto file = order::MapFile::read(f.directory.read("map"));
  ASSERT_TRUE(file) << file.error();
  f.start(std::move(*file));
  EXPECT_EQ(f.ask("get", "a"), "a=1 ");
}

TEST(KvManager, MergesStaleFileIfPeersAreEmpty) {
  MapFixture f(file_written_at(Hlc{5}));
  f.map->set_members(2);
  EXPECT_EQ(f.ask("list", ""), "");
  f.receive_sums(0, order::KvReplica::responses_min);
  EXPECT_TRUE(f.run_until([&] { return f.ask("list", "") == "old=1 "; }));
  EXPECT_EQ(f.changes, (std::vector<std::string>{"old=1"})) << "watchers are notified";
}

TEST(KvManager, IgnoresStaleFileIfPeersHaveEntries) {
  MapFixture f(file_written_at(Hlc{5}));
  f.map->set_members(2);
  f.receive_sums(7, 1);
  f.receive_sums(0, order::KvReplica::responses_min);
  EXPECT_TRUE(f.run_until([&] {
    return std::ranges::any_of(f.log.ring(), [](const LogLine& line) {
      return line.text.find("is older than a day") != std::string::npos;
    });
  }));
  EXPECT_EQ(f.ask("list", ""), "");
}

TEST(KvManager, LogsErrorIfFileIsNotWritable) {
  MapFixture f;
  f.config.kv_file = f.directory.path("no/directory");
  f.start({});
  f.map->stop();  // no key has been written yet
  EXPECT_TRUE(std::ranges::any_of(f.log.ring(), [](const LogLine& line) {
    return line.text.find("agent: kv: open ") != std::string::npos;
  }));
}

}  // namespace
}  // namespace starling::agent
