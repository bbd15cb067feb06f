// LogState: the private state of SenderLogs, and the operations that its protocols share.
#pragma once

#include <bitset>

#include "core/api/log_reader.h"
#include "core/event_gossip/event_gossip.h"
#include "core/events/flow_control.h"
#include "core/events/head_comparison.h"
#include "core/events/horizon.h"
#include "core/events/tree_table.h"
#include "core/state/shard_state.h"
#include "core/transport/flight.h"

namespace starling {

// The transfer of one log to one child. Used by relay.
struct TreeLink {
  TreeMember child;
  BranchId branch{};
  bool of_cells = false;      // `branch` is in the tree of cells
  bool direct = false;        // the child only delivers, so no other member can replace it
  bool repair = false;        // carries only the packets of a LogRequest; implies `direct`
  bool backfill = false;      // a repair with packets that precede the child's LogAck::complete
  std::uint8_t attempts = 0;  // timeouts since a packet was last acked
  std::uint8_t lags = 0;      // relays that have lagged since one last kept up
  std::uint16_t tag = 0;      // LogData::link; changes with the child
  std::uint32_t next_link = list_end;
  std::uint64_t next = 0;   // the next packet to send; for a repair, LogStatus::coming
  std::uint64_t acked = 0;  // the child needs no earlier packet from this link
  Instant chosen_at{}, sent_at{}, retried_at{}, heard_at = Instant::min();
  Instant stalled_since{};  // the start of `attempts`, which may span several children
  // SenderLog::complete at `owed_since`. Both advance once the child has acked that far.
  std::uint64_t owed = 0;
  Instant owed_since{};
  Flight flight;
};

// The receiving end of a link. Used by receive.
struct InboundLink {
  std::uint64_t key = 0;
  Arrivals arrivals;
};

// What this shard has learned about the peer at one address. An entry may be replaced at any time.
struct LogPeer {
  Endpoint at;
  SyncCookie cookie{};   // issued by the peer
  bool in_cell = false;  // fleet logs can use the cell's label, the only one that some peers know
  Path path;
  // A link that ended without an ack, and its start. A late ack still yields a round trip.
  std::uint16_t silent_tag = 0;
  Instant silent_since = Instant::min();
  Instant abandoned_at =
      Instant::min();  // the last send of a link that ended with packets in flight
  std::uint64_t last_use = 0;
  Instant avoid_until = Instant::min();  // the peer missed an ack, so other relays are preferred
};

// What remains of an evicted log, so that a later gap does not count its earlier events.
struct EvictedLog {
  std::uint64_t key = 0, events = 0, packets = 0;
  static std::uint64_t key_of(const LogId& log) { return log.sender ^ log.run; }
};

// This shard's rows in the tree. Used by tree_rows.
struct TreeRows {
  std::span<std::uint8_t> branch_of;  // by slot: the BranchId plus one, or 0
  std::array<std::uint32_t, tree_branches> members{};
  // Changed, and not yet sent to the other shards. The branches of cells come second.
  std::bitset<2uz * tree_branches> unsent;
  TreePosition own{};
  // A scan of the rows refills the branches that have lost candidates.
  bool scan_needed = false;
  bool scan_all = false;  // `own` has changed, so every row may be in another branch
  std::uint32_t scan_next = 0;
};

// The writing end of one of this node's logs. Used on shard 0 by append.
struct OwnLog {
  enum class Wait : std::uint8_t { none, peers, local, rate };

  LogId id;
  SenderLog* log = nullptr;  // nullptr until the first event
  std::uint64_t epoch_min = 0;
  std::uint64_t acked = 0;        // a peer has acked all packets before this one
  std::uint64_t transferred = 0;  // a peer has custody of all packets before this one
  bool began_alone = false;       // the epoch does not yet reflect the event clock of any peer
  Instant next_epoch_change = Instant::min();
  // Set from the evidence of a revert until the new run begins; see runs.h.
  struct Revert {
    Endpoint witness;
    std::uint64_t packet = 0;  // the first that peers may have dropped as a duplicate
  };
  std::optional<Revert> revert = {};
  FlowControl flow;
  // The open packet. It is empty between polls.
  MutableBytes buffer;
  StoredPacket open;
  bool open_has_start = false;  // an event of any kind starts in it
  // The event at the front of the ring, if only a part of it is in the log.
  LogEvent event;
  std::size_t event_written = 0;
  std::string_view not_for_serf;  // the reason, if it has no Serf copy

