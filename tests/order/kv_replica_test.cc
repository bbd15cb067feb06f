#include "order/kv_replica.h"

#include <gtest/gtest.h>

#include <memory>
#include <queue>
#include <set>
#include <vector>

#include "tests/support/sanitized.h"

namespace starling::order {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Hlc map_sync_noon{1'700'000'000'000'000};
constexpr std::uint64_t hour_us = 3'600'000'000;

// Replicas connected by a network that drops, duplicates and delays messages. Deterministic per
// seed.
class Cluster {
 public:
  struct Faults {
    double lost = 0;
    double repeated = 0;
    Duration delay_max = milliseconds(1);
  };
  using Id = std::tuple<Hlc, std::string, std::string>;  // timestamp, writer and value of an entry

  Cluster(std::uint64_t seed, std::size_t members, const LwwMap::Limits& limits = {})
      : limits_(limits), rng_(seed) {
    for (std::size_t i = 0; i < members; ++i)
      members_.push_back(std::make_unique<Member>(*this, i));
    for (const auto& member : members_) start(*member);
  }

  Faults faults;
  Instant now{};

  std::size_t size() const { return members_.size(); }
  LwwMap& map(std::size_t member) { return *members_[member]->map; }
  KvReplica& sync(std::size_t member) { return *members_[member]->sync; }
  // Members in different groups are partitioned from each other.
  void set_group(std::size_t member, int group) { members_[member]->group = group; }
  void set_clock(std::size_t member, std::int64_t us) { members_[member]->clock_us = us; }

  // Restarts a member with or without its entries. Entries that no other member has are always
  // kept, because losing the last copy of a write would revive an earlier one.
  void restart(std::size_t at, bool keeps_entries) {
    Member& member = *members_[at];
    keeps_entries = keeps_entries || !others_have_all_of(member);
    const std::unique_ptr<LwwMap> old = std::move(member.map);
    start(member);
    std::map<std::string, std::set<Id>, std::less<>> known;
    if (keeps_entries) {
      old->visit(all_keys, [&](const KeyVersion&, const MapEntry& entry) {
        member.map->merge(entry, clock_of(member));
        known[std::string(entry.key)].insert(id_of(entry));
      });
    }
    member.known = std::move(known);
  }

  bool write(std::size_t at, const std::string& key, const std::string& value,
             bool deletes = false) {
    Member& member = *members_[at];
    // This write supersedes every version that the member has seen.
    const std::set<Id> before = member.known[key];
    const auto entry = member.sync->write(
        {.key = key, .value = value, .writer = member.name, .deletes = deletes}, time_of(member));
    if (!entry) return false;
    overwritten_[key].insert(before.begin(), before.end());
    return true;
  }

  void run(Duration duration) {
    const Instant end = now + duration;
    while (true) {
      Instant next = end;
      if (!messages_.empty()) next = std::min(next, messages_.top().at);
      for (const auto& member : members_) next = std::min(next, member->sync->next_deadline());
      now = std::max(now, next);
      if (now >= end) return;
      for (; !messages_.empty() && messages_.top().at <= now; messages_.pop())
        deliver(messages_.top());
      for (const auto& member : members_) {
        if (member->sync->next_deadline() > now) continue;
        EXPECT_GT(member->sync->poll(time_of(*member)), now)
            << "the next deadline must be in the future";
      }
    }
  }

  bool agrees() {
    for (const auto& member : members_) {
      if (member->map->parts() != members_[0]->map->parts()) return false;
    }
    return true;
  }
  // Whether no key holds a superseded value.
  bool is_right() {
    bool right = true;
    members_[0]->map->visit(all_keys, [&](const KeyVersion&, const MapEntry& entry) {
      right = right && !overwritten_[std::string(entry.key)].contains(id_of(entry));
    });
    return right;
  }
  bool is_within_bounds() {
    for (const auto& member : members_) {
      if (member->map->keys() > 2 * limits_.keys_max) return false;
      if (member->map->bytes() > 2 * limits_.bytes_max) return false;
    }
    return true;
  }
  std::uint64_t bytes_sent() {
    std::uint64_t bytes = 0;
    for (const auto& member : members_) bytes += member->sync->counters().bytes_out;
    return bytes;
  }

