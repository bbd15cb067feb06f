// KV replicas on a simulated network, for tests.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <queue>
#include <set>
#include <vector>

#include "node/kv/kv_replica.h"

namespace starling::kv {

using std::chrono::milliseconds;
using std::chrono::seconds;

inline constexpr Timestamp map_sync_noon{1'700'000'000'000'000};
inline constexpr std::uint64_t hour_us = 3'600'000'000;

// Replicas connected by a network that drops, duplicates and delays messages. Deterministic per
// seed.
class Cluster {
 public:
  struct Faults {
    double lost = 0;
    double broadcast_lost = 0;  // for all members
    double repeated = 0;
    Duration delay_max = milliseconds(1);
  };
  using Id =
      std::tuple<Timestamp, std::string, std::string>;  // timestamp, writer and value of an entry

  Cluster(std::uint64_t seed, std::size_t members, const LwwMap::Limits& initial_limits = {})
      : limits(initial_limits), rng_(seed) {
    for (std::size_t i = 0; i < members; ++i)
      members_.push_back(std::make_unique<Member>(*this, i));
    for (std::size_t i = 0; i < members; ++i) start(i);
  }

  LwwMap::Limits limits;  // for later starts
  Faults faults;
  Instant now{};
  std::function<bool(MapEntry&, bool)> admit;  // for later starts
  bool confirmed_time = false;
  std::int64_t correction_us = 0;
  std::size_t cell_size = SIZE_MAX;  // if set, the first two members of each cell are bridges

  std::size_t size() const { return members_.size(); }
  const LwwMap& map(std::size_t member) { return sync(member).map(); }
  KvReplica& sync(std::size_t member) { return *members_[member]->sync; }
  std::size_t files_discarded() const { return files_discarded_; }
  // A member without a store receives no messages.
  void remove_store(std::size_t member) { members_[member]->sync.reset(); }
  // Stops a member and returns its file.
  std::string stop(std::size_t at) {
    const std::string file = sync(at).snapshot(time_of(*members_[at]));
    remove_store(at);
    return file;
  }
  void start(std::size_t at, const std::string& file = {}, bool expects_join = true) {
    Member& member = *members_[at];
    member.sync = std::make_unique<KvReplica>(
        KvReplica::Options{member.name, limits, expects_join, rng_.next(), admit}, member, member,
        file.empty() ? std::nullopt : std::optional(MapFile::read(file).value()), time_of(member));
    member.sync->set_members(size(), now);
    member.broadcasts = 0;
    member.known.clear();
    map(at).for_each([&](const MapEntry& entry) { member.on_change(entry); });
  }
  // Members in different groups are partitioned from each other.
  void set_group(std::size_t member, int group) { members_[member]->group = group; }
  void set_clock(std::size_t member, std::int64_t us) { members_[member]->clock_us = us; }

  // Restarts a member with or without its entries. Entries that no other member has are always
  // kept, because losing the last copy of a write would revive an earlier one.
  void restart(std::size_t at, bool keeps_entries) {
    Member& member = *members_[at];
    keeps_entries = keeps_entries || !others_have_all_of(member);
    const std::string file = stop(at);
    start(at, keeps_entries ? file : "");
  }

  bool write(std::size_t at, const std::string& key, const std::string& value, bool deletes = false,
             Duration ttl = {}) {
    Member& member = *members_[at];
    // This write supersedes every version that the member has seen.
    const std::set<Id> before = member.known[key];
    const auto entry = member.sync->write(
        {.key = key, .value = value, .deletes = deletes, .ttl = ttl}, time_of(member));
    if (!entry) return false;
    overwritten_[key].insert(before.begin(), before.end());
    return true;
  }

  // Writes with the member's time as the signed timestamp.
  bool write_signed(std::size_t at, std::string_view value) {
    const KvReplica::Time time = time_of(*members_[at]);
    return sync(at)
        .write({.key = "k", .value = value, .writer = "client", .timestamp = time.clock}, time)
        .has_value();
  }

  void run(Duration duration) {
    const Instant end = now + duration;
    while (true) {
      Instant next = end;
      if (!messages_.empty()) next = std::min(next, messages_.top().at);
      for (const auto& member : members_) {
        if (member->sync) next = std::min(next, member->sync->next_deadline());
      }
      now = std::max(now, next);
      if (now >= end) return;
      while (!messages_.empty() && messages_.top().at <= now) {
        const DirectMessage message = messages_.top();
        messages_.pop();
        deliver(message);
      }
      for (const auto& member : members_) {
        if (!member->sync || member->sync->next_deadline() > now) continue;
        EXPECT_GT(member->sync->poll(time_of(*member)), now)
            << "the next deadline must be in the future";
        for (; member->broadcasts > 0; --member->broadcasts) member->sync->on_broadcast_done(true);
      }
    }
  }

  bool agrees() {
    for (const auto& member : members_) {
      if (member->sync && member->sync->map().parts() != map(0).parts()) return false;
    }
    return true;
  }
  // Whether no key holds a superseded value.
  bool is_right() {
    bool right = true;
    members_[0]->sync->map().for_each([&](const MapEntry& entry) {
      right = right && !overwritten_[std::string(entry.key)].contains(id_of(entry));
    });
    return right;
  }
  bool is_within_bounds() {
    for (const auto& member : members_) {
      if (member->sync->map().keys() > 2 * limits.keys_max) return false;
      if (member->sync->map().bytes() > 2 * limits.bytes_max) return false;
    }
    return true;
  }
  std::uint64_t bytes_sent() {
    std::uint64_t bytes = 0;
    for (const auto& member : members_) bytes += member->sync->counters().bytes_out;
    return bytes;
  }

 private:
  struct Member final : DirectSender, KvReplica::Delegate {
    Member(Cluster& its_cluster, std::size_t number)
        : cluster(its_cluster),
          name("member " + std::to_string(number)),
          at{IpAddress::v4(127, 0, 0, 1), static_cast<std::uint16_t>(number)} {}
    void send(std::string_view, Bytes) override {
      FAIL() << "the replica must not address a member by name";
    }
    void send_to_random_peer(Bytes message) override {
      const std::vector<Endpoint> peers = holders(SIZE_MAX)->local;
      if (!peers.empty())
        cluster.send(*this, peers[cluster.rng_.below(peers.size())].port, {}, message);
    }
    std::optional<KvReplica::Holders> holders(std::size_t local_max) override {
      KvReplica::Holders holders;
      for (const auto& peer : cluster.members_) {
        if (!peer->sync || peer.get() == this) continue;
        const std::size_t size = cluster.cell_size;
        if (at.port / size == peer->at.port / size) holders.local.push_back(peer->at);
        if (size != SIZE_MAX && at.port % size < 2 && peer->at.port % size < 2)
          holders.remote.push_back(peer->at);
      }
      holders.local.resize(std::min(holders.local.size(), local_max));
      return holders;
    }
    void reply(const ReplyTo& requester, Bytes message) override {
      cluster.send(*this, requester.at.port, requester.cookie, message, false, requester.fleet);
    }
    void broadcast(const commands::UserEvent& event) override {
      ++broadcasts;
      if (cluster.rng_.chance(cluster.faults.broadcast_lost)) return;
      for (std::size_t to = 0; to < cluster.size(); ++to)
        cluster.send(*this, to, {}, event.payload, true);
    }
    void on_change(const MapEntry& entry) override {
      known[std::string(entry.key)].insert(id_of(entry));
    }
    void on_file_discarded() override { ++cluster.files_discarded_; }

    Cluster& cluster;
    const std::string name;
    const Endpoint at;
    int group = 0;
    std::int64_t clock_us = 0;   // clock offset
    std::size_t broadcasts = 0;  // not yet completed
    std::unique_ptr<KvReplica> sync;
    std::map<std::string, std::set<Id>, std::less<>> known;  // versions seen, by key
  };
  struct DirectMessage {
    Instant at;
    std::size_t from, to;
    SyncCookie echoed_cookie;
    std::vector<std::byte> content;
    bool is_broadcast, fleet;
    bool operator<(const DirectMessage& other) const { return at > other.at; }
  };

  bool others_have_all_of(const Member& member) const {
    bool all = true;
    member.sync->map().for_each([&](const MapEntry& entry) {
      all = all && std::ranges::any_of(members_, [&](const auto& other) {
              const auto found = other->sync->map().find(entry.key);
              return other.get() != &member && found && !wins(entry, *found);
            });
    });
    return all;
  }
  static Id id_of(const MapEntry& entry) {
    return {entry.timestamp, std::string(entry.writer), std::string(entry.value)};
  }
  Timestamp clock_of(const Member& member) const {
    const auto passed = std::chrono::duration_cast<std::chrono::microseconds>(now - Instant{});
    return Timestamp{to_number(map_sync_noon) +
                     static_cast<std::uint64_t>(passed.count() + member.clock_us)};
  }
  KvReplica::Time time_of(const Member& member) const {
    return {now, clock_of(member), confirmed_time, correction_us};
  }
  // The cookie that `giver` issued to `taker`.
  static SyncCookie cookie(std::size_t giver, std::size_t taker) {
    return SyncCookie{static_cast<std::uint32_t>(1 + giver * 1000 + taker)};
  }

  void send(const Member& from, std::size_t to, SyncCookie echoed_cookie, Bytes content,
            bool is_broadcast = false, bool fleet = false) {
    EXPECT_TRUE(is_broadcast || content.size() <= direct_message_bytes_max);
    if (from.group != members_[to]->group) return;
    for (int copies = rng_.chance(faults.repeated) ? 2 : 1; copies > 0; --copies) {
      if (rng_.chance(faults.lost)) continue;
      messages_.push({.at = now + Duration(1 + rng_.below(faults.delay_max.count())),
                      .from = from.at.port,
                      .to = to,
                      .echoed_cookie = echoed_cookie,
                      .content = {content.begin(), content.end()},
                      .is_broadcast = is_broadcast,
                      .fleet = fleet});
    }
  }
  void deliver(const DirectMessage& message) {
    Member& to = *members_[message.to];
    if (!to.sync) return;
    if (message.is_broadcast) return to.sync->take_broadcast(message.content, time_of(to));
    to.sync->take({.at = members_[message.from]->at,
                   .cookie = cookie(message.to, message.from),
                   .proven = message.echoed_cookie == cookie(message.from, message.to),
                   .fleet = message.fleet},
                  message.content, time_of(to));
  }

  Rng rng_;
  std::size_t files_discarded_ = 0;
  std::vector<std::unique_ptr<Member>> members_;
  std::priority_queue<DirectMessage> messages_;
  std::map<std::string, std::set<Id>, std::less<>> overwritten_;
};

}  // namespace starling::kv
