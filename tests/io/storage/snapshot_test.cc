#include "node/state/snapshot.h"

#include <csignal>

#include <gtest/gtest.h>
#include <sys/resource.h>

#include "io/storage/file_storage.h"
#include "tests/io/storage/text_snapshot.h"
#include "tests/node/member/fixture.h"
#include "tests/node/member/member_event.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/vectors.h"

namespace starling::io {
namespace {

using namespace std::chrono_literals;
using Nodes = std::map<std::string, std::string>;

using member::joined, member::member_event, node::Snapshot;

// A snapshot on a real file, in the virtual time of a simulated member.
struct SnapshotFixture {
  test::TemporaryDirectory directory;
  std::string path = directory.path("s");
  member::MemberFixture host{"host"};
  std::vector<std::string>& logged = host.lines;
  member::MembersMirror members{1000};
  Snapshot::Options options{.tick_interval = 5ms, .repair_interval = 20ms};
  Snapshot::Numbers numbers{.member_time = 1, .incarnation = 1};
  std::optional<FileStorage> storage;
  std::optional<Snapshot> snapshot;

  std::expected<node::Recovered, std::string> recover() {
    return storage.emplace(StatePaths{.snapshot = path}, [] {}).open_snapshot({}, {}, 0);
  }
  void open() {
    node::Recovered earlier = recover().value();
    snapshot.emplace(host.member().context(), *storage, members, std::move(earlier), options);
    snapshot->start([this] { snapshot->on_numbers(numbers); });
  }
  void member(const events::Member& event) {
    members.apply(event);
    snapshot->on_member(event);
    numbers.members_alive = static_cast<std::uint32_t>(members.size());
  }
  void close() {
    snapshot->stop();
    storage->finish(60s);
    snapshot.reset();
  }
  std::string text() { return directory.read("s"); }
  node::Recovered recovered(bool rejoin = false) {
    return recover_text(text(), {.rejoin_after_leave = rejoin});
  }
  bool wait_for(const std::function<bool()>& done) {
    for (int step = 0; step < 10'000 && !done(); ++step) {
      host.run_for(5ms);
      storage->finish(60s);
    }
    return done();
  }
};

TEST(Snapshot, WritesSameLinesAsSerf) {
  SnapshotFixture f;
  f.open();
  f.member(joined("a"));
  f.member(joined("b"));
  f.snapshot->on_user_event(3);
  f.snapshot->on_user_event(2);  // not newer
  f.member(member_event("b", MemberStatus::failed, MemberEventKind::failed));
  f.member(member_event("a", MemberStatus::alive, MemberEventKind::update));
  f.member(member_event("a", MemberStatus::leaving, std::nullopt));
  f.numbers.member_time = 6;
  f.numbers.query_time = 10;
  EXPECT_TRUE(f.wait_for([&] { return f.text().find("query-clock") != std::string::npos; }));
  f.close();
  EXPECT_EQ(f.text(),
            "# starling incarnation: 64\n"
            "alive: a 127.0.0.1:7946\nalive: b 127.0.0.1:7946\nnot-alive: b\n"
            "clock: 5\nquery-clock: 9\nevent-clock: 3\n");
}

// Clocks are sampled only twice per second; a query handled since then must not be handled again.
TEST(Snapshot, RecordsQueryTimeImmediately) {
  SnapshotFixture f;
  f.open();
  f.snapshot->on_query(4);
  f.snapshot->on_query(3);  // not newer
  f.close();
  EXPECT_EQ(f.text(), "# starling incarnation: 64\nquery-clock: 4\n");
}

TEST(Snapshot, ContinuesExistingFile) {
  SnapshotFixture f;
  f.directory.write("s", "alive: x 10.0.0.1:7946\nclock: 5\nevent-clock: 7\nquery-clock: 2\nclo");
  f.open();
  EXPECT_EQ(nodes_of(f.snapshot->recovered()), (Nodes{{"x", "10.0.0.1:7946"}}));
  EXPECT_EQ(f.snapshot->recovered().clock, 5U);
  f.numbers.member_time = 6;  // 5 was seen, and written before
  f.snapshot->on_user_event(7);
  f.close();
  EXPECT_EQ(f.text(),
            "alive: x 10.0.0.1:7946\nclock: 5\nevent-clock: 7\nquery-clock: 2\n"
            "# starling incarnation: 64\n");
}

// The lines that starling adds to a Serf snapshot are comments or standard records.
TEST(Snapshot, KeepsSerfFileReadableBySerf) {
  SnapshotFixture f;
  const test::ByteVector real = test::load_vector_file("real_snapshot_rejoin.snap");
  f.directory.write("s", std::string(as_text(real)));
  f.open();
  EXPECT_EQ(nodes_of(f.snapshot->recovered()), (Nodes{{"s2", "127.77.10.2:7946"}}));
  EXPECT_EQ(f.snapshot->recovered().clock, 6U);
  f.member(joined("s1"));
  f.close();
  EXPECT_TRUE(f.text().starts_with(as_text(real)));
  std::string added = f.text().substr(real.size());
  EXPECT_EQ(added, "# starling incarnation: 64\nalive: s1 127.0.0.1:7946\n");
}

TEST(Snapshot, WritesOnlyMemberClockAfterLeave) {
  SnapshotFixture f;
  f.open();
  f.member(joined("a"));
  f.snapshot->leave();
  f.snapshot->leave();
  f.member(joined("b"));
  f.snapshot->on_user_event(9);
  f.numbers = {.member_time = 4, .query_time = 8, .incarnation = 1};
  EXPECT_TRUE(f.wait_for([&] { return f.text().find("\nclock: ") != std::string::npos; }));
  f.close();
  EXPECT_EQ(f.text(), "# starling incarnation: 64\nalive: a 127.0.0.1:7946\nleave\nclock: 3\n");
  EXPECT_TRUE(f.recovered().nodes.empty());
  EXPECT_EQ(f.recovered(true).nodes.size(), 1U);
}

TEST(Snapshot, KeepsABoundAboveEveryIncarnation) {
  SnapshotFixture f;
  for (std::uint32_t run = 0; run < 3; ++run) {
    f.open();
    const std::uint32_t first = f.snapshot->recovered().incarnation + 1;
    std::uint32_t highest = first;
    for (; highest < first + 200; highest += 16) {
      f.numbers.incarnation = highest;
      f.snapshot->on_numbers(f.numbers);
    }
    f.close();
    EXPECT_GE(f.recovered().incarnation, highest - 16)
        << "the next run must start above the previous one";
    EXPECT_LE(f.recovered().incarnation, highest + 128);
  }
}

TEST(Snapshot, CursorsSurviveCompactionAndLeave) {
  SnapshotFixture f;
  f.options.compaction_bytes_min = 1000;
  f.open();
  f.snapshot->set_cursor("idle", "0-0");
  f.snapshot->set_cursor("removed", "1-1");
  for (int i = 0; i < 100; ++i) f.snapshot->set_cursor("busy", "1-" + std::to_string(i));
  EXPECT_TRUE(f.wait_for([&] { return f.snapshot->timings().compactions > 0; }));
  f.snapshot->set_cursor("removed", "");
  f.snapshot->leave();
  f.snapshot->set_cursor("late", "2-7,3-1@local");
  f.close();
  f.open();
  EXPECT_EQ(f.snapshot->recovered().cursors,
            (node::Cursors{{"busy", "1-99"}, {"idle", "0-0"}, {"late", "2-7,3-1@local"}}));
  EXPECT_TRUE(f.snapshot->recovered().warnings.empty());
}

TEST(Snapshot, CursorIsWrittenBeforeNextTick) {
  SnapshotFixture f;
  f.options.tick_interval = 1h;
  f.open();
  f.snapshot->set_cursor("a", "1-1");
  EXPECT_TRUE(f.wait_for([&] { return f.recovered().cursors.contains("a"); }));
}

TEST(Snapshot, CompactsWhenFileGrowsTooLarge) {
  SnapshotFixture f;
  f.options.compaction_bytes_min = 2000;
  f.open();
  f.numbers.member_time = 6;
  f.member(joined("stays"));
  for (int i = 0; i < 200; ++i) {
    f.member(joined("comes-and-goes"));
    f.member(member_event("comes-and-goes", MemberStatus::failed, MemberEventKind::failed));
  }
  f.snapshot->on_user_event(12);
  EXPECT_TRUE(f.wait_for([&] {
    const std::string text = f.text();  // read once, because the writer is still running
    return text.size() < 2000 && !f.snapshot->compacting() &&
           text.find("event-clock: 12") != std::string::npos;
  }));
  f.close();
  EXPECT_EQ(nodes_of(f.recovered()), (Nodes{{"stays", "127.0.0.1:7946"}}));
  EXPECT_EQ(f.recovered().clock, 5U);
  EXPECT_EQ(f.recovered().event_clock, 12U);
  EXPECT_EQ(f.recovered().incarnation, 64U);
  EXPECT_NE(f.text().find("query-clock: 0"), std::string::npos)
      << "compaction writes all three clocks";
}

// Thousands of rows are written in batches; changes between batches must be preserved.
TEST(Snapshot, PreservesChangesMadeDuringCompaction) {
  SnapshotFixture f;
  f.options.compaction_bytes_min = 1;
  f.options.tick_interval = 1h;  // no ticks while the file is being filled
  f.open();
  Nodes expected;
  std::vector<std::string> names;
  for (int i = 0; i < 9000; ++i) names.push_back("node-with-a-long-name-" + std::to_string(i));
  const auto comes = [&](const std::string& name) {
    f.member(joined(name));
    expected[name] = "127.0.0.1:7946";
  };
  const auto goes = [&](const std::string& name) {
    f.member(member_event(name, MemberStatus::failed, MemberEventKind::failed));
    expected.erase(name);
  };
  for (const std::string& name : names) comes(name);
  for (int i = 0; i < 3; ++i) {
    for (const std::string& name : names) {
      goes(name);
      comes(name);
    }
  }
  f.options.tick_interval = 5ms;
  f.close();
  f.open();
  std::size_t step = 0, polls_while_compacting = 0;
  EXPECT_TRUE(f.wait_for([&] {
    if (f.snapshot->compacting()) {
      ++polls_while_compacting;
      goes(names[step * 7 % names.size()]);
      comes(names[step * 11 % 4000]);
      goes(names[(step * 13 + 1) % names.size()]);
      ++step;
    }
    return step > 3 && !f.snapshot->compacting();
  }));
  EXPECT_GT(polls_while_compacting, 3U) << "compaction must take several batches";
  f.close();
  node::RecoveryOptions all;
  all.nodes_max = 20'000;
  EXPECT_EQ(nodes_of(recover_text(f.text(), all)), expected);
}

// Members from the previous run are kept until one of them is reached.
TEST(Snapshot, KeepsTheEarlierMembersUntilOneIsReached) {
  for (const bool reached : {false, true}) {
    SnapshotFixture f;
    f.options.compaction_bytes_min = 1000;
    f.directory.write("s", "alive: earlier 10.0.0.7:7946\nalive: me 127.0.0.1:7946\n" +
                               std::string(2000, '#') + "\n");
    f.open();
    f.member(joined("me"));
    if (reached) f.snapshot->on_rejoined();
    EXPECT_TRUE(f.wait_for([&] { return f.text().size() < 1000 && !f.snapshot->compacting(); }));
    f.close();
    Nodes expected{{"me", "127.0.0.1:7946"}};
    if (!reached) expected["earlier"] = "10.0.0.7:7946";
    EXPECT_EQ(nodes_of(f.recovered()), expected);
  }
}

// Lines lost to a full disk are restored once space is available.
TEST(Snapshot, IsRepairedAfterAFullDisk) {
  SnapshotFixture f;
  std::signal(SIGXFSZ, SIG_IGN);
  f.open();
  f.member(joined("a"));
  EXPECT_TRUE(f.wait_for([&] { return f.text().find("alive: a") != std::string::npos; }));
  rlimit before{};
  getrlimit(RLIMIT_FSIZE, &before);
  rlimit limit = before;
  limit.rlim_cur = 60;
  setrlimit(RLIMIT_FSIZE, &limit);
  f.member(joined("bbbbbbbbbbbbbbbb"));
  f.numbers.member_time = 9;
  const auto count_logged = [&](std::string_view text) {
    return std::ranges::count_if(f.logged, [&](const auto& line) { return line.contains(text); });
  };
  EXPECT_TRUE(
      f.wait_for([&] { return count_logged("serf: Failed to update snapshot: write ") > 0; }));
  // Compaction is retried even though no further lines are lost.
  EXPECT_TRUE(f.wait_for([&] { return f.snapshot->errors() >= 4; }));
  EXPECT_EQ(nodes_of(f.recovered()).size(), 1U) << "the file must stay valid throughout";
  EXPECT_TRUE(f.recovered().warnings.empty());
  setrlimit(RLIMIT_FSIZE, &before);
  EXPECT_TRUE(f.wait_for([&] { return nodes_of(f.recovered()).size() == 2; }));
  EXPECT_EQ(f.recovered().clock, 8U);
  f.close();
}

TEST(Snapshot, DamagedFileIsKeptOnceAndNamedInAnError) {
  SnapshotFixture f;
  f.directory.write("s", "clock: 5\ngarbage\n");
  ASSERT_TRUE(f.recover()) << "a start that ends before the repair";
  f.open();
  EXPECT_EQ(f.host.logged(f.path + " is damaged"), 1U);
  EXPECT_TRUE(f.wait_for([&] { return f.snapshot->fault().empty(); }));
  f.close();
  EXPECT_TRUE(f.directory.read("s.damaged.1").starts_with("clock: 5\ngarbage\n"));
  EXPECT_FALSE(std::filesystem::exists(f.directory.path("s.damaged.2")));
  EXPECT_EQ(f.recover()->fault, "");
  EXPECT_EQ(f.recovered().clock, 5U);
}

TEST(Snapshot, FailedCompactionKeepsTheFileAndIsLoggedOnce) {
  SnapshotFixture f;
  std::filesystem::create_directory(f.directory.path("s.compact"));
  f.options.compaction_bytes_min = 1;
  f.open();
  f.snapshot->on_query(4);
  EXPECT_TRUE(f.wait_for([&] { return f.snapshot->errors() >= 3; }));
  EXPECT_EQ(f.host.logged("Failed to compact snapshot"), 1U);
  EXPECT_EQ(f.recovered().query_clock, 4U);
}

TEST(Snapshot, DropsLinesWhenTheQueueIsFullAndRepairsTheFile) {
  SnapshotFixture f;
  f.open();
  const std::string name(4'000, 'n');
  for (int i = 0; i < 5'000; ++i) f.snapshot->on_member(joined(name));
  EXPECT_EQ(f.host.logged("the disk is too slow"), 1U);
  EXPECT_TRUE(f.wait_for([&] { return f.snapshot->fault().empty(); }));
}

TEST(Snapshot, StopWritesALostCursorAgain) {
  SnapshotFixture f;
  f.open();
  for (int i = 0; f.snapshot->fault().empty(); ++i)
    f.snapshot->set_cursor("busy", std::string(4'000, 'c') + std::to_string(i));
  const std::string lost(4'050, 'c');
  f.snapshot->set_cursor("lost", lost);
  f.storage->finish(60s);
  f.close();
  EXPECT_EQ(f.recovered().cursors["lost"], lost);
}

TEST(Snapshot, OmitsNamesContainingNewline) {
  SnapshotFixture f;
  f.open();
  f.member(joined("two\nlines"));
  f.member(joined("name with spaces"));
  f.close();
  EXPECT_EQ(nodes_of(f.recovered()), (Nodes{{"name with spaces", "127.0.0.1:7946"}}));
  EXPECT_TRUE(f.recovered().warnings.empty());
}

// A compaction would replace the device with a file.
TEST(Snapshot, RejectsDeviceFile) {
  SnapshotFixture f;
  f.path = "/dev/zero";
  const auto opened = f.recover();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error(), "failed to open snapshot: /dev/zero is not a regular file");
}

TEST(Snapshot, RecoveryIgnoresTopicLinesAndWarnsAboutInvalidCursors) {
  EXPECT_TRUE(recover_text("# starling topic: 1797855347485689 web\n", {}).warnings.empty());
  std::string text = "# starling cursor: key\n";
  for (std::size_t i = 0; i <= 100U; ++i) {
    text += "# starling cursor: " + std::to_string(i) + " 1-1\n";
  }
  const node::Recovered recovered = recover_text(text, {.cursors_max = 100});
  EXPECT_EQ(recovered.cursors.size(), 100U);
  EXPECT_EQ(recovered.warnings.size(), 2U);
}

TEST(Snapshot, ReportsOpenError) {
  SnapshotFixture f;
  f.path = f.directory.path("no/such/directory");
  const auto opened = f.recover();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error(),
            "failed to open snapshot: open " + f.path + ": no such file or directory");
}

}  // namespace
}  // namespace starling::io
