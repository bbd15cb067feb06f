#include "io/journal/etcd_store.h"

#include <thread>

#include "io/journal/journal_thread.h"
#include "tests/io/journal/application_loop.h"
#include "tests/io/journal/etcd_cluster.h"
#include "tests/io/journal/some_records.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;
using Result = Journal::Result;
using test::keyring_of_letters;
using test::numbers_from;
using test::numbers_of;
using test::record_number;

class EtcdStores : public test::WithEtcd {
 protected:
  // Each test uses its own group. Leases outlast the test unless it waits for their expiry.
  static EtcdStore::Options options(std::string writer, std::chrono::seconds lease = 600s) {
    return {.etcd = cluster().client_with_password(),
            .group = test_name(),
            .writer = writer,
            .lease = lease};
  }
  static std::string key(const std::string& name) {
    return "/starling/default/" + test_name() + "/" + name;
  }
  static std::string record_key(int number) {
    return key("record/000000000000000" + std::to_string(number));
  }
  static etcd::Response as_root(etcd::Transaction transaction) {
    return EtcdClient(cluster().client("root")).call(transaction.request()).value();
  }
  static etcd::Response get(const std::string& name) {
    return as_root(etcd::Transaction().read({name, name + '\0'}));
  }
  static void put(const std::string& name, const std::string& value) {
    as_root(etcd::Transaction().put(name, value));
  }
  static void erase(const std::string& name) {
    as_root(etcd::Transaction().erase({name, name + '\0'}));
  }
  static void append(EtcdStore& store, std::uint64_t first, std::uint64_t last) {
    for (const std::uint64_t number : numbers_from(first, last)) {
      const Store::Appended appended = store.append(record_number(number), 0);
      ASSERT_EQ(appended.result, Result::durable) << appended.error;
    }
  }
  // The result of open() in a new process of the member n1.
  Store::Opened restart() const { return EtcdStore(options("n1"), keys).open({}); }
  template <class Done>
  static void wait_until(Done done) {
    const Instant end = io::MonotonicClock::now() + 30s;
    while (!done()) {
      ASSERT_LT(io::MonotonicClock::now(), end);
      std::this_thread::sleep_for(50ms);
    }
  }
  static void maintain_for(EtcdStore& store, Duration time) {
    const Instant end = io::MonotonicClock::now() + time;
    wait_until([&] {
      EXPECT_EQ(store.maintain(), "");
      return io::MonotonicClock::now() > end;
    });
  }

  const Keyring keys = keyring_of_letters("a");
};

TEST_F(EtcdStores, KeepRecordsForTheNextWriter) {
  EtcdStore first(options("n1"), keys), second(options("n2"), keys);
  ASSERT_TRUE(first.open({}).open);
  append(first, 1, 20);  // more than a page
  const Store::Opened refused = second.open({});
  EXPECT_FALSE(refused.open);
  EXPECT_EQ(refused.holder.name, "n1");
  append(first, 21, 39);
  ASSERT_EQ(first.append(record_number(40, first.record_bytes_max()), 0).result, Result::durable);
  first.close();
  EXPECT_EQ(numbers_of(second.open({}).records), numbers_from(1, 40));
  append(second, 41, 41);
  second.close();
  EXPECT_EQ(numbers_of(first.open({}).records), numbers_from(1, 41));
  EXPECT_FALSE(get(record_key(1)).values.at(0).value.contains("record"));
}

