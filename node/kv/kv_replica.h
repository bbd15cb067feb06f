// KvReplica: one member's replica of the KV store, with all of its protocol logic.
//
// A write is broadcast as an auxiliary event in the member's sender log. The store outlives the
// logs, so about once a second the replica also compares checksums with a random peer and exchanges
// the differences (anti-entropy, Demers et al. 1987; node/kv/kv_messages.h). That repairs losses
// and fills new members. Empty replicas compare about twice a minute. An unverified address never
// receives more bytes than it sent, and responses are rate limited.
//
// Readiness. A replica refuses reads until it is equal to a ready peer, or until it has had peers
// for `settle_time` without receiving an entry that is older than its own start. A replica that is
// not expected to join is ready at once. A ready replica stays ready.
//
// Files. A file younger than the tombstone lifetime is merged at once. An older file is stale: it
// may hold keys whose tombstones the peers have dropped. The replica is not ready until it has
// decided on a stale file. It discards the file only if a peer reports the file's HistoryId, and
// otherwise merges it after `settle_time`. A replica takes over a peer's id only when both are
// equal, and never takes it from a file, so the id proves that the peer has continued that store.
//
// Custody. A replica that departs compares with staying peers until one has shown, for each key,
// the same version or a newer one. That peer does likewise when it departs.
//
// Sans-I/O; used by the application's thread. After any call, next_deadline() may be earlier.
#pragma once

#include <set>

#include "core/api/commands.h"
#include "core/api/direct_sender.h"
#include "core/base/rng.h"
#include "core/base/time.h"
#include "core/base/token_bucket.h"
#include "node/kv/kv_file_format.h"
#include "node/kv/kv_messages.h"
#include "node/kv/lww_map.h"

namespace starling::kv {

class KvReplica {
 public:
  static constexpr Duration settle_time = std::chrono::seconds(5);
  // While the sender log accepts no events, writes fail once this many keys await their broadcast.
  static constexpr std::size_t unsent_keys_max = 4096;

  // The application. Its functions may read the replica, but must not call a non-const function.
  class Delegate {
   public:
    virtual ~Delegate() = default;
    // Copies the event and passes it to the engine. The application must report each completion
    // through on_broadcast_done().
    virtual void broadcast(const commands::UserEvent& event) = 0;
    // A key was set, was deleted or has expired.
    virtual void on_change(const MapEntry& entry) = 0;
    // Called at most once, and not if the replica is ready after construction.
    virtual void on_ready() {}
    // The next snapshot() lacks entries of the stale file.
    virtual void on_file_discarded() {}
  };
  struct Options {
    std::string name;  // the member's name
    LwwMap::Limits limits = {};
    bool expects_join = true;  // false: the member is a cluster by itself until a peer joins it
    std::uint64_t seed = 0;
    // If set, decides on each new entry from a peer or the file, and may adjust it. The
    // constructor also calls it.
    std::function<bool(MapEntry&)> admit = {};
  };
  struct Time {
    Instant now;
    Timestamp clock{};  // the wall clock; may be wrong
  };

  // `sender` and `delegate` must outlive the replica; the constructor calls neither. `file` is the
  // last snapshot() of an earlier run.
  KvReplica(Options options, DirectSender& sender, Delegate& delegate, std::optional<MapFile> file,
            Time start);
  KvReplica(const KvReplica&) = delete;
  KvReplica& operator=(const KvReplica&) = delete;

  // Sets the number of live members, including this one. The first peer triggers a comparison.
  // `has_replica` is false if no peer is known to have a store.
  void set_members(std::size_t members, Instant now, bool has_replica = true);
  // Reports that the member starts a new cluster. The replica then becomes ready without a peer.
  void on_founded(Instant now);
  // While `awaits` is true, all peers are new too, so their stores prove nothing and the replica
  // does not become ready.
  void await_cluster(bool awaits, Instant now);
  // Handles a direct message of one of the KV kinds.
  void take(const ReplyTo& from, Bytes message, Time time);
  // Handles the payload of an event with the stamp StampKind::kv.
  void take_broadcast(Bytes payload, Time time);
  void on_broadcast_done(bool succeeded);
  // Runs due work, including the broadcast of writes, and returns the next deadline.
  Instant poll(Time time);
  Instant next_deadline() const;

