// Keeps this member's map equal to those of the others.
//
// Two ways, as with everything that gossip carries. A write goes to a few random members, and each
// that learns of it tells as many, once: that is quick, and reaches nearly everybody. And every
// second or so one random member is asked what its map adds up to; what differs is exchanged
// (order/kv_messages.h). That finds everything that was lost, and fills the map of whoever joins.
// Where all maps are empty nobody asks more than twice a minute.
//
// Strangers may ask: until somebody has shown that its address is true it gets no more than it has
// sent. All that is sent stays within a rate; what exceeds it waits, or comes with a later
// question.
//
// A machine without clock or sockets: time comes in, notes go out through a Post. Owned by the
// owner of an engine, whose thread calls it.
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
    Duration gather = std::chrono::milliseconds(20);  // what is written meanwhile shares notes
    Duration ask_interval = std::chrono::seconds(1);
    std::uint64_t bytes_per_second = 1'000'000;  // of notes; at least bytes_per_second_min
    std::uint64_t seed = 0;
  };
  // A note for each of those that a member of a huge cluster tells.
  static constexpr std::uint64_t bytes_per_second_min = 600'000;
  // An entry is new here, written by us or by others. It must not change the map.
  using OnChange = std::function<void(const MapEntry& entry)>;
  struct Time {
    Instant now;
    Hlc clock{};  // microseconds since 1970, right or not
  };

  // Map and post outlive it.
  KvReplica(LwwMap& map, DirectSender& post, const Options& options, OnChange on_change,
            Instant start);
  KvReplica(const KvReplica&) = delete;
  KvReplica& operator=(const KvReplica&) = delete;

  // How many members live, this one included. Whoever was alone asks at once.
  void set_members(std::size_t members, Instant now);
  // Writes and tells the others.
  std::expected<MapEntry, std::string> write(const LwwMap::Write& write, Time time);
  // A note of one of the map's kinds.
  void take(const ReplyTo& from, Bytes note, Time time);
  // Does what is due, and says when it wants to be called again at the latest. A write may want it
  // sooner: next_turn() has it, too.
  Instant turn(Time time);
  Instant next_turn() const;

  // Whoever joins asks quickly until it has so many answers.
  static constexpr std::size_t answers_wanted = 3;
  // Since it was alone: how often others have said what their maps add up to, and whether one of
  // them was not empty.
  struct Others {
    std::size_t answers = 0;
    bool have_entries = false;
  };
  const Others& others() const { return others_; }

  struct Counters {
    std::uint64_t direct_messages_sent = 0;
    std::uint64_t bytes_out = 0;
    std::uint64_t direct_messages_malformed = 0;
    std::uint64_t entries_in = 0;       // that were news
    std::uint64_t entries_refused = 0;  // no room
  };
  const Counters& counters() const { return counters_; }

 private:
  class Answer;
  struct News {
    std::string key;
    Hlc mark{};
  };

  void pass_on(const MapEntry& entry, Instant now);
  std::size_t copies() const;
  void tell(Instant now);
  void ask(Instant now);
  Duration pause_after_question();
  bool answer(const ReplyTo& to, Bytes note, Instant now);
  void send_sums(const ReplyTo& to, const MapSums& sums, Instant now);

  void apply(const ReplyTo& from, const MapSums& sums, Time time);
  void apply(const ReplyTo& from, const KeyVersions& marks, Time time);
  void apply(const ReplyTo& from, const MapWanted& wanted, Time time);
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

  std::deque<News> news_;  // to be told, oldest first
  Instant tell_at_{};
  Instant forget_at_;

  Instant ask_at_;
  // What came of the last question.
  bool differs_ = false;
  bool learnt_ = false;
  std::uint32_t failed_requests_ = 0;  // in a row
};

}  // namespace starling::order