  std::uint64_t end = 0;         // the first packet that must not be opened in this poll
  Wait limited_by = Wait::none;  // the cause of `end`
  Wait wait = Wait::none;
  Instant wait_since{};
  Instant period_end = Instant::min();  // the log is busy if it grows enough in one period
  std::uint64_t period_first = 0;
  // When and where the log was last seen to be not busy.
  Instant quiet_at{};
  std::uint64_t quiet_head = 0;
};

// Rate limits, each as the time until which its budget is spent (the generic cell rate algorithm).
struct AppendBudget {
  Instant bytes_spent_until = Instant::min(), copies_spent_until = Instant::min();
  Instant long_queue_spent_until = Instant::min();
  Instant gossip_spent_until = Instant::min();  // by the Serf copies of all senders
};

// The peer that receives this shard's offers. Used by custody.
struct CustodySearch {
  Endpoint at;
  std::uint32_t rounds_left = 0;             // without progress; 0: offers go to a random peer
  const SenderLog* first_offered = nullptr;  // in the last round; its receipts rate the peer
  std::uint64_t progress = 0;                // LogReceipt::complete of its last receipt
  std::uint32_t partial_peers = 0;           // receipts from peers that lack the start of a log
  std::uint32_t draws = 0;
  // The offers of a round are a walk from the newest log to the oldest.
  struct Round {
    Endpoint to;
    std::uint32_t offers = 0, logs_left = 0;
  } round;
};

// A walk that applies a correction of the downtime to each log. Used by runs.
struct DowntimeWalk {
  bool decides_join = false;  // the time of the join has just become certain
  Duration excess{};          // by how much the saved times become younger
  std::uint32_t next = 0, end = 0;
};

// The component's timers: these, then one for each entry of the LogTable.
enum class LogTimer : std::uint32_t { comparison, pull, count };

struct LogState {
  LogState(Arena& arena, ShardState& its_shard, EventGossipState& its_event_gossip,
           RingWriter log_ring, std::uint32_t first_timer_id, Instant start);
  static std::size_t footprint(const EngineOptions& options);

  TimerId timer(LogTimer id) const { return TimerId{first_timer + static_cast<std::uint32_t>(id)}; }
  TimerId timer(const SenderLog& log) const {
    return TimerId{first_timer + static_cast<std::uint32_t>(LogTimer::count) + log.key.index};
  }
  SharedLogView& shared() const { return shard.view->logs; }
  // A log belongs to the owner of its sender's row. This node's logs belong to shard 0.
  ShardId owner(std::uint64_t sender) const;
  // Returns nullptr unless this run writes the log.
  OwnLog* writer(const LogId& id) const {
    return own_for(id.is_fleet()).id == id ? &own_for(id.is_fleet()) : nullptr;
  }
  OwnLog& own_for(bool fleet) const { return fleet ? own.back() : own.front(); }
  bool in_fleet() const { return own.size() > 1; }
  // Sets the ids of this node's logs.
  void set_run(std::uint32_t run);
  // Events that were appended before this time are not delivered, unless the log has started.
  Instant since(const LogId& log) const;
  // Like since() for a fleet log, but regardless of evictions.
  Instant joined() const;
  // Returns the entry for `id`, which may be that of another log.
  EvictedLog& evicted(const LogId& id) const {
    return evicted_logs[EvictedLog::key_of(id) % evicted_logs.size()];
  }

  // Returns nullptr if the packet is not stored. The result is valid until the next store().
  const StoredPacket* packet(const SenderLog& log, std::uint64_t number) const;
  // Stores a packet that the log lacks, and advances the log's numbers. `busy` selects the store.
  void store(SenderLog& log, const StoredPacket& header, Bytes bytes, bool busy);
  // Stores a packet that precedes SenderLog::oldest, for peers only. Ignores a duplicate. Sets
  // SenderLog::lacks_space rather than overwrite a packet that is undelivered or in custody.
  void store_skipped(SenderLog& log, const StoredPacket& header, Bytes bytes, bool busy);
  // Discards the log's packets before `number`, delivered or not.
  void discard_before(SenderLog& log, std::uint64_t number);
  // Skips the packets before `position`, because they precede this node's join.
  // `appended_at` is an upper bound on their time. Does nothing once the log has started.
  // After a restart, only wall clocks show the time of the join. Their events are then a gap,
  // unless they are `certain`: an earlier run has skipped them, or they have expired.
  void skip_old(SenderLog& log, const LogPosition& position, Instant appended_at,
                bool certain = false);
  // Records that the log extends at least to `head`. Returns true if that was not known.
  bool extend(SenderLog& log, const LogPosition& head, Instant appended_at);
  // This node's own logs are never evicted.
  void set_head_time(SenderLog& log, Instant at) {
    log.head_at = at;
    logs.touch(log, writer(log.id) != nullptr ? Instant::max() : at);
  }
  // Schedules the log for the end of this poll.
  void mark_ready(const SenderLog& log);

