#include "node/kv/kv_replica.h"

#include "tests/node/kv/replica_cluster.h"
#include "tests/support/sanitized.h"

namespace starling::kv {
namespace {

constexpr Duration two_days = std::chrono::hours(48);
constexpr Duration settled = 3 * KvReplica::settle_time;

// A file with `keys` values of `bytes` each.
std::string file_with(int keys, std::size_t bytes, Timestamp written) {
  LwwMap map({});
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
    Cluster cluster(seed, 27);
    for (std::size_t i = 2; i < cluster.size(); ++i) cluster.remove_store(i);
    cluster.start(0, file_with(10, 1, map_sync_noon), false);
    cluster.run(seconds(2));
    EXPECT_TRUE(cluster.sync(1).ready()) << "seed " << seed;
    EXPECT_EQ(cluster.map(1).keys(), 10U) << "seed " << seed;
  }
}

TEST(KvReplica, TtlIsIndependentOfWallClocks) {
  Cluster cluster(1, 3);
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
    std::get<MapEntries>(decode_kv_message(event.payload).value()).for_each([&](const MapEntry&) {
      ++entries_sent_;
    });
    ++broadcasts_;
  }
  void on_change(const MapEntry& entry) override { changed_.emplace_back(entry.key); }
  KvReplica::Time after(Duration time) const { return {time_.now + time, time_.clock}; }
  void send(std::string_view, Bytes) override { FAIL(); }
  void send_to_random_peer(Bytes) override { ++requests_; }
  void reply(const ReplyTo&, Bytes message) override {
    answers_.emplace_back(message.begin(), message.end());
  }

