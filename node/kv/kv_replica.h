// KvReplica: one member's replica of the KV store, with all of its protocol logic.
//
// A write is broadcast as an auxiliary event in the member's sender log. The store outlives the
// logs, so about once a second the replica also compares checksums with a random peer. If they
// differ, it pulls (core/digest/pull.h), and then invites the peer to pull. Empty replicas compare
// about twice a minute. An unverified address never receives more bytes than it sent, and responses
// are rate limited.
//
// Readiness. A replica refuses reads and writes until it is loaded, and then stays loaded. It is
// loaded when it has pulled from a loaded peer, or is equal to one. At a cold start no peer is
// loaded, so it must pull from every live replica. A peer that awaits a further source than this
// replica (kv::Awaits) does not count, because it will load first. Elapsed time never loads a
// replica.
//
// Files. A file younger than the tombstone lifetime is merged at once. An older file is stale: it
// may hold keys whose tombstones the peers have dropped. The replica is not ready until it has
// decided on a stale file. It discards the file only if a peer reports the file's HistoryId, and
// otherwise merges it after it has pulled from every replica. A replica takes over a peer's id only
// with all of its entries, and never takes it from a file, so the id proves that the peer has
// continued that store.
//
// Time. A loaded replica with a confirmed time rejects entries from the future. When its time is
// confirmed again, or moves, it corrects its own entries (LwwMap::correct()).
//
// Custody. A replica that departs invites staying peers until one has pulled all of its entries.
// That peer does likewise when it departs.
//
// Sans-I/O; used by the application's thread. After any call, next_deadline() may be earlier.
#pragma once

#include <map>
#include <set>

#include "core/api/commands.h"
#include "core/api/direct_sender.h"
#include "core/base/rng.h"
#include "core/base/time.h"
#include "core/base/token_bucket.h"
#include "node/kv/kv_file_format.h"
#include "node/kv/kv_messages.h"
#include "node/kv/map_set.h"

namespace starling::kv {

class KvReplica {
 public:
  // While the sender log accepts no events, writes fail once this many keys await their broadcast.
  static constexpr std::size_t unsent_keys_max = 4096;

  // The other live replicas.
  struct Holders {
    std::vector<Endpoint> local = {};   // of the cell or cluster
    std::vector<Endpoint> remote = {};  // on the backbone, if this member is too
  };

  // The application. Its functions may read the replica, but must not call a non-const function.
  class Delegate {
   public:
    virtual ~Delegate() = default;
    // Copies the event and passes it to the engine. The application must report each completion
    // through on_broadcast_done().
    virtual void broadcast(const commands::UserEvent& event) = 0;
    // A key was set, was deleted or has expired.
    virtual void on_change(const MapEntry& entry) = 0;
    // Returns nullopt while the member list may be incomplete. Called only until the replica is
    // loaded. Returns at most `local_max` local ones.
    virtual std::optional<Holders> holders(std::size_t local_max) = 0;
    // Returns a random agent of another cell, unless the random peers include such agents.
    virtual std::optional<Endpoint> contact() { return std::nullopt; }
    // Called at most once, and not if the replica is ready after construction.
    virtual void on_ready() {}
    // The next snapshot() lacks entries of the stale file.
    virtual void on_file_discarded() {}
    // The loaded store lacks `count` writes of that file, such as the one to `key`. Each was either
    // deleted long ago or never replicated.
    virtual void on_writes_discarded(std::size_t /*count*/, std::string_view /*key*/) {}
    // The confirmed time shows that a stored entry is from the future, and it cannot be corrected.
    virtual void on_future_entry(const MapEntry&) {}
  };
  struct Options {
    std::string name;  // the member's name
    LwwMap::Limits limits = {};
    bool expects_join = true;  // false: the member is a cluster by itself until a peer joins it
    std::uint64_t seed = 0;
    // If set, decides on each new entry from a peer or the file, and may adjust it. The
    // constructor also calls it.
    std::function<bool(MapEntry&, bool from_file)> admit = {};
    // If set, peers can pull only the entries that it accepts. Must be cheap.
    std::function<bool(const MapEntry&)> may_serve = {};
  };
  struct Time {
    Instant now;
    Timestamp clock{};               // the cluster time
    bool confirmed = false;          // see ClusterTime
    std::int64_t correction_us = 0;  // `clock` minus the wall clock, which gives the age of a file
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
  // Reports that Delegate::holders() may have become known.
  void on_holders(Instant now) {
    if (!ready()) ask_at_ = now;
  }
  // Handles a direct message of one of the KV kinds.
  void take(const ReplyTo& from, Bytes message, Time time);
  // Handles the payload of an event with the stamp StampKind::kv.
  void take_broadcast(Bytes payload, Time time);
  void on_broadcast_done(bool succeeded);
  // Runs due work, including the broadcast of writes, and returns the next deadline.
  Instant poll(Time time);
  Instant next_deadline() const;

