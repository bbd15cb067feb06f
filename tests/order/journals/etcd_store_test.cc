// Runs against three real etcd servers, started once for the suite.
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
    ASSERT_TRUE(cluster->leader()) << "etcd elected no leader";
  }
  // Each test uses its own group. Leases must outlast any stall of the test; only a writer that is
  // to be replaced has a short one.
  EtcdStore::Options options(std::string writer, std::chrono::seconds lease = 60s) const {
    return {.servers = cluster->urls(),
            .group = testing::UnitTest::GetInstance()->current_test_info()->name(),
            .writer = writer,
            .nonce = ++runs,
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
  // Waits until the store is the writer.
  static Store::Opened open(EtcdStore& store) {
    return open_until(store, [](const Store::Opened& opened) { return opened.open; });
  }
  // Retries until a server responds, because a busy one may time out.
  static Store::Opened open_or_get_writer(EtcdStore& store) {
    return open_until(
        store, [](const Store::Opened& opened) { return opened.open || !opened.writer.empty(); });
  }

  // Sends a request for this test's writer key, retrying until a server responds.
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
  static inline std::uint64_t runs = 0;
};

TEST_F(EtcdStores, KeepBatchesForTheNextWriter) {
  std::optional<EtcdStore> first(std::in_place, options("n1"));
  ASSERT_TRUE(open(*first).open);
  for (std::uint64_t i = 1; i <= 40; ++i) {  // more than a page
    ASSERT_EQ(first->append(batch_number(i)).result, Result::durable);
  }
  EtcdStore second(options("n2"));
  const Store::Opened refused = open_or_get_writer(second);
  EXPECT_FALSE(refused.open);
  EXPECT_EQ(refused.writer, "n1");
  first.reset();  // releases the journal immediately
  Store::Opened opened = open_or_get_writer(second);
  // The release times out in under a second. If the servers were too slow, try again.
  for (int i = 0; i < 2 && !opened.open; ++i) {
    first.emplace(options("n1"));
    ASSERT_TRUE(open(*first).open);
    first.reset();
    opened = open_or_get_writer(second);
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

// The lease would last a minute, and keep() is still called.
TEST_F(EtcdStores, ReleaseJournalOnClose) {
  EtcdStore first(options("n1"));
  EtcdStore second(options("n2"));
  const Instant begin = io::MonotonicClock::now();
  Store::Opened opened;
  // A busy server may not have responded in time.
  for (int i = 0; i < 3 && !opened.open; ++i) {
    ASSERT_TRUE(open(first).open);
    first.close();
    first.keep();
    opened = open_or_get_writer(second);
  }
  ASSERT_TRUE(opened.open) << opened.why << opened.writer;
  EXPECT_LT(io::MonotonicClock::now() - begin, 50s);
  EXPECT_EQ(second.append(batch_number(1)).result, Result::durable);
  EXPECT_EQ(open_or_get_writer(first).writer, "n2");
}

TEST_F(EtcdStores, FenceReplacedWriter) {
  EtcdStore paused(options("n1", 2s));
  Result written = Result::not_writer;
  for (int i = 0; i < 10 && written == Result::not_writer; ++i) {  // the lease may expire first
    ASSERT_TRUE(open(paused).open);
    written = paused.append(batch_number(1)).result;
  }
  ASSERT_EQ(written, Result::durable);
  EtcdStore next(options("n2"));  // takes over once the lease expires
  const Store::Opened opened = open(next);
  ASSERT_TRUE(opened.open) << opened.why;
  EXPECT_EQ(numbers_of(opened.kept), (Numbers{1}));
  const Store::Appended refused = paused.append(batch_number(2));
  EXPECT_EQ(refused.result, Result::not_writer);
  EXPECT_EQ(refused.why, "n2 has taken over");
  EXPECT_EQ(next.append(batch_number(3)).result, Result::durable);
  EXPECT_EQ(open_or_get_writer(paused).writer, "n2");
}

// Fencing with a process that is stopped by SIGSTOP and later resumes unaware.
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
      // No other writer exists before the stop, so reopen if the lease expired.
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
  EXPECT_LE(acknowledged, last) << "the successor has every acknowledged batch";
  const Numbers kept = numbers_of(open(next).kept);
  EXPECT_EQ(kept.size(), last + 1);
}

TEST_F(EtcdStores, DropUnneededBatches) {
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

// The append may be pending in a stalled server and must not be applied later.
TEST_F(EtcdStores, FenceAppendThatTimedOut) {
  EtcdStore::Options impatient = options("n1");
  impatient.give_up = 100ms;
  EtcdStore store(impatient);
  ASSERT_TRUE(open(store).open);
  const nlohmann::json before = writer();
  for (std::size_t server = 0; server < 3; ++server) cluster->kill(server);
  EXPECT_EQ(store.append(batch_number(1)).result, Result::failed);
  for (std::size_t server = 0; server < 3; ++server) cluster->start(server);
  const Store::Opened opened = open_or_get_writer(store);
  ASSERT_TRUE(opened.open) << opened.writer;
  EXPECT_NE(writer(), before) << "that append's condition no longer holds";
}

// A first attempt may hang until the lease expires, and the retry is rejected.
TEST_F(EtcdStores, FenceAppendThatWasFinallyRejected) {
  EtcdStore store(options("n1"));
  ASSERT_TRUE(open(store).open);
  const nlohmann::json before = writer();
  ask_for_writer("/v3/kv/deleterange");
  EXPECT_EQ(store.append(batch_number(1)).result, Result::not_writer);
  ASSERT_TRUE(open(store).open);
  EXPECT_NE(writer(), before);
}

// etcd's leader is killed under load and restarted. No acknowledged batch is lost.
TEST_F(EtcdStores, SurviveEtcdLeaderFailure) {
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
        ASSERT_TRUE(open(store).open);  // the lease may have expired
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

TEST_F(EtcdStores, ReportUnreachableServers) {
  EtcdStore::Options nowhere = options("n1");
  nowhere.servers = {"http://127.0.0.1:1"};
  EtcdStore store(nowhere);
  const Store::Opened opened = store.open();
  EXPECT_FALSE(opened.open);
  EXPECT_TRUE(opened.why.starts_with("http://127.0.0.1:1")) << opened.why;
}

}  // namespace
}  // namespace starling::order
