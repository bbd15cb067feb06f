// Keeps the snapshot file up to date, so that a restarted agent can rejoin its cluster.
//
// protocol/serf section 15. Records member and user events as they happen and samples the clocks
// twice per second. Lines are passed to the storage twice per second, whereas Serf flushes
// only when it writes another line. An oversized file is compacted by rewriting it from the
// MembersMirror in batches, so that a million members do not block the control thread. A comment
// line stores an upper bound of the incarnation, raised before it is reached, so that a restarted
// agent can start above every incarnation it has used. Owned by Node; control thread only.
//
// A write that takes SavedFile::write_timeout is a fault. At most 16 MiB are queued. Further lines
// are dropped, and a compaction repairs the file at least 5 seconds after the failure.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/member/commands/timer.h"
#include "node/member/mirror/mirror.h"
#include "node/state/recovery.h"
#include "node/state/storage.h"

namespace starling::node {

class Snapshot {
 public:
  struct Options {
    std::uint64_t compaction_bytes_min = 128 * 1024;
    Duration tick_interval = std::chrono::milliseconds(500);
    Duration repair_interval = std::chrono::seconds(5);
    bool rejoin_after_leave =
        false;  // the next run keeps the clocks, so they are recorded to the end
  };
  // The engine's clocks and counts.
  struct Numbers {
    std::uint64_t member_time = 0, event_time = 0, query_time = 0;
    std::uint32_t incarnation = 0;  // the highest of all hosted members
    std::uint32_t members_alive = 0;
  };
  // Requests the engine's numbers, which arrive later through on_numbers().
  using Ask = std::function<void()>;

  // The references must outlive the snapshot, and `storage` must keep StateFile::snapshot.
  Snapshot(member::Context& context, Storage& storage, const member::MembersMirror& members,
           Recovered recovered, Options options);
  Snapshot(const Snapshot&) = delete;
  Snapshot& operator=(const Snapshot&) = delete;

  const Recovered& recovered() const { return recovered_; }

  // Records the agent's cell, and forgets the recovered members if it has changed. `cell` is empty
  // for a flat cluster and a Serf cell, whose members can join each other.
  void set_cell(const std::string& cell);
  // Records the addresses of a few agents in other cells, separated by spaces.
  void set_contacts(const std::string& addresses);

  // Starts requesting the engine's numbers and writing, twice per second.
  void start(Ask ask);
  // Call after the mirror has applied the event.
  void on_member(const events::Member& event);
  void on_user_event(std::uint64_t time) {
    if (!left_ || options_.rejoin_after_leave) event_seen_ = std::max(event_seen_, time);
  }
  // Records a query's Lamport time without waiting for the next clock sample. Otherwise an agent
  // stopped before that sample would answer the query again after a restart.
  void on_query(std::uint64_t time);
  // Records a handler's cursor, or removes it if `cursor` is empty. The line is written at once, so
  // that a crash repeats few events.
  void set_cursor(const std::string& key, const std::string& cursor);
  // The same for several cursors, in one write and without a sync. Returns true if one has changed.
  bool set_cursors(const Cursors& changes);
  // For a frequent change, with a sync: while the disk is busy, the line waits for the next write
  // or tick.
  void set_cursor_when_idle(const std::string& key, const std::string& cursor);
  const Cursors& cursors() const { return cursors_; }
  void on_numbers(const Numbers& numbers);
  // Cumulative counts and durations. A compaction is timed from begin to finish.
  struct Timings {
    std::uint64_t lines = 0;
    Duration appending{};
    std::uint64_t compactions = 0;
    Duration compacting{};
  };
  const Timings& timings() const { return timings_; }
  // Returns why the file is outdated, or "".
  const std::string& fault() const { return fault_; }
  std::uint64_t errors() const { return errors_; }
  // Call once a member from the snapshot has been reached. From then on, compactions omit the
  // recovered members that the agent has not seen in this run.
  void on_rejoined() { previous_.clear(); }
  // Records the agent's leave. Afterward no members, events or queries are recorded; only the
  // member clock, the incarnation bound and the cursors are still written.
  void leave();
  // Writes pending lines and stops. Idempotent. See exit_prefix for the argument, which any later
  // write invalidates.
  void stop(std::optional<std::uint64_t> events_from_us = {});

  // For tests: whether a compaction is in progress.
  bool compacting() const { return walk_.has_value(); }

 private:
  void tick();
  bool change_cursor(const std::string& key, const std::string& cursor);
  void write_pending(bool sync = false);
  void write_clock(std::string_view prefix, std::uint64_t time, std::uint64_t& written);
  void raise_incarnation_bound(std::uint32_t incarnation);
  void compact(FileOp op, std::string part = {});
  void submit(FileOp op, std::string bytes, Storage::Done done);
  void lost(std::string_view why);
  void compact_if_needed();
  void send_part();
  void abandon_compaction();

  member::Context& context_;
  Storage& storage_;
  const member::MembersMirror& members_;
  const Options options_;
  Recovered recovered_;
  std::vector<SnapshotNode> previous_;  // alive in the previous run; kept until a rejoin succeeds
  Ask ask_;                             // empty while stopped
  member::Timer timer_{context_, [this] { tick(); }};

  std::string pending_;                                          // lines since the last tick
  std::uint64_t clock_ = 0, event_clock_ = 0, query_clock_ = 0;  // last values written
  std::uint64_t event_seen_ = 0;
  std::uint32_t incarnation_bound_ = 0;
  Cursors cursors_;
  std::uint32_t members_alive_ = 0;
  bool needs_sync_ = false;  // a pending line must survive a power cut
  bool left_ = false;
  bool incomplete_ = false;  // lines were lost, so a compaction is needed
  std::optional<Instant> last_failure_;

  std::optional<member::MembersMirror::Walk> walk_;  // set during a compaction
  Instant compaction_begun_{};
  std::uint64_t bytes_ = 0, compacted_bytes_ = 0, queued_bytes_ = 0;
  std::size_t operations_ = 0;  // submitted, and not yet ended
  Instant progress_at_{};       // when the running one began
  Timings timings_;
  std::string fault_;
  std::uint64_t errors_ = 0;
};

}  // namespace starling::node