TEST_F(EtcdStores, TakeOverOnlyFromTheExpectedVersionAndFenceTheWriter) {
  EtcdStore first(options("n1"), keys), second(options("n2"), keys);
  first.set_reach(3);
  ASSERT_TRUE(first.open({}).open);
  append(first, 1, 1);
  const Journal::Holder before = second.open({}).holder;
  EXPECT_EQ(before.reach, 3u);
  first.set_reach(1);
  wait_until([&] { return first.maintain().empty() && second.open({}).holder.reach == 1; });
  const Store::Opened stale = second.open(before.version);
  ASSERT_FALSE(stale.open);
  append(first, 2, 2);
  EXPECT_EQ(numbers_of(second.open(stale.holder.version).records), numbers_from(1, 2));
  const Store::Appended fenced = first.append(record_number(3), 0);
  EXPECT_EQ(fenced.result, Result::failed);
  EXPECT_EQ(fenced.error, "n2 has taken over");
  first.close();
  append(second, 3, 3);
}

TEST_F(EtcdStores, ConfirmOnlyTheWriterAndWriteNothing) {
  EtcdStore first(options("n1"), keys), second(options("n2"), keys);
  ASSERT_TRUE(first.open({}).open);
  append(first, 1, 1);
  EXPECT_EQ(first.confirm().result, Result::durable);
  EXPECT_EQ(numbers_of(second.open(second.open({}).holder.version).records), numbers_from(1, 1));
  const Store::Appended fenced = first.confirm();
  EXPECT_EQ(fenced.result, Result::failed);
  EXPECT_EQ(fenced.error, "n2 has taken over");
}

// The earlier process stands for a delayed request of it.
TEST_F(EtcdStores, RestartedMemberReplacesAndFencesItself) {
  EtcdStore earlier(options("n1"), keys);
  ASSERT_TRUE(earlier.open({}).open);
  ASSERT_TRUE(restart().open);
  EXPECT_EQ(earlier.append(record_number(1), 0).result, Result::failed);
  EXPECT_TRUE(get(record_key(1)).values.empty());
}

TEST_F(EtcdStores, KeepTheLeaseWithoutRevisionsUntilTheWriterStops) {
  EtcdStore first(options("n1", 3s), keys), second(options("n2"), keys);
  ASSERT_TRUE(first.open({}).open);
  const std::int64_t revision = get("any").revision;
  maintain_for(first, 4s);
  EXPECT_EQ(second.open({}).holder.name, "n1");
  EXPECT_EQ(get("any").revision, revision);
  wait_until([&] { return second.open({}).open; });
  EXPECT_NE(first.maintain(), "");
}