 private:
  static constexpr KeyRange all_keys{KeyNumber{0}, KeyNumber{~std::uint64_t{0}}};

  struct Member final : DirectSender {
    Member(Cluster& its_cluster, std::size_t number)
        : cluster(its_cluster),
          name("member " + std::to_string(number)),
          at{IpAddress::v4(127, 0, 0, 1), static_cast<std::uint16_t>(number)} {}
    void send(std::string_view, Bytes) override {
      FAIL() << "the replica must not address a member by name";
    }
    void send_to_random_peer(Bytes message) override {
      if (cluster.size() < 2) return;
      std::size_t to = at.port;
      while (to == at.port) to = cluster.rng_.below(cluster.size());
      cluster.send(*this, to, {}, message);
    }
    void reply(const ReplyTo& requester, Bytes message) override {
      cluster.send(*this, requester.at.port, requester.cookie, message);
    }

    Cluster& cluster;
    const std::string name;
    const Endpoint at;
    int group = 0;
    std::int64_t clock_us = 0;  // clock offset
    std::unique_ptr<LwwMap> map;
    std::unique_ptr<KvReplica> sync;
    std::map<std::string, std::set<Id>, std::less<>> known;  // versions seen, by key
  };
  struct DirectMessage {
    Instant at;
    std::size_t from, to;
    SyncCookie echoed_cookie;
    std::vector<std::byte> content;
    bool operator<(const DirectMessage& other) const { return at > other.at; }
  };

  bool others_have_all_of(const Member& member) const {
    bool all = true;
    member.map->visit(all_keys, [&](const KeyVersion&, const MapEntry& entry) {
      all = all && std::ranges::any_of(members_, [&](const auto& other) {
              const auto found = other->map->find(entry.key);
              return other.get() != &member && found && !wins(entry, *found);
            });
    });
    return all;
  }
  static Id id_of(const MapEntry& entry) {
    return {entry.hlc, std::string(entry.writer), std::string(entry.value)};
  }
  Hlc clock_of(const Member& member) const {
    const auto passed = std::chrono::duration_cast<std::chrono::microseconds>(now - Instant{});
    return Hlc{to_number(map_sync_noon) +
               static_cast<std::uint64_t>(passed.count() + member.clock_us)};
  }
  KvReplica::Time time_of(const Member& member) const { return {now, clock_of(member)}; }
  // The cookie that `giver` issued to `taker`.
  static SyncCookie cookie(std::size_t giver, std::size_t taker) {
    return SyncCookie{static_cast<std::uint32_t>(1 + giver * 1000 + taker)};
  }

  void start(Member& member) {
    member.sync.reset();
    member.map = std::make_unique<LwwMap>(limits_);
    member.sync = std::make_unique<KvReplica>(
        *member.map, member, KvReplica::Options{.seed = rng_.next()},
        [&member](const MapEntry& entry) {
          member.known[std::string(entry.key)].insert(id_of(entry));
        },
        now);
    member.sync->set_members(size(), now);
  }
  void send(const Member& from, std::size_t to, SyncCookie echoed_cookie, Bytes content) {
    EXPECT_LE(content.size(), direct_message_bytes_max);
    if (from.group != members_[to]->group) return;
    for (int copies = rng_.chance(faults.repeated) ? 2 : 1; copies > 0; --copies) {
      if (rng_.chance(faults.lost)) continue;
      messages_.push({.at = now + Duration(1 + rng_.below(faults.delay_max.count())),
                      .from = from.at.port,
                      .to = to,
                      .echoed_cookie = echoed_cookie,
                      .content = {content.begin(), content.end()}});
    }
  }
  void deliver(const DirectMessage& message) {
    Member& to = *members_[message.to];
    to.sync->take({.at = members_[message.from]->at,
                   .cookie = cookie(message.to, message.from),
                   .proven = message.echoed_cookie == cookie(message.from, message.to)},
                  message.content, time_of(to));
  }