  // Returns the entry for `at`, replacing that of another peer if necessary.
  LogPeer& peer(const Endpoint& at);
  const LogPeer* find_peer(const Endpoint& at) const;
  // Returns the address of the log's sender, or nullopt if it is not a live peer.
  std::optional<Endpoint> sender_endpoint(const SenderLog& log) const;
  // Returns a random candidate of the tree, or nullopt if there is none.
  std::optional<Endpoint> random_peer();
  // Returns true with probability min(1, 2^doublings * flow_sample / members).
  bool draw_sample(std::uint32_t doublings);

  // Returns the LogData for a stored packet, without the fields that depend on the recipient.
  LogData data_of(const SenderLog& log, const StoredPacket& stored, Instant now);
  void send(const Endpoint& to, const LogMessage& message, bool narrow = false);
  // Counts and traces a transfer that has made no progress despite all retries.
  void report_stall(Instant now, const Endpoint& with, bool acks_probes);
  // Returns the smoothed round trip to a peer, or `estimate` if it is unknown.
  Duration round_trip(const Endpoint& to, Duration estimate) const;

  ShardState& shard;
  EventGossipState& event_gossip;
  const std::uint32_t first_timer;
  LogId own_id;                        // of `own.back()`; only shard 0 has the current run
  const std::size_t packet_bytes_max;  // stream bytes in a packet of this node's log
  Rng rng;  // separate from the shard's, so that events do not change the other protocols' choices
  RingWriter ring;
  bool ring_written = false;

  LogTable logs;
  // Busy logs have their own store, so that a burst does not evict the events of other senders.
  PacketStore quiet_store, busy_store;
  std::span<EvictedLog> evicted_logs;      // a direct-mapped cache
  Instant evicted_until = Instant::min();  // the last activity of any evicted log
  Horizon horizon;
  Duration downtime_excess{};  // removed by correct_downtime()
  // By how much a slow clock has shortened the downtime. Until a vote shows that, the time of the
  // join is uncertain, and no packet is skipped as older.
  std::optional<Duration> downtime_deficit = Duration::zero();
  DowntimeWalk downtime_walk;
  std::uint32_t runs_version = 1;  // changes when the order among a sender's runs may change
  bool surveyed = false;           // this node has had all heads of one peer; see survey_heads()

  // A FIFO queue of the indexes of logs that have work to do.
  std::span<std::uint32_t> ready;
  std::span<bool> is_ready;
  std::uint32_t ready_first = 0, ready_count = 0;

  std::span<TreeLink> links;
  std::uint32_t links_used = 0, free_link = list_end;
  std::uint32_t repair_links = 0;
  std::uint16_t last_tag;
  SentPool sent;
  // A direct-mapped cache. LogAck::complete makes up for an entry that was replaced.
  std::span<InboundLink> inbound;
  const Duration delay_ceiling;
  std::span<LogPeer> peers;  // a set-associative cache
  std::uint64_t peer_uses = 0;
  // Estimates for peers without an entry: in this zone, and in another.
  std::array<Duration, 2> typical_round_trip{std::chrono::microseconds(500),
                                             std::chrono::milliseconds(50)};

  TreeTable tree, cells;
  TreeRows rows;
  std::span<OwnLog> own;  // in a cell, the second is the fleet log
  AppendBudget budget;
  LamportClock fleet_clock;  // for the own fleet log; it also follows the clocks of other cells
  HeadComparison comparison;
  CustodySearch custodian;
};

// A packet's age omits the time in transit, so a second copy may appear younger by up to this much.
inline constexpr Duration age_error_max = std::chrono::seconds(1);

// Returns the age to put into a message. Saturates.
std::uint32_t age_ms_of(Instant now, Instant then);

}  // namespace starling
