// With three real etcd servers, which the first test starts.
#include "order/journals/etcd_store.h"

#include <gtest/gtest.h>

#include <array>
#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/order/journals/etcd_cluster.h"
#include "tests/order/journals/slow_way.h"
#include "tests/order/journals/some_batches.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;
using Result = Journal::Result;
using Numbers = std::vector<std::uint64_t>;
using test::batch_number;
using test::numbers_of;

class EtcdStores : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    if (test::EtcdCluster::installed()) cluster = std::make_unique<test::EtcdCluster>();
  }
  static void TearDownTestSuite() { cluster.reset(); }

  void SetUp() override {
    if (!cluster) GTEST_SKIP() << "etcd is not installed (package etcd-server)";
    ASSERT_TRUE(cluster->leader()) << "the servers do not find each other";
  }
  // Each test is a group of its own. A lease must outlast whatever holds the test up; only who is
  // to be replaced has a short one.
  EtcdStore::Options options(std::string writer, std::chrono::seconds lease = 60s) const {
    return {.servers = cluster->urls(),
            .group = testing::UnitTest::GetInstance()->current_test_info()->name(),
            .writer = writer,
            .nonce = ++lives,
            .lease = lease,
            .give_up = 5min};
  }
  template <class Done>
  static Store::Opened open_until(EtcdStore& store, Done&& done) {
    const Instant end = io::MonotonicClock::now() + 2min;
    Store::Opened opened = store.open();
    while (!done(opened) && io::MonotonicClock::now() < end) {
      std::this_thread::sleep_for(100ms);
      opened = store.open();
    }
    return opened;
  }
  // Waits for its turn.
  static Store::Opened open(EtcdStore& store) {
    return open_until(store, [](const Store::Opened& opened) { return opened.open; });
  }
  // Asks until a server answers: a busy one may take longer than a call.
  static Store::Opened open_or_hear_who_writes(EtcdStore& store) {
    return open_until(
        store, [](const Store::Opened& opened) { return opened.open || !opened.writer.empty(); });
  }

  // A call about the key of this test's writer, until a server answers.
  nlohmann::json ask_for_writer(const char* path) const {
    EtcdClient client(cluster->urls());
    const nlohmann::json key = {{"key", to_base64("/starling/" + options("").group + "/writer")}};
    for (int tries = 0; tries < 30; ++tries) {
      if (const auto answer = client.call(path, key)) return *answer;
    }
    return {};
  }
  nlohmann::json writer() const { return ask_for_writer("/v3/kv/range").at("kvs")[0].at("value"); }

  static inline std::unique_ptr<test::EtcdCluster> cluster;
  static inline std::uint64_t lives = 0;
};

TEST_F(EtcdStores, KeepBatchesForTheNextWriter) {
  std::optional<EtcdStore> first(std::in_place, options("n1"));
  ASSERT_TRUE(open(*first).open);
  for (std::uint64_t i = 1; i <= 40; ++i) {  // more than a page
    ASSERT_EQ(first->append(batch_number(i)).result, Result::durable);
  }
  EtcdStore second(options("n2"));
  const Store::Opened refused = open_or_hear_who_writes(second);
  EXPECT_FALSE(refused.open);
  EXPECT_EQ(refused.writer, "n1");
  first.reset();  // leaves without making anybody wait
  Store::Opened opened = open_or_hear_who_writes(second);
  // It has less than a second for it. If the servers did not answer in that, another one leaves.
  for (int i = 0; i < 2 && !opened.open; ++i) {
    first.emplace(options("n1"));
    ASSERT_TRUE(open(*first).open);
    first.reset();
    opened = open_or_hear_who_writes(second);
  }
  ASSERT_TRUE(opened.open) << opened.why << opened.writer;
  Numbers all;
  for (std::uint64_t i = 1; i <= 40; ++i) all.push_back(i);
  EXPECT_EQ(numbers_of(opened.kept), all);
}