  // Writes locally; `write.writer` is ignored unless the write is signed. Fails until the replica
  // is ready.
  std::expected<MapEntry, Error> write(LwwMap::Write write, Time time);
  // Expires keys, and returns an error if the replica is not ready. Call it before reading map().
  std::expected<void, Error> prepare_read(Instant now);
  const LwwMap& map() const { return map_; }
  bool ready() const { return !loading_; }
  // Returns what the replica waits for, or "" if it is ready.
  std::string waits_for() const;
  // Returns the source of the running pull, or else a replica that it has yet to pull from.
  std::optional<Endpoint> awaited_peer() const;
  // Returns true if the broadcasts of all writes have completed.
  bool drained() const { return unsent_.empty() && broadcasts_ == 0; }
  // Returns true if the sender log lacks a write, because no peer had a store or its broadcast has
  // not succeeded.
  bool has_unshared_writes() const { return unshared_from_ || !drained() || broadcast_failed_; }
  // Returns true if there was a local write since the replica was last equal to a peer.
  bool has_unconfirmed_writes() const { return has_unconfirmed_; }
  // Compares once with a peer, unless a staying peer has all entries that the replica held at the
  // first call. Returns true in that case. No write may follow the first call.
  // `contact` is an agent of another cell, which every third offer goes to instead of a random
  // peer.
  bool offer(Instant now, std::optional<Endpoint> contact = {});
  // Returns true if the only peers that have pulled since then were full.
  bool offer_was_refused() const { return departure_ && departure_->custody == Custody::refused; }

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
    std::uint64_t timestamps_rejected = 0;  // such entries from the future
    std::uint64_t timestamps_lowered = 0;   // stored entries that a correction has moved back
    std::uint64_t stale_entries_kept = 0;   // of a discarded file
  };
  const Counters& counters() const { return counters_; }

 private:
  // A peer whose entries this replica pulls, or already has.
  struct Source {
    ReplyTo peer;
    MapSummary summary;
    bool invited = false;
    bool chosen = false;  // the summary responds to a probe, and no other source replaces it
    std::uint64_t rejected_before = 0;  // rejected_ at the start
    Counters before = {};
  };

  void advance(Instant now);
  void advance(Time time);
  void correct(const LwwMap::Correction& correction);
  Timestamp wall_clock(Timestamp clock) const;
  bool merge(MapEntry entry, Timestamp limit, bool from_file = false);
  Timestamp merge_limit(Timestamp clock, bool confirmed) const;
  bool merge_all(Bytes entries, Timestamp clock);
  void changed(const MapEntry& entry);
  void merge_file(Timestamp clock, Timestamp from = {});
  void note_equal(const ReplyTo& peer, Time time);
  void report_discarded(const MapFile& file, Timestamp clock);
  void become_ready(Timestamp clock);
  Error not_ready() const;
  bool can_broadcast() const;
  void broadcast_writes();

  void compare(Time time);
  void continue_loading(Timestamp clock);
  Duration pause_after_request();
  MapSummary summary(std::uint32_t token = 0) const;
  // Without `to`, the recipient is a random peer. Returns the size in bytes.
  std::size_t send(std::optional<ReplyTo> to, const KvMessage& message);
  void apply(const ReplyTo& from, const MapProbe& probe, Time time);
  void apply(const ReplyTo& from, const MapOffer& offer, Time time);
  void apply(const ReplyTo& from, const MapState& state, Time time);
  void apply(const ReplyTo& from, const MapInvitation& invitation, Time time);
  void apply(const ReplyTo& from, const MapTaken& taken, Time time);
  void apply(const ReplyTo& from, const PullStep& step, Time time);
  void respond(const ReplyTo& to, const KvMessage& message, Instant now);
  TokenBucket& share_of(const ReplyTo& peer, Instant now);
  std::uint64_t allowance_for(const ReplyTo& peer, Instant now);
  Duration stall_time() const;
  bool is_pulling(Instant now) const;
  void pull_from(Source source, Time time);
  void continue_pull(Time time);
  void on_pulled(const Source& source, Time time);