  std::size_t answered_bytes(bool proven, auto write) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    write(out);
    answers_.clear();
    sync_.take({.proven = proven}, out.written(), time_);
    std::size_t bytes = 0;
    for (const auto& message : answers_) bytes += message.size();
    return bytes;
  }

  const KvReplica::Time time_{Instant{} + seconds(1), map_sync_noon};
  std::vector<std::string> changed_;
  KvReplica sync_{
      {.name = "a", .limits = {.keys_max = 8'192}}, *this, *this, {}, {Instant{}, map_sync_noon}};
  std::size_t requests_ = 0, broadcasts_ = 0, entries_sent_ = 0;
  std::vector<std::vector<std::byte>> answers_;
};

TEST_F(MapSyncAlone, UnverifiedSenderGetsNoMoreBytesThanItSent) {
  ASSERT_TRUE(sync_.write({.key = "key", .value = "value", .writer = "a"}, time_));
  const auto ask = [](Writer& out) { put_map_sums({.is_request = true, .parts = {}}, out); };
  const auto answer = [](Writer& out) { put_map_sums({.total = 5, .parts = {}}, out); };
  const auto parts = [](Writer& out) { put_map_sums({.parts = MapParts{}}, out); };
  const auto put_versions = [](Writer& out) {
    begin_kv_message(DirectMessageKind::key_versions, false, out);
    put_map_range({KeyNumber{0}, KeyNumber{~std::uint64_t{0}}}, {}, out);
  };
  const auto put_request = [](Writer& out) {
    begin_kv_message(DirectMessageKind::key_request, false, out);
    put_key_request(number_of("key"), out);
  };
  EXPECT_EQ(answered_bytes(false, ask), 18U) << "as long as the request";
  EXPECT_EQ(answered_bytes(false, answer), 0U);
  EXPECT_EQ(answered_bytes(false, parts), 0U);
  EXPECT_EQ(answered_bytes(false, put_versions), 0U);
  EXPECT_EQ(answered_bytes(false, put_request), 0U);
  EXPECT_EQ(answered_bytes(true, answer), 530U);
  EXPECT_GT(answered_bytes(true, parts), 0U);
  EXPECT_GT(answered_bytes(true, put_versions), 0U);
  EXPECT_GT(answered_bytes(true, put_request), 0U);
}

TEST_F(MapSyncAlone, ComparesAsSoonAsPeersExist) {
  sync_.poll(time_);
  EXPECT_EQ(requests_, 0U);
  sync_.set_members(2, time_.now);
  EXPECT_EQ(sync_.next_deadline(), time_.now);
  sync_.poll(time_);
  EXPECT_EQ(requests_, 1U);
  EXPECT_LE(sync_.next_deadline(), time_.now + milliseconds(250));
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

TEST_F(MapSyncAlone, RefusesReadsAndDeletesUntilItHasJoined) {
  sync_.poll(after(two_days));
  EXPECT_EQ(sync_.prepare_read(time_.now).error().text,
            "the KV replica is not ready: the agent has not joined its cluster");
  EXPECT_EQ(sync_.write({.key = "k", .deletes = true}, time_).error().code, ErrorCode::not_ready);
  sync_.set_members(2, time_.now);
  answered_bytes(true, [](Writer& out) { put_map_sums({}, out); });
  EXPECT_FALSE(sync_.ready()) << "the peer is not ready either";
  sync_.set_members(1, time_.now);
  sync_.poll(after(settled));
  EXPECT_FALSE(sync_.ready()) << "the peer has failed";
  sync_.on_founded(after(settled).now);
  sync_.poll(after(2 * settled));
  EXPECT_TRUE(sync_.prepare_read(time_.now)) << "a join has reached only the member itself";
}

TEST_F(MapSyncAlone, SingleMemberIsReadyAtOnceUnlessItsFileIsStale) {
  const KvReplica::Options single{.name = "a", .expects_join = false};
  EXPECT_TRUE(KvReplica(single, *this, *this, {}, time_).ready());
  KvReplica stale(single, *this, *this, *MapFile::read(file_with(1, 1, Timestamp{1})), time_);
  EXPECT_FALSE(stale.needs_saving(time_.now)) << "saving would overwrite the file";
  EXPECT_EQ(stale.write({.key = "k"}, time_).error().code, ErrorCode::not_ready);
  stale.poll(after(KvReplica::settle_time));
  EXPECT_TRUE(stale.ready());
  EXPECT_EQ(changed_, std::vector<std::string>{"0"});
}

TEST_F(MapSyncAlone, ReportsEachChangeOnce) {
  const auto entry = [](Writer& out) {
    begin_kv_message(DirectMessageKind::kv_entries, false, out);
    put_map_entry({.key = "theirs", .value = "value", .writer = "b", .timestamp = map_sync_noon},
                  out);
  };
  answered_bytes(false, entry);
  answered_bytes(false, entry);
  ASSERT_TRUE(sync_.write({.key = "ours", .value = "value", .writer = "a"}, time_));
  EXPECT_EQ(changed_, (std::vector<std::string>{"theirs", "ours"}));
}

TEST_F(MapSyncAlone, CountsMalformedMessages) {
  answered_bytes(true, [](Writer& out) { out.u8(17); });
  sync_.take_broadcast(as_bytes("?"), time_);
  EXPECT_EQ(sync_.counters().messages_malformed, 2U);
}

TEST_F(MapSyncAlone, WithAPolicyEntriesFromTheFutureAreRejected) {
  KvReplica replica({.name = "b", .admit = [](MapEntry&) { return true; }}, *this, *this, {},
                    time_);
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_kv_message(DirectMessageKind::kv_entries, false, out);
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
    KvReplica replica({.name = "a", .admit = [](MapEntry&) { return true; }}, *this, *this,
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
    answered_bytes(false, [&](Writer& out) {
      begin_kv_message(DirectMessageKind::kv_entries, false, out);
      put_map_entry({.key = "k", .value = "forged", .writer = "z", .timestamp = forged}, out);
    });
    const auto written = sync_.write({.key = "k", .value = "real", .writer = "a"}, time_);
    ASSERT_TRUE(written);
    EXPECT_LE(written->timestamp, timestamp_limit(Timestamp{to_number(time_.clock) + 1}));
  }
  EXPECT_EQ(sync_.counters().timestamps_rejected, 1U);
}

}  // namespace
}  // namespace starling::kv