TEST_F(EtcdStores, KeepTheirLeaseWhileTheyRead) {
  constexpr std::size_t batches = 400;  // four pages
  {
    EtcdStore first(options("n1"));
    ASSERT_TRUE(open(first).open);
    for (std::uint64_t i = 1; i <= batches; ++i) {
      ASSERT_EQ(first.append(batch_number(i)).result, Result::durable);
    }
  }
  const test::SlowWay way(cluster->urls()[0], 1'200ms);
  EtcdStore::Options far = options("n2", 4s);
  far.servers = {way.url()};
  EtcdStore second(far);
  const Store::Opened opened = open(second);
  ASSERT_TRUE(opened.open) << opened.why;
  EXPECT_EQ(opened.kept.size(), batches);
}

// Its lease would last for a minute, and it goes on keeping it.
TEST_F(EtcdStores, MakeRoomWhenTheyAreClosed) {
  EtcdStore first(options("n1"));
  EtcdStore second(options("n2"));
  const Instant begin = io::MonotonicClock::now();
  Store::Opened opened;
  // A busy server may not have answered in time.
  for (int i = 0; i < 3 && !opened.open; ++i) {
    ASSERT_TRUE(open(first).open);
    first.close();
    first.keep();
    opened = open_or_hear_who_writes(second);
  }
  ASSERT_TRUE(opened.open) << opened.why << opened.writer;
  EXPECT_LT(io::MonotonicClock::now() - begin, 50s);
  EXPECT_EQ(second.append(batch_number(1)).result, Result::durable);
  EXPECT_EQ(open_or_hear_who_writes(first).writer, "n2");
}

TEST_F(EtcdStores, LetNoReplacedWriterWrite) {
  EtcdStore paused(options("n1", 2s));
  Result written = Result::not_writer;
  for (int i = 0; i < 10 && written == Result::not_writer; ++i) {  // its lease may run out before
    ASSERT_TRUE(open(paused).open);
    written = paused.append(batch_number(1)).result;
  }
  ASSERT_EQ(written, Result::durable);
  EtcdStore next(options("n2"));  // after the lease, which nobody keeps
  const Store::Opened opened = open(next);
  ASSERT_TRUE(opened.open) << opened.why;
  EXPECT_EQ(numbers_of(opened.kept), (Numbers{1}));
  const Store::Appended refused = paused.append(batch_number(2));
  EXPECT_EQ(refused.result, Result::not_writer);
  EXPECT_EQ(refused.why, "n2 has taken over");
  EXPECT_EQ(next.append(batch_number(3)).result, Result::durable);
  EXPECT_EQ(open_or_hear_who_writes(paused).writer, "n2");
}

// The same with a process that the system really stops, and that goes on as if nothing had been.
TEST_F(EtcdStores, TakeOverFromAStoppedProcess) {
  std::array<int, 2> ends{};
  ASSERT_EQ(pipe(ends.data()), 0);
  const EtcdStore::Options its = options("n1", 2s);
  const pid_t writer = fork();
  ASSERT_GE(writer, 0);
  if (writer == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    EtcdStore store(its);
    if (!open(store).open) _exit(1);
    for (std::uint64_t number = 1;; ++number) {
      store.keep();
      const Result result = store.append(batch_number(number)).result;
      // Before it is stopped nobody replaces it, even if it has been too slow for its lease.
      if (result != Result::durable && number <= 20) {
        if (!open(store).open) _exit(1);
        --number;
        continue;
      }
      if (write(ends[1], &result, sizeof result) != sizeof result) _exit(1);
      if (result != Result::durable) _exit(0);
    }
  }
  close(ends[1]);
  std::uint64_t acknowledged = 0;
  Result result = Result::durable;
  const auto next_result = [&] { return read(ends[0], &result, sizeof result) == sizeof result; };
  while (acknowledged < 20 && next_result()) ++acknowledged;
  ASSERT_EQ(acknowledged, 20u);
  kill(writer, SIGSTOP);

  const Instant stopped = io::MonotonicClock::now();
  EtcdStore next(options("n2"));
  const Store::Opened opened = open(next);
  ASSERT_TRUE(opened.open) << opened.why;
  EXPECT_LT(io::MonotonicClock::now() - stopped, 1min);
  const std::uint64_t last = numbers_of(opened.kept).back();
  ASSERT_EQ(next.append(batch_number(last + 1'000)).result, Result::durable);

  kill(writer, SIGCONT);
  while (next_result() && result == Result::durable) ++acknowledged;
  waitpid(writer, nullptr, 0);
  close(ends[0]);
  EXPECT_EQ(result, Result::not_writer);
  EXPECT_LE(acknowledged, last) << "it was told of nothing that its successor has not";
  const Numbers kept = numbers_of(open(next).kept);
  EXPECT_EQ(kept.size(), last + 1);
}

TEST_F(EtcdStores, DropWhatNobodyNeeds) {
  EtcdStore::Options small = options("n1");
  small.bytes_max = 20'000;
  EtcdStore store(small);
  ASSERT_TRUE(open(store).open);
  for (std::uint64_t i = 1; i <= 60; ++i) {
    ASSERT_EQ(store.append(batch_number(i, 1'000, i < 40 ? 2 : i - 1)).result, Result::durable);
  }
  const Numbers kept = numbers_of(open(store).kept);
  EXPECT_EQ(kept.back(), 60u);
  EXPECT_LE(kept.size(), 21u);
  EXPECT_GE(kept.size(), 17u);
  EXPECT_EQ(kept.back() - kept.front() + 1, kept.size());
}

// It may wait in a server that stands still, and would be written when nobody expects it any more.
TEST_F(EtcdStores, LeaveNoWayInForAnAppendThatNobodyAnswered) {
  EtcdStore::Options impatient = options("n1");
  impatient.give_up = 100ms;
  EtcdStore store(impatient);
  ASSERT_TRUE(open(store).open);
  const nlohmann::json before = writer();
  for (std::size_t server = 0; server < 3; ++server) cluster->kill(server);
  EXPECT_EQ(store.append(batch_number(1)).result, Result::failed);
  for (std::size_t server = 0; server < 3; ++server) cluster->start(server);
  const Store::Opened opened = open_or_hear_who_writes(store);
  ASSERT_TRUE(opened.open) << opened.writer;
  EXPECT_NE(writer(), before) << "the condition of that append holds no more";
}

// The same where a first attempt hangs until the lease has run out, and the next one is refused.
TEST_F(EtcdStores, LeaveNoWayInForAnAppendThatWasRefusedInTheEnd) {
  EtcdStore store(options("n1"));
  ASSERT_TRUE(open(store).open);
  const nlohmann::json before = writer();
  ask_for_writer("/v3/kv/deleterange");
  EXPECT_EQ(store.append(batch_number(1)).result, Result::not_writer);
  ASSERT_TRUE(open(store).open);
  EXPECT_NE(writer(), before);
}

// etcd's leader is killed under load, and comes back: nothing that was acknowledged is missing.
TEST_F(EtcdStores, OutliveALeader) {
  EtcdStore store(options("n1"));
  ASSERT_TRUE(open(store).open);
  Numbers acknowledged;
  std::uint64_t number = 0;
  const auto append_some = [&] {
    for (int i = 0; i < 20; ++i) {
      store.keep();
      const Store::Appended appended = store.append(batch_number(++number));
      if (appended.result == Result::durable) {
        acknowledged.push_back(number);
      } else {
        ASSERT_TRUE(open(store).open);  // the lease may have run out meanwhile
      }
    }
  };
  append_some();
  const auto leader = cluster->leader();
  ASSERT_TRUE(leader);
  cluster->kill(*leader);
  append_some();
  cluster->start(*leader);
  append_some();
  EXPECT_GE(acknowledged.size(), 55u);
  const Numbers kept = numbers_of(open(store).kept);
  for (const std::uint64_t expected : acknowledged) {
    EXPECT_TRUE(std::ranges::binary_search(kept, expected)) << expected;
  }
}

TEST_F(EtcdStores, SayThatNobodyAnswers) {
  EtcdStore::Options nowhere = options("n1");
  nowhere.servers = {"http://127.0.0.1:1"};
  EtcdStore store(nowhere);
  const Store::Opened opened = store.open();
  EXPECT_FALSE(opened.open);
  EXPECT_TRUE(opened.why.starts_with("http://127.0.0.1:1")) << opened.why;
}

}  // namespace
}  // namespace starling::order