TEST_F(EtcdStores, DeleteRecordsThatAreNotNeeded) {
  EtcdStore store(options("n1"), keys), standby(options("n2"), keys);
  ASSERT_TRUE(store.open({}).open);
  append(store, 1, 2);
  const std::string first = get(record_key(1)).values.at(0).value;
  ASSERT_FALSE(standby.open({}).open);
  for (std::uint64_t i = 3; i <= 9; ++i) {
    ASSERT_EQ(store.append(record_number(i, 70'000), i - 2).result, Result::durable);
  }
  EXPECT_TRUE(get(record_key(6)).values.empty());
  put(record_key(1), first);  // a late copy of the first append
  store.close();
  EXPECT_EQ(numbers_of(restart().records), numbers_from(7, 9));
  EXPECT_EQ(numbers_of(standby.open(standby.open({}).holder.version).records), numbers_from(7, 9));
}

TEST_F(EtcdStores, RefuseTamperedJournal) {
  EtcdStore store(options("n1"), keys);
  ASSERT_TRUE(store.open({}).open);
  append(store, 1, 3);
  store.close();
  const auto error_with = [&](const std::string& name, std::optional<std::string> value) {
    const std::string original = get(name).values.at(0).value;
    value ? put(name, *value) : erase(name);
    const Store::Opened opened = restart();
    EXPECT_FALSE(opened.open);
    put(name, original);
    return opened.error;
  };
  EXPECT_TRUE(error_with(record_key(2), "pay mallo 99").contains("not authentic: number=2"));
  EXPECT_TRUE(error_with(record_key(2), get(record_key(3)).values.at(0).value)
                  .contains("not authentic: number=2"));
  EXPECT_TRUE(error_with(record_key(2), {}).contains("missing or replaced: number=2"));
  EXPECT_TRUE(error_with(record_key(1), {}).contains("missing or replaced: number=1"));
  EXPECT_TRUE(error_with(key("meta/key"), {}).contains("data key is missing"));
  EXPECT_TRUE(
      error_with(key("meta/key"), wrap_data_key(new_data_key(), {}, "default/" + test_name()))
          .contains("other gossip keys"));
  EXPECT_EQ(numbers_of(restart().records), numbers_from(1, 3));
}

TEST_F(EtcdStores, StandbyReportsThatTheNewestRecordsVanished) {
  EtcdStore store(options("n1"), keys), standby(options("n2"), keys);
  ASSERT_TRUE(store.open({}).open);
  append(store, 1, 2);
  const Journal::Holder holder = standby.open({}).holder;
  erase(record_key(2));
  EXPECT_TRUE(standby.open(holder.version).error.contains("number=2 have vanished"));
}

TEST_F(EtcdStores, ClusterWithOtherKeysDoesNotDisturbTheWriter) {
  EtcdStore store(options("n1"), keys), foreign(options("n1"), keyring_of_letters("x"));
  ASSERT_TRUE(store.open({}).open);
  const Store::Opened refused = foreign.open(get(key("meta/writer")).values.at(0).revision);
  EXPECT_TRUE(refused.error.contains("-journal-cluster-id")) << refused.error;
  EXPECT_EQ(refused.holder.name, "");
  EtcdStore::Options apart = options("n1");
  apart.cluster = "other";
  EXPECT_TRUE(EtcdStore(apart, keyring_of_letters("x")).open({}).open);
  append(store, 1, 1);
}

TEST_F(EtcdStores, SurviveKeyRotation) {
  EtcdStore store(options("n1"), keys);
  ASSERT_TRUE(store.open({}).open);
  append(store, 1, 1);
  EtcdStore joined_later(options("n2"), keyring_of_letters("b"));
  store.rekey(keyring_of_letters("b"));
  wait_until([&] { return store.maintain().empty() && joined_later.open({}).error.empty(); });
  EXPECT_TRUE(restart().error.contains("other gossip keys")) << "the removed key is useless";
  store.close();
  EXPECT_EQ(numbers_of(joined_later.open({}).records), numbers_from(1, 1));
}

TEST_F(EtcdStores, RefuseEarlierFormat) {
  put("/starling/" + test_name() + "/batch/0001", "batch");
  EXPECT_TRUE(restart().error.starts_with("the journal has an earlier format"));
}

TEST_F(EtcdStores, WorkWithARoleForAnotherPrefix) {
  cluster().ctl("user add other:secret");
  cluster().ctl("role add other");
  cluster().ctl("role grant-permission other --prefix readwrite /apps/other/");
  cluster().ctl("user grant-role other other");
  EtcdStore::Options other = options("n1");
  other.etcd = cluster().client_with_password("secret");
  other.etcd.user = "other";
  EXPECT_TRUE(EtcdStore(other, keys).open({}).error.contains("permission denied"));
  other.prefix = "/apps/other";
  EXPECT_TRUE(EtcdStore(other, keys).open({}).open);
}

TEST_F(EtcdStores, CompactOnlyOnRequest) {
  const auto compaction_succeeds = [](std::int64_t revision) {
    return EtcdClient(cluster().client("root")).call(etcd::compact(revision)).has_value();
  };
  for (const Duration compaction : {0ms, 200ms}) {
    EtcdStore::Options with = options("n1");
    with.compaction = compaction;
    EtcdStore store(with, keys);
    ASSERT_TRUE(store.open({}).open);
    maintain_for(store, 1'500ms);
    EXPECT_EQ(compaction_succeeds(get("any").revision), compaction == 0ms);
  }
}

// This server also has neither TLS nor authentication.
TEST_F(EtcdStores, ReportFullEtcdExactly) {
  const test::EtcdCluster small(
      {.servers = 1, .secure = false, .flags = {"--quota-backend-bytes=1000000"}});
  EtcdStore::Options with = options("n1");
  with.etcd = small.client_with_password();
  EtcdStore store(with, keys);
  ASSERT_TRUE(store.open({}).open);
  std::uint64_t next = 1;
  Store::Appended appended;
  while ((appended = store.append(record_number(next, 50'000), 0)).result == Result::durable)
    ++next;
  EXPECT_EQ(appended.result, Result::full);
  EXPECT_TRUE(appended.error.starts_with("etcd is full")) << appended.error;
  const auto stored = EtcdClient(with.etcd).call(
      etcd::Transaction().read(etcd::keys_under(key("record/"))).request());
  EXPECT_EQ(stored.value().values.size(), next - 1);
}

TEST_F(EtcdStores, SurviveEtcdLeaderFailure) {
  EtcdStore store(options("n1"), keys);
  ASSERT_TRUE(store.open({}).open);
  append(store, 1, 20);
  const std::size_t leader = cluster().leader();
  cluster().kill(leader);
  append(store, 21, 40);
  cluster().start(leader);
  append(store, 41, 60);
  EXPECT_EQ(numbers_of(restart().records), numbers_from(1, 60));
}

// The append is pending in the stopped servers, which resume while the store opens again.
TEST_F(EtcdStores, AppendThatTimedOutIsNotAppliedAfterOpen) {
  EtcdStore store(options("n1"), keys);
  ASSERT_TRUE(store.open({}).open);
  for (std::size_t server = 0; server < 3; ++server) cluster().signal(server, SIGSTOP);
  EXPECT_EQ(store.append(record_number(1), 0).result, Result::failed);
  store.close();
  for (std::size_t server = 0; server < 3; ++server) cluster().signal(server, SIGCONT);
  Store::Opened opened;
  wait_until([&] { return (opened = store.open({})).open; });
  maintain_for(store, 1s);
  EXPECT_EQ(restart().records.size(), opened.records.size());
}

struct EtcdJournalUser final : Journal::User {
  void on_open(std::vector<Journal::Record> all) override { records = numbers_of(all); }
  void on_waiting(const Journal::Holder& now, std::string_view) override { holder = now; }
  void on_appended(Result what, std::string_view) override { result = what; }
  void on_lost(std::string_view why) override { lost = why; }
  std::optional<test::RecordNumbers> records;
  Journal::Holder holder;
  std::optional<Result> result;
  std::string lost;
};

// The leases last ten minutes, so only take_over() can open the second journal.
TEST_F(EtcdStores, JournalTakesOverWhileEtcdElectsAndTheWriterGetsOnLost) {
  test::ApplicationLoop loop;
  const auto run_until = [&](auto done) {
    while (!done()) ASSERT_TRUE(loop.run_once(30s));
  };
  JournalThread first(std::make_unique<EtcdStore>(options("n1"), keys), {.post = loop.handle()});
  JournalThread second(std::make_unique<EtcdStore>(options("n2"), keys), {.post = loop.handle()});
  EtcdJournalUser writer, standby;
  first.open(writer);
  run_until([&] { return writer.records.has_value(); });
  first.append(record_number(1), 0);
  second.open(standby);
  run_until([&] { return writer.result && standby.holder.name == "n1"; });

  const std::size_t leader = cluster().leader();
  cluster().signal(leader, SIGSTOP);
  second.take_over(standby.holder);
  run_until([&] { return standby.records && !writer.lost.empty(); });
  cluster().signal(leader, SIGCONT);
  EXPECT_EQ(standby.records, numbers_from(1, 1));
  EXPECT_EQ(writer.lost, "n2 has taken over");
  first.open(writer);
  run_until([&] { return writer.holder.name == "n2"; });
}

}  // namespace
}  // namespace starling::order