  const LwwMap::Limits limits_;
  Rng rng_;
  std::vector<std::unique_ptr<Member>> members_;
  std::priority_queue<DirectMessage> messages_;
  std::map<std::string, std::set<Id>, std::less<>> overwritten_;
};

TEST(KvReplica, PushesWriteToNearlyAllMembersQuickly) {
  std::size_t late = 0;
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    Cluster cluster(seed, 30);
    cluster.run(seconds(1));
    ASSERT_TRUE(cluster.write(3, "key", "value"));
    cluster.run(milliseconds(150));
    for (std::size_t i = 0; i < cluster.size(); ++i) late += cluster.map(i).keys() == 0 ? 1 : 0;
    cluster.run(seconds(5));
    EXPECT_TRUE(cluster.agrees());
  }
  EXPECT_LT(late, 10U) << "of 600";
}

TEST(KvReplica, SendsLittleWhileReplicasAreEqual) {
  Cluster cluster(1, 10);
  cluster.write(0, "key", "value");
  cluster.run(seconds(10));
  const std::uint64_t before = cluster.bytes_sent();
  cluster.run(seconds(100));
  EXPECT_LT(cluster.bytes_sent() - before, 100 * 10 * 25U) << "25 bytes per second per member";
}

TEST(KvReplica, FillsJoiningMember) {
  Cluster cluster(1, 3);
  const std::string value(240, 'v');
  for (int i = 0; i < 4'000; ++i) {
    const std::string key = std::to_string(i);
    for (std::size_t member = 0; member < cluster.size(); ++member) {
      cluster.map(member).merge({.key = key, .value = value, .hlc = map_sync_noon}, map_sync_noon);
    }
  }
  cluster.restart(2, false);
  const Instant start = cluster.now;
  while (!cluster.agrees() && cluster.now < start + seconds(60)) cluster.run(milliseconds(100));
  EXPECT_LT(cluster.now - start, seconds(4)) << "for a megabyte";
  EXPECT_TRUE(cluster.sync(2).others().have_entries);
}

TEST(KvReplica, StaysWithinItsRate) {
  Cluster cluster(1, 20);
  const std::string value(1'000, 'v');
  for (int i = 0; i < 1'000; ++i) ASSERT_TRUE(cluster.write(0, std::to_string(i), value));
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
    cluster.faults = {.lost = 0.4 * rng.uniform(),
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
class MapSyncAlone : public testing::Test, public DirectSender {
 protected:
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
  LwwMap map_{{}};
  std::vector<std::string> changed_;
  KvReplica sync_{map_,
                  *this,
                  {},
                  [this](const MapEntry& entry) { changed_.emplace_back(entry.key); },
                  Instant{}};
  std::size_t requests_ = 0;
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
  EXPECT_EQ(answered_bytes(false, ask), 10U) << "as long as the request";
  EXPECT_EQ(answered_bytes(false, answer), 0U);
  EXPECT_EQ(answered_bytes(false, parts), 0U);
  EXPECT_EQ(answered_bytes(false, put_versions), 0U);
  EXPECT_EQ(answered_bytes(false, put_request), 0U);
  EXPECT_EQ(answered_bytes(true, answer), 522U);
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

TEST_F(MapSyncAlone, PushesNothingAfterAllPeersAreGone) {
  sync_.set_members(2, time_.now);
  sync_.poll(time_);
  ASSERT_TRUE(sync_.write({.key = "key", .value = "value", .writer = "a"}, time_));
  sync_.set_members(0, time_.now);  // this member leaves, too
  sync_.poll(time_);
  EXPECT_EQ(requests_, 1U) << "only the earlier request";
  EXPECT_GT(sync_.next_deadline(), time_.now + seconds(1));
}

TEST_F(MapSyncAlone, ReportsEachChangeOnce) {
  const auto entry = [](Writer& out) {
    begin_kv_message(DirectMessageKind::kv_entries, true, out);
    put_map_entry({.key = "theirs", .value = "value", .writer = "b", .hlc = map_sync_noon}, out);
  };
  answered_bytes(false, entry);
  answered_bytes(false, entry);
  ASSERT_TRUE(sync_.write({.key = "ours", .value = "value", .writer = "a"}, time_));
  EXPECT_EQ(changed_, (std::vector<std::string>{"theirs", "ours"}));
}

TEST_F(MapSyncAlone, CountsMalformedMessages) {
  answered_bytes(true, [](Writer& out) { out.u8(17); });
  EXPECT_EQ(sync_.counters().direct_messages_malformed, 1U);
}

}  // namespace
}  // namespace starling::order