  // Writes locally; `write.writer` is ignored unless the write is signed. A replica that is not
  // ready accepts no delete, and no write at all while it holds a stale file, because it could not
  // save the write.
  std::expected<MapEntry, Error> write(LwwMap::Write write, Time time);
  // Expires keys, and returns an error if the replica is not ready. Call it before reading map().
  std::expected<void, Error> prepare_read(Instant now);
  const LwwMap& map() const { return map_; }
  bool ready() const { return ready_; }
  // Returns true if the broadcasts of all writes have completed.
  bool drained() const { return unsent_.empty() && broadcasts_ == 0; }
  // Returns true if the sender log lacks a write, because no peer had a store or its broadcast has
  // not succeeded.
  bool has_unshared_writes() const { return unshared_from_ || !drained() || broadcast_failed_; }
  // Returns true if there was a local write since the replica was last equal to a peer.
  bool has_unconfirmed_writes() const { return has_unconfirmed_; }
  // Compares once with a peer, unless staying peers have all keys that the replica held at the
  // first call. Returns true in that case. No write may follow the first call.
  bool offer(Instant now);

  // Whether the file should be rewritten: after a change, and periodically, so that its age shows
  // how long the replica was offline.
  bool needs_saving(Instant now) const;
  // Returns the content of the file.
  std::string snapshot(Time time);

  struct Counters {
    std::uint64_t direct_messages_sent = 0;
    std::uint64_t bytes_out = 0;  // in direct messages
    std::uint64_t messages_malformed = 0;
    std::uint64_t broadcasts_failed = 0;    // their writes are left to anti-entropy
    std::uint64_t writes_refused = 0;       // local writes that failed as full, busy or not ready
    std::uint64_t entries_in = 0;           // entries from peers or the file that changed the map
    std::uint64_t entries_refused = 0;      // such entries rejected because the store was full
    std::uint64_t timestamps_rejected = 0;  // such entries above timestamp_limit()
  };
  const Counters& counters() const { return counters_; }

 private:
  class ResponseWriter;

  void advance(Instant now);
  bool merge(MapEntry entry, Timestamp clock);
  void changed(const MapEntry& entry);
  void merge_file(Timestamp clock, bool only_unconfirmed);
  void become_ready(Timestamp clock);
  Error not_ready() const;
  bool can_broadcast() const;
  void broadcast_writes();

  void send_requests(Instant now);
  void request_sums(std::size_t random_peers, const ReplyTo* known_peer = nullptr);
  Duration pause_after_request();
  MapSums own_sums() const;
  bool respond(const ReplyTo& to, Bytes message, Instant now);
  void send_sums(const ReplyTo& to, const MapSums& sums, Instant now);
  void apply(const ReplyTo& from, const MapSums& sums, Time time);
  void apply(const ReplyTo& from, const KeyVersions& message, Time time);
  void apply(const ReplyTo& from, const KeyRequestMessage& requested, Time time);
  void apply(const ReplyTo& from, const MapEntries& entries, Time time);
  void end_custody(KeyRange range, std::span<const KeyNumber> except = {});
  void on_equal(const MapSums& peer, Timestamp clock);
  void show_difference(const ReplyTo& to, const MapParts& theirs, Instant now);

  const Options options_;
  DirectSender& sender_;
  Delegate* delegate_ = nullptr;  // null during construction
  const Timestamp started_;
  LwwMap map_;
  Rng rng_;
  TokenBucket budget_;
  std::size_t members_ = 1;
  bool has_replica_ = false;  // among the peers
  Counters counters_;

  bool ready_ = false;
  bool expects_join_, awaits_cluster_ = false;
  Instant settle_at_ = Instant::max();

  std::optional<MapFile> file_;  // a stale file that awaits the decision
  HistoryId history_ = HistoryId::none;
  Timestamp confirmed_{};         // see MapFile::Header
  bool has_unconfirmed_ = false;  // there was a local write after confirmed_
  bool unsaved_ = true;           // initially true, so that a wrong path is reported at startup
  Instant saved_at_{};

  std::set<std::string, std::less<>> unsent_;  // keys
  std::optional<Timestamp> unshared_from_;     // of the first write while no peer had a store
  bool broadcast_failed_ = false;              // since the replica was last equal to a peer
  std::size_t broadcasts_ = 0;                 // not yet completed

  struct Departure {
    std::set<KeyNumber> keys;    // that no staying peer has shown
    std::set<Endpoint> staying;  // peers that have responded since; at most one more per comparison
    std::optional<ReplyTo> peer;  // the one that has done so since the last offer
  };
  std::optional<Departure> departure_;

  Instant ask_at_;
  std::size_t fanout_ = 1;  // peers per comparison
  // The outcome of the last comparison.
  std::size_t responses_ = 1;
  bool differs_ = false;
  bool learnt_ = false;
  std::uint32_t failed_requests_ = 0;  // consecutive
};

}  // namespace starling::kv
