// LogTable: what one shard knows about each sender log that it owns.
//
// The table only stores data. Logs are indexed by sender, so the runs of one sender can be listed,
// and form a heap by the time of their heads. Memory is not touched until it is used.
#pragma once

#include <concepts>
#include <optional>

#include "core/base/hash.h"
#include "core/events/packet_store.h"
#include "core/swim/tree_position.h"

namespace starling {

// Indexes in intrusive lists are stored plus one, so that 0 ends a list.
inline constexpr std::uint32_t list_end = 0;

// The duty to forward a log along the tree. Used by relay.
struct LogRelay {
  std::uint32_t first_link = list_end;
  std::uint32_t links = 0, repair_links = 0;  // along the tree, and to peers that have asked
  std::uint32_t tree_version = 0;  // of the TreeTable when the links were chosen; 0: choose again
  struct Duty {
    std::uint8_t depth = tree_leaf_depth;
    Instant until{};  // a larger depth replaces `depth` after this time
  };
  std::array<Duty, 2> duties;  // in the tree of members, and in that of cells
};

// The member that last pushed a packet of the log. Used by receive and repair.
struct LogParent {
  Endpoint at;
  std::uint16_t link = 0;
  bool waits_for_repair = false;  // the last ack reported a hole
  std::uint64_t acked = 0;        // LogAck::complete of that ack
  bool queued = false;            // see LogData::queued
  Instant pushed_at = Instant::min();
};

// The request for missing packets; at most one is pending. Used by repair.
struct LogRepair {
  Endpoint source;  // the first peer to ask; has no port if none is known
  Endpoint asked;
  std::uint16_t request = 0, previous = 0;  // the ids of the last two requests
  std::uint16_t answered = 0;               // the last request that has had its response
  std::uint64_t coming = 0;                 // of the last LogStatus
  std::uint32_t attempts = 0;               // since the last progress
  std::uint32_t gone_responses = 0;
  std::uint64_t gone_until = UINT64_MAX;   // lowest LogStatus::oldest among those responses
  std::uint64_t stored_from = UINT64_MAX;  // the same without the peers that store no packet
  bool pending = false, progressed = false, asked_sender = false;
  std::uint8_t remote_attempts = 0;  // in other cells, after this one has lacked the packets
  // The next request, or the pending one, repeats its predecessor with the right cookie.
  bool cookie_retry = false, repeated = false;
  bool sender_lacks = false;  // the sender has responded that it cannot supply the first hole
  SyncCookie cookie{};        // sent in the pending request
  Instant asked_at{}, due = Instant::min(), stuck_since = Instant::max();
  Instant previous_at{};
  Instant search_until = Instant::min();  // set once the sender is known to have restarted
  Instant age_valid_until{};              // the time to which LogRequest::since_ms refers
};

// Flow control reports to the log's sender. Used by reports.
struct LogReporting {
  std::uint16_t window = 0;
  std::uint8_t intervals_behind = 0;
  bool counted_busy = false;
  std::uint64_t slowest = 0;
  std::uint64_t consumed = 0;  // SenderLog::delivered when a consumer began to lag
  std::uint64_t reported = 0;  // the sum of both positions in the last report
  Instant busy_until = Instant::min(), next_report = Instant::min();
  Instant next_draw = Instant::min();
  Instant volunteer_until = Instant::min(), quiet_until = Instant::min();
};

// The log's place among the runs of its sender. Used by deliver.
struct LogOrdering {
  std::uint32_t checked_version = 0;  // LogState::runs_version when the log was found to be next
  std::uint8_t notices = 0;  // attempts to tell the sender that another run supersedes this one
  std::uint8_t previous_run = 0;  // see LogData
  std::uint8_t comparisons = 0;
  Instant compared_until = Instant::max();  // the wait for news of the earlier run
  Instant next_notice{};
};

// The evidence of a sender's revert. Used by runs.
struct LogFork {
  std::uint64_t end = 0;    // follows the last packet that was stored, even if it no longer is
  std::uint16_t nonce = 0;  // of that packet
  std::uint64_t unverified = UINT64_MAX;  // the first duplicate since then that was not stored
  // Set once two versions of a packet have arrived. The log then accepts no further packet.
  std::optional<std::uint64_t> conflict = {};
  // While the log repeats the end of a reverted one: that log, and its number of packet 0.
  struct Original {
    LogKey log;
    std::uint64_t packet;
  };
  std::optional<Original> original = {};
  bool resent = false;                // the next packet to deliver may be such a repetition
  bool reverted = false;              // see LogStatus::forked
  Instant ahead_at = Instant::max();  // the earliest append of a packet beyond the delivered ones
};

// Packet numbers satisfy oldest <= delivered <= complete <= received_end <= head.packet.
struct SenderLog {
  LogId id;
  LogKey key;
  std::uint64_t epoch = 0;
  std::uint64_t oldest = 0;        // earlier packets are evicted or skipped
  std::uint64_t delivered = 0;     // the next packet for the application
  std::uint64_t complete = 0;      // all packets from `oldest` to before this one are stored
  std::uint64_t received_end = 0;  // no later packet is stored
  LogPosition head;                // follows the last packet that is known to exist
  Instant head_at{};               // when that packet was appended; see LogState::set_head_time()
  // All packets before `mark` were appended at or before `mark_at`.
  LogPosition mark;
  Instant mark_at = Instant::min();
  std::uint64_t events_accounted = 0;  // delivered, reported as a gap, or older than the join
  bool started = false;                // a packet or a gap has been delivered
  bool lacks_space = false;            // the store has overwritten or refused one of its packets
  bool resumed = false;                // an earlier run has saved a place
  // Until then, packets from before the join are skipped.
  bool has_start() const { return started || resumed; }
  Instant started_at = Instant::min();  // when the first delivered packet was appended
  std::uint64_t old_reported = 0;  // the application knows that earlier packets precede the join
  // The part of packet `delivered` that an earlier run has delivered; see LogPlace.
  std::uint16_t offset = 0, taken = 0;
  bool skipped = false;  // packets before `delivered` were skipped, and the gap is not yet reported
  Instant blocked_since = Instant::max();  // since when the log ring has been full
  // Packets in this range may have events whose Serf copies are not yet in Serf's buffer.
  std::uint64_t copied = 0, copies_end = 0;
  std::uint64_t checksum = 0;     // the term of its head; 0 once it has expired
  std::uint64_t custody = 0;      // this node has given a receipt for the packets before this one
  std::uint64_t written_end = 0;  // follows the last packet that was delivered, and not skipped