  const Options options_;
  DirectSender& sender_;
  Delegate* delegate_ = nullptr;  // null during construction
  LwwMap map_;
  Rng rng_;
  TokenBucket budget_;
  std::vector<TokenBucket> shares_;  // of the budget, by a hash of the address
  std::size_t members_ = 1;
  bool has_replica_ = false;  // among the peers
  Counters counters_;

  // The cluster time. A lead is that time minus the monotonic time.
  struct Clock {
    bool confirmed = false;  // and the replica is loaded
    std::int64_t correction_us = 0;
    std::optional<std::int64_t> lead_us = {};
    // Since the last confirmed correction.
    std::int64_t highest_lead_us = INT64_MIN, lowest_lead_us = INT64_MAX;
    bool needs_correction = true;
    bool went_back = false;                  // since `doubtful_from`
    Instant doubtful_from = Instant::max();  // see LwwMap::Correction
    std::optional<Instant> cold_start = {};  // the end of loading, if no peer was loaded
    // The history in the file of a replica that has started alone. Its first peer shows whether
    // that was a cold start.
    std::optional<HistoryId> restored = {};
  } clock_;
  std::optional<Time> last_confirmed_;

  struct Loading {
    struct Pulled {
      Awaits awaits;
      int ahead;  // 1: the local clock rejects some of its entries; -1: none; 0: it is empty
    };
    Awaits awaits = Awaits::members;
    Awaits limit = Awaits::cells;            // of `awaits`; falls each time that all holders count
    std::map<std::uint32_t, Pulled> pulled;  // the holders that count, by token
    std::vector<ReplyTo> missing;            // the other holders, in the last round
    bool clock_is_behind = false;            // in the last complete round
    bool sampled = false;                    // the last round listed only some holders
    std::uint32_t sampled_rounds = 0;

    // Returns what the holders that count leave to await: a stale file is one step further away.
    Awaits awaits_next() const;
  };
  std::optional<Loading> loading_;

  Pull pull_;
  Source source_;               // of pull_
  std::uint64_t rejected_ = 0;  // entries that a limit or the policy has kept out
  // Probes during a pull have this token, so that no peer can choose itself as the next source.
  std::uint32_t turn_token_ = 0;
  Instant turn_ends_ =
      Instant::max();  // set while a chosen source waits for a pull without progress

  std::optional<MapFile> file_;       // a stale file that awaits the decision
  std::optional<MapFile> discarded_;  // until the replica is loaded
  HistoryId history_ = HistoryId::none;
  Timestamp confirmed_{};         // see MapFile::Header
  bool has_unconfirmed_ = false;  // there was a local write after confirmed_
  bool unsaved_ = true;           // initially true, so that a wrong path is reported at startup
  Instant saved_at_{}, changed_at_{};
  std::map<std::uint32_t, Timestamp> equal_at_;  // see MapFile::Header
  bool equality_unsaved_ = false;

  std::set<std::string, std::less<>> unsent_;  // keys
  std::optional<Timestamp> unshared_from_;     // of the first write while no peer had a store
  bool broadcast_failed_ = false;              // since the replica was last equal to a peer
  std::size_t broadcasts_ = 0;                 // not yet completed

  enum class Custody : std::uint8_t { offered, refused, taken };  // it only advances
  struct Departure {
    std::uint32_t token = 0, offers = 0;
    Custody custody = Custody::offered;
    Instant invited_until{};  // the peers would share the rate limit, so one pulls at a time
  };
  std::optional<Departure> departure_;

  Instant ask_at_, asked_at_{};
  Duration round_trip_{};  // to the last peer that has responded
  // The outcome of the last comparison.
  bool answered_ = true;
  bool differs_ = false;
  bool learnt_ = false;
  std::uint32_t failed_requests_ = 0;  // consecutive
};

}  // namespace starling::kv
