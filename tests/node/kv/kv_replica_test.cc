#include "node/kv/kv_replica.h"

#include "tests/node/kv/replica_cluster.h"
#include "tests/support/sanitized.h"

namespace starling::kv {
namespace {

constexpr Duration two_days = std::chrono::hours(48);
constexpr Duration settled = seconds(15);

// A file with `keys` values of `bytes` each.
std::string file_with(int keys, std::size_t bytes, Timestamp written) {
  LwwMap map({.keys_max = 8'192, .bytes_max = 4 << 20});
  const std::string value(bytes, 'v');
  for (int i = 0; i < keys; ++i) {
    map.merge({.key = std::to_string(i), .value = value, .timestamp = Timestamp{1}});
  }
  return write_map_file(map, {written});
}

TEST(KvReplica, BroadcastsWriteToAllMembers) {
  Cluster cluster(1, 30);
  cluster.run(settled);
  ASSERT_TRUE(cluster.write(3, "key", "value"));
  cluster.run(milliseconds(2));
  for (std::size_t i = 0; i < cluster.size(); ++i) EXPECT_EQ(cluster.map(i).keys(), 1U);
}

TEST(KvReplica, MembersWithoutStoreDoNotDelayAntiEntropy) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    Cluster cluster(seed, 1'000);
    for (std::size_t i = 2; i < cluster.size(); ++i) cluster.remove_store(i);
    cluster.start(0, file_with(10, 1, map_sync_noon), false);
    cluster.run(seconds(2));
    EXPECT_TRUE(cluster.sync(1).ready()) << "seed " << seed;
    EXPECT_EQ(cluster.map(1).keys(), 10U) << "seed " << seed;
  }
}

TEST(KvReplica, WriteAheadOfTheConfirmedTimeIsUnsharedUntilAPeerHasIt) {
  Cluster cluster(1, 2);
  cluster.run(settled);
  cluster.set_group(0, 1);
  const Timestamp clock{to_number(map_sync_noon) + settled / std::chrono::microseconds(1)};
  cluster.sync(0).poll({.now = cluster.now, .clock = clock, .confirmed = true});
  for (const bool ahead : {false, true}) {
    if (ahead) cluster.set_clock(0, static_cast<std::int64_t>(hour_us));
    ASSERT_TRUE(cluster.write(0, "key", "value"));
    cluster.run(seconds(1));
    EXPECT_EQ(cluster.sync(0).has_unshared_writes(), ahead);
  }
  cluster.set_group(0, 0);
  cluster.run(settled);
  EXPECT_FALSE(cluster.sync(0).has_unshared_writes());
}

TEST(KvReplica, TtlIsIndependentOfWallClocks) {
  Cluster cluster(1, 3);
  cluster.run(settled);
  cluster.set_clock(0, 10'000 * static_cast<std::int64_t>(hour_us));
  cluster.set_group(2, 1);
  ASSERT_TRUE(cluster.write(0, "key", "value", false, seconds(60)));
  cluster.run(seconds(10));
  cluster.set_group(2, 0);
  cluster.run(seconds(49));
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(cluster.map(i).keys(), 1U) << i;
  cluster.run(milliseconds(1'010));
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(cluster.map(i).keys(), 0U) << i;
  EXPECT_TRUE(cluster.agrees());
}

TEST(KvReplica, TtlKeepsCountingWhileMemberIsDown) {
  Cluster cluster(1, 1);
  cluster.run(settled);
  ASSERT_TRUE(cluster.write(0, "short", "value", false, seconds(10)));
  ASSERT_TRUE(cluster.write(0, "long", "value", false, seconds(60)));
  const std::string file = cluster.stop(0);
  cluster.run(seconds(20));
  cluster.start(0, file);
  EXPECT_TRUE(cluster.map(0).find("short")->deleted);
  EXPECT_EQ(cluster.map(0).find("long")->lifetime, seconds(40));
}

TEST(KvReplica, RestartWithAFastClockDoesNotExpireAKeyOnPeers) {
  Cluster cluster(1, 3);
  cluster.run(settled);
  ASSERT_TRUE(cluster.write(0, "lease", "value", false, std::chrono::minutes(30)));
  cluster.run(settled);
  const std::string file = cluster.stop(0);
  cluster.set_clock(0, static_cast<std::int64_t>(hour_us));
  cluster.start(0, file);
  cluster.run(settled);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(cluster.map(i).keys(), 1U) << i;
}

TEST(KvReplica, MergesStaleFilesIntoStoreThatStartedEmpty) {
  Cluster cluster(1, 3);
  cluster.run(settled);
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(cluster.write(2, std::to_string(i), "value"));
  cluster.run(settled);
  const std::string older = cluster.stop(0);
  ASSERT_TRUE(cluster.write(2, "only in the newer file", "value"));
  cluster.run(settled);
  const std::string newer = cluster.stop(1);
  cluster.stop(2);
  cluster.run(two_days);
  cluster.start(2, "", false);
  ASSERT_TRUE(cluster.write(2, "hits/c", "1"));
  cluster.start(0, older);
  cluster.run(settled);
  EXPECT_EQ(cluster.map(2).keys(), 51U);
  cluster.start(1, newer);
  cluster.run(settled);
  EXPECT_EQ(cluster.map(2).keys(), 52U);
  EXPECT_TRUE(cluster.agrees());
  EXPECT_EQ(cluster.files_discarded(), 0U);
}

TEST(KvReplica, KeepsOnlyUnreplicatedWritesOfStaleFileIfPeersContinuedItsStore) {
  Cluster cluster(1, 3, {.tombstone_lifetime = seconds(60)});
  cluster.run(settled);
  ASSERT_TRUE(cluster.write(0, "deleted later", "value"));
  cluster.run(settled);
  cluster.set_group(0, 1);
  ASSERT_TRUE(cluster.write(0, "unreplicated", "value"));
  const std::string file = cluster.stop(0);
  cluster.set_group(0, 0);
  ASSERT_TRUE(cluster.write(1, "deleted later", "", true));
  cluster.run(seconds(1));
  for (const std::size_t member : {1, 2}) {  // a rolling restart continues the store
    cluster.stop(member);
    cluster.start(member);
    cluster.run(seconds(60));
  }
  ASSERT_EQ(cluster.map(1).total(), 0U);
  cluster.start(0, file);
  cluster.run(settled);
  EXPECT_EQ(cluster.files_discarded(), 1U);
  EXPECT_TRUE(cluster.agrees());
  EXPECT_FALSE(cluster.map(1).find("deleted later"));
  EXPECT_TRUE(cluster.map(1).find("unreplicated"));
}

TEST(KvReplica, SendsLittleWhileReplicasAreEqual) {
  Cluster cluster(1, 10);
  cluster.run(settled);
  cluster.write(0, "key", "value");
  cluster.run(seconds(10));
  const std::uint64_t before = cluster.bytes_sent();
  cluster.run(seconds(100));
  EXPECT_LT(cluster.bytes_sent() - before, 100 * 10 * 41U)
      << "two messages of 18 bytes per second per member";
}

TEST(KvReplica, JoiningMemberIsReadyOnceItIsFilled) {
  Cluster cluster(1, 3);
  for (const std::size_t i : {0, 1}) cluster.start(i, file_with(4'000, 240, map_sync_noon), false);
  const Instant end = cluster.now + seconds(4);  // for a megabyte
  while (!cluster.sync(2).ready() && cluster.now < end) cluster.run(milliseconds(1));
  EXPECT_TRUE(cluster.sync(2).ready());
  EXPECT_EQ(cluster.map(2).keys(), 4'000U);
}

TEST(KvReplica, UnreachableReplicaKeepsAJoinerUnready) {
  Cluster cluster(1, 3);
  cluster.start(0, file_with(10, 1, map_sync_noon), false);
  cluster.set_group(0, 1);
  cluster.run(std::chrono::minutes(10));
  EXPECT_EQ(cluster.sync(1).waits_for(),
            "no loaded peer has responded; check that UDP reaches all members: replicas_missing=1");
  EXPECT_FALSE(cluster.write(1, "key", "value"));
  cluster.set_group(0, 0);
  cluster.run(milliseconds(200));
  EXPECT_TRUE(cluster.sync(1).ready());
}

TEST(KvReplica, ColdStartLoadsTheOnlyFileEvenIfAMemberFails) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    Cluster cluster(seed, seed < 2 ? 100 : 8);
    cluster.faults = {.lost = 0.1, .delay_max = milliseconds(20)};
    const Timestamp written = seed % 2 == 0 ? map_sync_noon : Timestamp{1};  // recent or stale
    cluster.start(5, file_with(100, 1, written));
    for (int step = 0; step < 1'000; ++step) {
      if (step == 3) cluster.remove_store(0);
      cluster.run(milliseconds(10));
      for (std::size_t i = 1; i < cluster.size(); ++i) {
        ASSERT_TRUE(cluster.sync(i).ready() ? cluster.map(i).keys() == 100 : step < 999)
            << seed << " " << step;
      }
    }
  }
}

TEST(KvReplica, LoadBeginsWithASampleButAColdStartAwaitsAllHolders) {
  Cluster cluster(1, 140);
  for (std::size_t i = 1; i < cluster.size(); ++i) cluster.start(i, {}, false);
  cluster.start(0, file_with(1, 1, Timestamp{1}));  // stale, so that no single holder suffices
  cluster.set_group(0, 1);
  cluster.set_group(139, 2);
  cluster.run(milliseconds(200));
  EXPECT_TRUE(cluster.sync(0).waits_for().ends_with("replicas_missing=128"));
  cluster.set_group(0, 0);
  cluster.run(seconds(3));
  EXPECT_TRUE(cluster.sync(0).waits_for().ends_with("replicas_missing=1"));
  cluster.set_group(139, 0);
  cluster.run(seconds(3));
  EXPECT_TRUE(cluster.sync(0).ready());
}

TEST(KvReplica, NoCellIsReadyBeforeAStaleFileIsMerged) {
  for (std::uint64_t seed = 0; seed < 160; ++seed) {
    Cluster cluster(seed, 12);
    cluster.cell_size = 4;
    cluster.faults = {.lost = 0.1, .delay_max = milliseconds(20)};
    for (const std::size_t holder : {seed % 12, seed / 12 % 12})
      cluster.start(holder, file_with(50, 1, Timestamp{1}));
    for (int step = 0; step < 500; ++step) {
      cluster.run(milliseconds(10));
      for (std::size_t i = 0; i < cluster.size(); ++i)
        ASSERT_TRUE(cluster.sync(i).ready() ? cluster.map(i).keys() == 50 : step < 499)
            << seed << " " << step;
    }
  }
}

TEST(KvReplica, CellsBecomeReadyIfTheHolderOfAStaleFileFails) {
  for (std::uint64_t seed = 0; seed < 60; ++seed) {
    Cluster cluster(seed, 12);
    cluster.cell_size = 4;
    cluster.start(11, file_with(50, 1, Timestamp{1}));
    cluster.run(milliseconds(5 * seed));
    cluster.remove_store(11);
    cluster.run(seconds(3));
    for (std::size_t i = 0; i < 11; ++i) ASSERT_TRUE(cluster.sync(i).ready()) << seed;
  }
}

TEST(KvReplica, ColdStartPullsAgainAfterAHolderHasLeft) {
  Cluster cluster(1, 3);
  cluster.set_group(2, 1);
  cluster.run(seconds(1));
  cluster.start(1, file_with(10, 1, map_sync_noon));  // as if 2 had handed them over
  cluster.set_group(1, 1);
  cluster.remove_store(2);
  cluster.run(seconds(1));
  EXPECT_FALSE(cluster.sync(0).ready());
}

TEST(KvReplica, EntryFromTheFutureBlocksOnlyTheMemberWithTheWrongClock) {
  Cluster cluster(1, 4);
  cluster.admit = [](MapEntry&, bool) { return true; };  // as with a policy
  cluster.run(settled);
  ASSERT_TRUE(cluster.write(0, "key", "value"));
  cluster.run(settled);
  cluster.set_clock(3, -static_cast<std::int64_t>(hour_us));
  cluster.start(3);
  cluster.run(settled);
  EXPECT_EQ(cluster.sync(3).waits_for(),
            "its peers have entries from the future; check the clocks");

  cluster.set_clock(3, static_cast<std::int64_t>(hour_us));
  cluster.run(settled);
  for (std::size_t i = 0; i < 3; ++i) cluster.start(i);
  ASSERT_TRUE(cluster.write(3, "future", "value"));
  cluster.run(settled);
  for (std::size_t i = 0; i < 3; ++i)
    EXPECT_TRUE(cluster.sync(i).ready() && cluster.map(i).keys() == 1) << i;
}

TEST(KvReplica, ReplicaThatWasEmptyAtItsDepartureOffersALaterEntry) {
  Cluster cluster(1, 2);
  cluster.run(settled);
  ASSERT_TRUE(cluster.sync(0).offer(cluster.now));
  ASSERT_TRUE(cluster.write(1, "key", "value"));
  cluster.sync(1).offer(cluster.now);
  cluster.run(seconds(1));
  ASSERT_EQ(cluster.map(0).keys(), 1u);
  EXPECT_FALSE(cluster.sync(0).offer(cluster.now));
}

TEST(KvReplica, FullPeerTakesNoCustody) {
  Cluster cluster(1, 2, {.keys_max = 5});
  cluster.run(settled);
  ASSERT_TRUE(cluster.write(0, "key", "value"));
  cluster.start(1, file_with(10, 1, map_sync_noon));
  for (int i = 0; i < 100; ++i, cluster.run(milliseconds(50)))
    ASSERT_FALSE(cluster.sync(0).offer(cluster.now));
  cluster.start(1);
  cluster.run(seconds(1));
  cluster.sync(0).offer(cluster.now);
  cluster.run(milliseconds(50));
  EXPECT_TRUE(cluster.sync(0).offer(cluster.now));
}

TEST(KvReplica, FullReplicaLoadsFromAMuchLargerStore) {
  Cluster cluster(1, 2, {.keys_max = 8'192, .bytes_max = 4 << 20});
  cluster.start(0, file_with(6'000, 600, map_sync_noon), false);
  cluster.limits.bytes_max = 64 << 10;
  cluster.start(1);
  cluster.run(seconds(30));
  EXPECT_TRUE(cluster.sync(1).ready());
  EXPECT_GT(cluster.sync(1).counters().entries_refused, 0U);
}

TEST(KvReplica, TenReplicasLoadALargeStoreTogether) {
  Cluster cluster(1, 11);
  cluster.start(0, file_with(1'000, 900, map_sync_noon), false);
  cluster.run(settled);
  for (std::size_t i = 0; i < cluster.size(); ++i)
    EXPECT_TRUE(cluster.sync(i).ready() && cluster.map(i).keys() == 1'000) << i;
}

TEST(KvReplica, StaysWithinItsRate) {
  Cluster cluster(1, 20);
  cluster.start(0, file_with(1'000, 1'000, map_sync_noon));
  for (int second = 0; second < 10; ++second) {
    const std::uint64_t before = cluster.sync(0).counters().bytes_out;
    cluster.run(seconds(1));
    EXPECT_LT(cluster.sync(0).counters().bytes_out - before, 1'060'000U);
  }
}

TEST(KvReplica, ConvergesUnderRandomFaults) {
  constexpr std::uint64_t seeds = starling::test::sanitized ? 1'000 : 3'000;
  for (std::uint64_t seed = 0; seed < seeds; ++seed) {
    Rng rng(seed);
    const std::size_t members = rng.chance(0.02) ? 30 : 3 + rng.below(std::size_t{5});
    // The doubled limit for remote entries fits all eight keys.
    Cluster cluster(seed, members, {.keys_max = 4 + rng.below(std::size_t{8}), .bytes_max = 2'000});
    cluster.start(0, "", false);  // the others become ready, and accept deletes, by comparison
    cluster.faults = {.lost = 0.4 * rng.uniform(),
                      .broadcast_lost = rng.uniform(),
                      .repeated = 0.2 * rng.uniform(),
                      .delay_max = milliseconds(1 + rng.below(100))};
    for (int i = 0; i < 40; ++i) {
      const std::size_t member = rng.below(members);
      const std::string key = "key " + std::to_string(rng.below(8));
      switch (rng.below(8)) {
        case 0:
          cluster.set_group(member, rng.below(2));
          break;
        case 1:
          cluster.restart(member, rng.chance(0.5));
          break;
        case 2:
          cluster.set_clock(member, static_cast<std::int64_t>(rng.below(2 * hour_us) - hour_us));
          break;
        default:
          cluster.write(member, key, std::to_string(i), rng.chance(0.2));
      }
      cluster.run(milliseconds(rng.below(300)));
      ASSERT_TRUE(cluster.is_within_bounds()) << "seed " << seed;
    }
    cluster.faults = {};
    for (std::size_t i = 0; i < members; ++i) cluster.set_group(i, 0);
    for (int i = 0; i < 30 && !cluster.agrees(); ++i) cluster.run(seconds(1));
    ASSERT_TRUE(cluster.agrees()) << "seed " << seed;
    ASSERT_TRUE(cluster.is_right()) << "seed " << seed;
  }
}

TEST(KvReplica, StaysWithinItsLimitsWhenOthersHaveTooMuch) {
  Cluster cluster(1, 10, {.keys_max = 10, .bytes_max = 300});
  cluster.run(settled);
  for (std::size_t member = 0; member < cluster.size(); ++member) {
    for (int i = 0; i < 10; ++i) {
      cluster.write(member, std::to_string(member) + "/" + std::to_string(i), "value");
    }
  }
  const std::uint64_t before = cluster.bytes_sent();
  for (int i = 0; i < 100; ++i) {
    cluster.run(seconds(1));
    ASSERT_TRUE(cluster.is_within_bounds());
  }
  EXPECT_FALSE(cluster.agrees());
  EXPECT_LT(cluster.bytes_sent() - before, 100 * 10 * 1'500U) << "comparisons back off";
}

// A single replica whose outgoing messages are recorded.
class MapSyncAlone : public testing::Test, public DirectSender, public KvReplica::Delegate {
 protected:
  void broadcast(const commands::UserEvent& event) override {
    EXPECT_TRUE(event.auxiliary);
    EXPECT_EQ(as_text(event.stamp), "\x10");
    MapEntries::read(event.payload).value().for_each([&](const MapEntry&) { ++entries_sent_; });
    ++broadcasts_;
  }
  void on_change(const MapEntry& entry) override { changed_.emplace_back(entry.key); }
  std::optional<KvReplica::Holders> holders(std::size_t) override { return holders_; }
  KvReplica::Time after(Duration time) const { return {time_.now + time, time_.clock}; }
  void send(std::string_view, Bytes) override { FAIL(); }
  void send_to_random_peer(Bytes message) override {
    ++requests_;
    last_request_ = as_text(message);
  }
  void reply(const ReplyTo&, Bytes message) override {
    answers_.emplace_back(message.begin(), message.end());
  }

  std::size_t answered_bytes(bool proven, const KvMessage& request) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    write_fields(request, out);
    answers_.clear();
    sync_.take({.proven = proven}, out.written(), time_);
    std::size_t bytes = 0;
    for (const auto& message : answers_) bytes += message.size();
    return bytes;
  }

  void receive_entry(const MapEntry& entry) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    put_map_entry(entry, out);
    sync_.take_broadcast(out.written(), time_);
  }

  std::optional<KvReplica::Holders> holders_;
  const KvReplica::Time time_{Instant{} + seconds(1), map_sync_noon};
  std::vector<std::string> changed_;
  KvReplica sync_{{.name = "a", .limits = {.keys_max = 8'192}, .expects_join = false},
                  *this,
                  *this,
                  {},
                  {Instant{}, map_sync_noon}};
  std::string last_request_;
  std::size_t requests_ = 0, broadcasts_ = 0, entries_sent_ = 0;
  std::vector<std::vector<std::byte>> answers_;
};

TEST_F(MapSyncAlone, UnverifiedSenderGetsNoMoreBytesThanItSent) {
  ASSERT_TRUE(sync_.write({.key = "key", .value = "value", .writer = "a"}, time_));
  EXPECT_EQ(answered_bytes(false, {MapProbe{}}), 18U) << "as long as the request";
  EXPECT_EQ(answered_bytes(false, {MapOffer{{.token = 1}}}), 22U);
  EXPECT_EQ(answered_bytes(false, {MapInvitation{}}), 0U);
  for (const KvMessage& request :
       {KvMessage{MapState{}}, {PullStep{0, SumsRequest{}}}, {PullStep{0, PageRequest{}}}}) {
    EXPECT_EQ(answered_bytes(false, request), 0U);
    EXPECT_GT(answered_bytes(true, request), 0U);
  }
}

TEST_F(MapSyncAlone, BridgeThatHasPulledOnlyASampleDoesNotStandForItsCell) {
  const ReplyTo remote{.at = {IpAddress::v4(10, 0, 1, 1), 1}, .proven = true, .fleet = true};
  holders_ = {.remote = {remote.at}};
  for (std::uint16_t port = 1; port <= 128; ++port)
    holders_->local.push_back({IpAddress::v4(10, 0, 0, 1), port});
  // The responses to all probes, including those of an earlier run, arrive within one round.
  std::optional<KvReplica> bridge;
  for (std::uint64_t run = 0; run < 20; ++run) {
    KvReplica::Options options{.name = "b", .expects_join = true};
    options.seed = run;
    bridge.emplace(options, *this, *this, std::nullopt, time_).set_members(200, time_.now);
    bridge->poll(after(seconds(2)));
  }
  const auto receive = [&](const ReplyTo& from, const KvMessage& message) {
    bridge->take(from, as_bytes(encode_fields(message)), after(seconds(2)));
  };
  for (const auto& sent : std::exchange(answers_, {})) {
    const std::uint32_t token = std::get<MapProbe>(read_message<KvMessage>(sent)->body).token;
    receive({.proven = true}, {MapState{{.awaits = Awaits::peers, .token = token}}});
  }
  ASSERT_FALSE(bridge->awaited_peer());
  receive(remote, {MapProbe{}});
  EXPECT_EQ(std::get<MapState>(read_message<KvMessage>(answers_.back())->body).awaits,
            Awaits::members);
  bridge->poll(after(seconds(3)));
  EXPECT_FALSE(bridge->ready());
}

TEST_F(MapSyncAlone, SlowPeerCannotKeepThePullByItsInvitations) {
  const ReplyTo slow{.at = {IpAddress::v4(10, 0, 0, 1), 1}, .proven = true};
  const ReplyTo honest{.at = {IpAddress::v4(10, 0, 0, 2), 1}, .proven = true};
  ASSERT_TRUE(sync_.write({.key = "key"}, time_));
  sync_.set_members(3, time_.now);
  for (Duration time{}; sync_.awaited_peer() != honest.at; time += milliseconds(100)) {
    ASSERT_LT(time, seconds(10));
    const auto receive = [&](const ReplyTo& from, const KvMessage& message) {
      sync_.take(from, as_bytes(encode_fields(message)), after(time));
    };
    receive(slow, {MapInvitation{{.total = 1}}});
    const auto request = std::get<PullStep>(read_message<KvMessage>(answers_.back())->body);
    receive(slow, {PullStep{request.id, PageResponse{.next = 1}}});
    last_request_.clear();
    sync_.poll(after(time));
    if (const auto probe = read_message<KvMessage>(as_bytes(last_request_)))
      receive(honest, {MapState{{.total = 1, .token = std::get<MapProbe>(probe->body).token}}});
  }
}

TEST_F(MapSyncAlone, OneAddressCannotSpendTheWholeRate) {
  const std::string probe = encode_fields(KvMessage{MapProbe{}});
  KvReplica::Time time = time_;
  for (int i = 0; i < 20'000; ++i, time.now += std::chrono::microseconds(10))
    sync_.take({.at = {IpAddress::v4(10, 0, 0, 1), 1}}, as_bytes(probe), time);
  EXPECT_LT(std::exchange(answers_, {}).size(), 20'000U);
  sync_.take({.proven = true}, as_bytes(encode_fields(KvMessage{PullStep{0, PageRequest{}}})),
             time);
  EXPECT_EQ(answers_.size(), 1U);
}

TEST_F(MapSyncAlone, ComparesAsSoonAsPeersExist) {
  sync_.poll(time_);
  EXPECT_EQ(requests_, 0U);
  sync_.set_members(2, time_.now);
  EXPECT_EQ(sync_.next_deadline(), time_.now);
  sync_.poll(time_);
  EXPECT_EQ(requests_, 1U);
  EXPECT_LE(sync_.next_deadline(), time_.now + seconds(40));
}

TEST_F(MapSyncAlone, BatchesWritesAndRefusesThemWhileTheLogIsBlocked) {
  sync_.set_members(2, time_.now);
  const auto write = [&](const std::string& key) { return sync_.write({.key = key}, time_); };
  std::size_t writes = 0;
  for (; writes == broadcasts_; sync_.poll(time_))
    ASSERT_TRUE(write("a" + std::to_string(++writes)));
  EXPECT_EQ(broadcasts_, 16U);
  for (std::size_t i = 1; i < KvReplica::unsent_keys_max; ++i) {
    ASSERT_TRUE(write(std::to_string(i)));
  }
  EXPECT_EQ(write("more").error().code, ErrorCode::busy);
  EXPECT_EQ(sync_.counters().writes_refused, 1U);
  for (int i = 0; i < 16; ++i) sync_.on_broadcast_done(i > 0);
  sync_.poll(time_);
  EXPECT_EQ(entries_sent_, 16 + KvReplica::unsent_keys_max);
  EXPECT_LT(broadcasts_, 16U + 8);
  EXPECT_EQ(sync_.counters().broadcasts_failed, 1U);
}

TEST_F(MapSyncAlone, AcceptsBurstOfWritesBetweenPolls) {
  sync_.set_members(2, time_.now);
  for (std::size_t i = 0; i < 2 * KvReplica::unsent_keys_max; ++i) {
    ASSERT_TRUE(sync_.write({.key = std::to_string(i)}, time_)) << i;
  }
}

TEST_F(MapSyncAlone, RefusesReadsAndWritesUntilItKnowsItsPeers) {
  KvReplica joiner({.name = "a"}, *this, *this, {}, time_);
  joiner.poll(after(two_days));
  EXPECT_EQ(joiner.prepare_read(time_.now).error().text,
            "the KV replica is not ready: the agent has not joined its cluster");
  EXPECT_EQ(joiner.write({.key = "k"}, time_).error().code, ErrorCode::not_ready);
  holders_.emplace();
  joiner.on_holders(after(two_days).now);
  joiner.poll(after(two_days));
  EXPECT_TRUE(joiner.prepare_read(time_.now)) << "a join has reached only the member itself";
}

TEST_F(MapSyncAlone, SingleMemberIsReadyAtOnceUnlessItsFileIsStale) {
  const KvReplica::Options single{.name = "a", .expects_join = false};
  EXPECT_TRUE(KvReplica(single, *this, *this, {}, time_).ready());
  KvReplica stale(single, *this, *this, *MapFile::read(file_with(1, 1, Timestamp{1})), time_);
  EXPECT_FALSE(stale.needs_saving(time_.now)) << "saving would overwrite the file";
  EXPECT_EQ(stale.write({.key = "k"}, time_).error().code, ErrorCode::not_ready);
  holders_.emplace();
  stale.poll(time_);
  EXPECT_TRUE(stale.ready());
  EXPECT_EQ(changed_, std::vector<std::string>{"0"});
}

TEST_F(MapSyncAlone, ReportsEachChangeOnce) {
  for (int copy = 0; copy < 2; ++copy)
    receive_entry({.key = "theirs", .value = "value", .writer = "b", .timestamp = map_sync_noon});
  ASSERT_TRUE(sync_.write({.key = "ours", .value = "value", .writer = "a"}, time_));
  EXPECT_EQ(changed_, (std::vector<std::string>{"theirs", "ours"}));
}

TEST_F(MapSyncAlone, CountsMalformedMessages) {
  sync_.take({}, as_bytes("\x11"), time_);
  sync_.take_broadcast(as_bytes("?"), time_);
  EXPECT_EQ(sync_.counters().messages_malformed, 2U);
}

TEST_F(MapSyncAlone, WithAPolicyEntriesFromTheFutureAreRejected) {
  KvReplica replica({.name = "b", .admit = [](MapEntry&, bool) { return true; }}, *this, *this, {},
                    time_);
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  const std::uint64_t limit = to_number(time_.clock) + 30'000'000;
  put_map_entry({.key = "near", .value = "v", .writer = "z", .timestamp = Timestamp{limit}}, out);
  put_map_entry({.key = "far", .value = "v", .writer = "z", .timestamp = Timestamp{limit + 1}},
                out);
  replica.take_broadcast(out.written(), time_);
  EXPECT_EQ(changed_, std::vector<std::string>{"near"});
  EXPECT_EQ(replica.counters().timestamps_rejected, 1U);
}

TEST_F(MapSyncAlone, WithAPolicyTheFileSurvivesRestartsWithASlowClock) {
  const KvReplica::Time correct{time_.now, Timestamp{to_number(time_.clock) + 3'600'000'000}};
  ASSERT_TRUE(sync_.write({.key = "k", .value = "v", .writer = "a"}, correct));
  std::string file = sync_.snapshot(correct);
  for (int restart = 0; restart < 3; ++restart) {
    KvReplica replica({.name = "a", .admit = [](MapEntry&, bool) { return true; }}, *this, *this,
                      MapFile::read(file).value(), time_);
    ASSERT_TRUE(replica.map().find("k")) << restart;
    file = replica.snapshot(time_);
  }
}

TEST_F(MapSyncAlone, OutdatedSignedWriteDoesNotCountAsALimit) {
  const LwwMap::Write write{.key = "k", .value = "v", .writer = "a", .timestamp = time_.clock};
  ASSERT_TRUE(sync_.write(write, time_));
  EXPECT_EQ(sync_.write(write, time_).error().code, ErrorCode::denied);
  EXPECT_EQ(sync_.counters().writes_refused, 0U);
}

TEST_F(MapSyncAlone, EveryAcceptedTimestampCanBeReplaced) {
  for (const Timestamp forged : {key_versions_max, timestamp_limit(time_.clock)}) {
    receive_entry({.key = "k", .value = "forged", .writer = "z", .timestamp = forged});
    const auto written = sync_.write({.key = "k", .value = "real", .writer = "a"}, time_);
    ASSERT_TRUE(written);
    EXPECT_LE(written->timestamp, timestamp_limit(Timestamp{to_number(time_.clock) + 1}));
  }
  EXPECT_EQ(sync_.counters().timestamps_rejected, 1U);
}

TEST(KvReplica, ForgedTimestampDoesNotStayInAKey) {
  Cluster cluster(1, 3);
  cluster.run(seconds(5));
  const auto forge = [&](std::string_view key) {
    std::array<std::byte, 64> bytes;
    Writer out(bytes);
    put_map_entry({key, "forged", "x", timestamp_limit(map_sync_noon)}, out);
    cluster.sync(0).take_broadcast(out.written(),
                                   {cluster.now, map_sync_noon, cluster.confirmed_time});
    cluster.run(seconds(10));
  };
  forge("early");
  cluster.confirmed_time = true;
  forge("late");
  EXPECT_FALSE(cluster.map(0).find("late"));
  EXPECT_LT(to_number(cluster.map(1).find("early").value().timestamp),
            to_number(map_sync_noon) + 15'000'000);
  EXPECT_TRUE(cluster.agrees());
}

TEST(KvReplica, SuspendDoesNotPromoteAnEarlierWrite) {
  Cluster cluster(1, 2);
  cluster.run(seconds(5));
  constexpr auto years_us = static_cast<std::int64_t>(hour_us * 24 * 365 * 5);  // into a set clock
  cluster.set_clock(0, years_us);
  cluster.write(0, "k", "v");
  const Timestamp written = cluster.map(0).find("k").value().timestamp;
  for (const std::size_t member : {0, 1})
    cluster.set_clock(member, years_us + static_cast<std::int64_t>(hour_us));
  cluster.confirmed_time = true;
  cluster.run(seconds(10));
  EXPECT_EQ(cluster.map(1).find("k").value().timestamp, written);
}

struct SignedWrites : testing::Test, Cluster {
  SignedWrites() : Cluster(1, 3) {
    admit = [](MapEntry&, bool) { return true; };
    for (std::size_t i = 0; i < size(); ++i) start(i);
    confirmed_time = true;
    run(settled);
  }
  void set_clocks(std::chrono::microseconds error) {
    for (std::size_t i = 0; i < size(); ++i) set_clock(i, error.count());
  }
  void expect_value(std::string_view value) {
    run(seconds(400));
    EXPECT_TRUE(agrees());
    EXPECT_EQ(map(0).find("k").value().value, value);
  }
};

TEST_F(SignedWrites, AreRefusedAfterAStepThatNoPeerHasConfirmed) {
  confirmed_time = false;
  run(seconds(100));
  EXPECT_TRUE(write_signed(0, "right"));
  set_clocks(seconds(300));
  EXPECT_FALSE(write_signed(0, "fast"));
  confirmed_time = true;
  EXPECT_TRUE(write_signed(0, "confirmed"));
}

TEST_F(SignedWrites, FromTheFutureYieldToALaterWriteAtAnyReplica) {
  for (const std::size_t writer : {0, 1}) {
    set_clock(0, 300'000'000);
    ASSERT_TRUE(write_signed(0, "fast"));
    set_clocks({});
    run(settled);
    EXPECT_EQ(map(0).find("k").value().value, "fast");
    ASSERT_TRUE(write_signed(writer, "later"));
    expect_value("later");
  }
}

TEST_F(SignedWrites, DoNotYieldToAnOldCopyWhileAllClocksAreSlow) {
  ASSERT_TRUE(write_signed(0, "old"));
  run(seconds(100));
  set_group(2, 1);
  ASSERT_TRUE(write_signed(0, "new"));
  run(settled);
  set_clocks(seconds(-200));
  set_group(2, 0);
  expect_value("new");
}

TEST_F(SignedWrites, FromTheFutureYieldToAWriteOfTheDowntime) {
  set_clocks(seconds(300));
  ASSERT_TRUE(write_signed(0, "fast"));
  run(settled);
  set_clocks({});
  const std::string file = stop(2);
  ASSERT_TRUE(write_signed(0, "later"));
  run(settled);
  start(2, file);
  expect_value("later");
}

TEST(KvReplica, UnreplicatedDeleteSurvivesInAStaleFile) {
  Cluster cluster(1, 2, {.tombstone_lifetime = seconds(60)});
  cluster.run(settled);
  ASSERT_TRUE(cluster.write(0, "k", "v"));
  cluster.run(settled);
  ASSERT_TRUE(cluster.write(0, "k", "", true));
  const std::string file = cluster.stop(0);
  cluster.run(seconds(100));
  cluster.start(0, file);
  cluster.run(settled);
  EXPECT_EQ(cluster.map(1).keys(), 0U);
}

TEST_F(SignedWrites, FromTheFutureDoNotBlockANewReplica) {
  set_clocks(seconds(300));
  ASSERT_TRUE(write_signed(0, "fast"));
  run(settled);
  set_clocks({});
  start(2);
  run(settled);
  EXPECT_TRUE(sync(2).ready());
}

TEST_F(SignedWrites, KeepAnOutvotedNewReplicaUnreadyWhileItRejectsThem) {
  ASSERT_TRUE(write_signed(0, "right"));
  run(settled);
  set_clocks(seconds(-600));
  correction_us = -600'000'000;
  start(2);
  run(settled);
  EXPECT_FALSE(sync(2).ready());
}

TEST_F(SignedWrites, ThatPeersMayHoldDoNotYieldAtALoneReplicaWithASlowClock) {
  set_group(0, 1);
  run(seconds(300));
  ASSERT_TRUE(write_signed(0, "shared"));
  const std::string file = stop(0);
  confirmed_time = false;
  set_clock(0, -200'000'000);
  start(0, file, /*expects_join=*/false);
  sync(0).set_members(1, now);
  run(settled);
  ASSERT_TRUE(sync(0).ready());
  EXPECT_FALSE(write_signed(0, "slow"));
}

}  // namespace
}  // namespace starling::kv