  LogOrigin origin;
  LogFork fork;
  LogRelay relay;
  LogParent parent;
  LogRepair repair;
  LogReporting reporting;
  LogOrdering ordering;

  // Maintained by LogTable.
  std::uint32_t same_chain = list_end, heap_index = 0;
};

class LogTable {
 public:
  LogTable(Arena& arena, std::uint32_t logs_max, HashKey key);
  static std::size_t footprint(std::uint32_t logs_max);

  // Both return nullptr if the log is not in the table.
  SenderLog* find(const LogId& id);
  SenderLog* find(LogKey key);
  // Adds a log that is not in the table. The table must not be full.
  SenderLog& add(const LogId& id);
  // Replaces `log` with a new log. Call when the table is full.
  SenderLog& replace(SenderLog& log, const LogId& id);
  // Sets the time by which `log` is evicted. That of a new log is Instant::max().
  void touch(SenderLog& log, Instant at);

  bool full() const { return size_ == logs_.size(); }
  std::uint32_t size() const { return size_; }
  SenderLog& at(std::uint32_t index) { return logs_[index]; }
  // The table must not be empty.
  SenderLog& oldest() { return logs_[heap_[0].index]; }
  // Returns the time of oldest() if the table is full, and otherwise Instant::min().
  Instant horizon() const { return full() ? heap_[0].at : Instant::min(); }

  // Calls each(SenderLog&) for every log with the sender and the scope of `id`.
  template <std::invocable<SenderLog&> Each>
  void for_each_run(const LogId& id, Each&& each) {
    for (SenderLog* log = entry(chain(id.sender)); log != nullptr; log = entry(log->same_chain)) {
      if (log->id.sender == id.sender && log->id.is_fleet() == id.is_fleet()) each(*log);
    }
  }

 private:
  struct Age {
    Instant at;
    std::uint32_t index;
  };
  SenderLog* entry(std::uint32_t link) { return link == list_end ? nullptr : &logs_[link - 1]; }
  std::uint32_t& chain(std::uint64_t sender);
  SenderLog& insert(std::uint32_t index, const LogId& id);

  std::span<SenderLog> logs_;
  std::span<std::uint32_t> chains_;
  std::span<Age> heap_;
  HashKey hash_key_;
  std::uint32_t size_ = 0, serial_ = 0;
  std::uint32_t touched_ = list_end;
};

}  // namespace starling
