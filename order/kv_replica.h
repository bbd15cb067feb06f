// Replicates the KV store by rumor mongering and anti-entropy (Demers et al. 1987).
//
// A write is pushed to a few random peers, each of which forwards it once; this quickly reaches
// nearly all members. About once a second, the replica also compares checksums with a random peer
// and exchanges the differences (order/kv_messages.h), which repairs losses and fills new members.
// Empty replicas compare about twice a minute.
//
// An unverified address never receives more bytes than it sent. All output is rate limited; the
// excess is delayed or left to a later comparison.
//
// A sans-I/O state machine that sends through a DirectSender. Used by the application's thread.
#pragma once

#include <deque>
#include <functional>

#include "core/base/rng.h"
#include "core/base/time.h"
#include "core/base/token_bucket.h"
#include "order/direct_sender.h"
#include "order/kv_messages.h"
#include "order/lww_map.h"

namespace starling::order {

class KvReplica {
 public:
  struct Options {
    Duration gather = std::chrono::milliseconds(20);  // batching window for writes
    Duration ask_interval = std::chrono::seconds(1);
    std::uint64_t bytes_per_second = 1'000'000;  // at least bytes_per_second_min
    std::uint64_t seed = 0;
  };
  // Enough for one full message to each push target in a very large cluster.
  static constexpr std::uint64_t bytes_per_second_min = 600'000;
  // Called when a local or remote write changes an entry. Must not modify the map.
  using OnChange = std::function<void(const MapEntry& entry)>;
  struct Time {
    Instant now;
    Hlc clock{};  // wall clock in microseconds since 1970; may be wrong
  };

  // The map and the sender must outlive the replica.
  KvReplica(LwwMap& map, DirectSender& post, const Options& options, OnChange on_change,
            Instant start);
  KvReplica(const KvReplica&) = delete;
  KvReplica& operator=(const KvReplica&) = delete;

  // Sets the number of live members, including this one. The first peer triggers a comparison.
  void set_members(std::size_t members, Instant now);
  // Writes locally and queues the update for peers.
  std::expected<MapEntry, std::string> write(const LwwMap::Write& write, Time time);
  // Handles a KV message.
  void take(const ReplyTo& from, Bytes message, Time time);
  // Runs due work and returns the next deadline. A write can make the deadline earlier, so call
  // next_deadline() after each write.
  Instant poll(Time time);
  Instant next_deadline() const;

  // A joining member compares at a high rate until it has this many responses.
  static constexpr std::size_t responses_min = 3;
  // The checksum responses received since this member last had no peers: their number, and whether
  // any came from a non-empty replica.
  struct Others {
    std::size_t answers = 0;
    bool have_entries = false;
  };
  const Others& others() const { return others_; }

  struct Counters {
    std::uint64_t direct_messages_sent = 0;
    std::uint64_t bytes_out = 0;
    std::uint64_t direct_messages_malformed = 0;
    std::uint64_t entries_in = 0;       // received entries that changed the map
    std::uint64_t entries_refused = 0;  // received entries rejected because the store was full
  };
  const Counters& counters() const { return counters_; }

 private:
  class ResponseWriter;
  struct Update {
    std::string key;
    Hlc hlc{};
  };

  void pass_on(const MapEntry& entry, Instant now);
  std::size_t copies() const;
  void push_updates(Instant now);
  void send_request(Instant now);
  Duration pause_after_request();
  bool respond(const ReplyTo& to, Bytes message, Instant now);
  void send_sums(const ReplyTo& to, const MapSums& sums, Instant now);

  void apply(const ReplyTo& from, const MapSums& sums, Time time);
  void apply(const ReplyTo& from, const KeyVersions& message, Time time);
  void apply(const ReplyTo& from, const KeyRequestMessage& requested, Time time);
  void apply(const ReplyTo& from, const MapEntries& entries, Time time);
  void show_difference(const ReplyTo& to, const MapParts& theirs, Instant now);

  LwwMap& map_;
  DirectSender& post_;
  const Options options_;
  OnChange on_change_;
  Rng rng_;
  TokenBucket budget_;
  std::size_t members_ = 1;
  Others others_;
  Counters counters_;

  std::deque<Update> updates_;  // to be pushed, oldest first
  Instant push_at_{};
  Instant forget_at_;

  Instant ask_at_;
  // The outcome of the last comparison.
  bool differs_ = false;
  bool learnt_ = false;
  std::uint32_t failed_requests_ = 0;  // consecutive
};

}  // namespace starling::order
