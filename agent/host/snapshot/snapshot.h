// Keeps the snapshot file up to date, so that a restarted agent can rejoin its cluster.
//
// protocol/serf section 15. Records member and user events as they happen and samples the clocks
// twice per second. Lines are passed to the writer thread twice per second, whereas Serf flushes
// only when it writes another line. An oversized file is compacted by rewriting it from the
// MembersMirror in batches, so that a million members do not block the control thread. A comment
// line stores an upper bound of the incarnation, raised before it is reached, so that a restarted
// agent can start above every incarnation it has used. Owned by the agent; control thread only.
//
// At most SnapshotWriter::waiting_bytes_max bytes are queued. Further lines are dropped, and a
// compaction repairs the file at least 30 seconds after the failure.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "agent/host/snapshot/recovery.h"
#include "agent/host/snapshot/writer.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class Snapshot {
 public:
  struct Options {
    std::string path;
    RecoveryOptions recovery;
    std::uint64_t compaction_bytes_min = 128 * 1024;
    Duration tick_interval = std::chrono::milliseconds(500);
    Duration repair_interval = std::chrono::seconds(30);
    std::uint32_t incarnation_min = 0;  // this run starts above it, even with an empty file
  };
  // The engine's clocks and counts.
  struct Numbers {
    std::uint64_t member_time = 0, event_time = 0, query_time = 0;
    std::uint32_t incarnation = 0;  // the highest of all hosted members
    std::uint32_t members_alive = 0;
  };
  // Requests the engine's numbers, which arrive later through on_numbers().
  using Ask = std::function<void()>;

  // Reads the file, opens it for writing and raises its incarnation bound. Blocks on the disk. The
  // error is a message for the user.
  static std::expected<std::unique_ptr<Snapshot>, std::string> open(EventLoop& loop, Log& log,
                                                                    MembersMirror& members,
                                                                    const Options& options);
  ~Snapshot();
  Snapshot(const Snapshot&) = delete;
  Snapshot& operator=(const Snapshot&) = delete;

  const Recovered& recovered() const { return recovered_; }

  // Records the agent's cell, and forgets the recovered members if it has changed. `cell` is empty
  // for a flat cluster and a Serf cell, whose members can join each other. Call it before start().
  void set_cell(const std::string& cell);
  // Records the addresses of a few agents in other cells, separated by spaces.
  void set_contacts(const std::string& addresses);

  // Starts requesting the engine's numbers and writing, twice per second.
  void start(Ask ask);
  // Call after the mirror has applied the event.
  void on_member(const events::Member& event);
  void on_user_event(std::uint64_t time);
  // Records a query's Lamport time without waiting for the next clock sample. Otherwise an agent
  // stopped before that sample would answer the query again after a restart.
  void on_query(std::uint64_t time);
  // Records a handler's cursor, or removes it if `cursor` is empty. The line is written at once, so
  // that a crash repeats few events.
  void set_cursor(const std::string& key, const std::string& cursor);
  void on_numbers(const Numbers& numbers);
  SnapshotWriter::Timings timings() const { return writer_->timings(); }
  // Call once a member from the snapshot has been reached. From then on, compactions omit the
  // recovered members that the agent has not seen in this run.
  void on_rejoined() { previous_.clear(); }
  // Records the agent's leave. Afterward no members, events or queries are recorded; only the
  // member clock, the incarnation bound and the cursors are still written.
  void leave();
  // Writes pending lines and stops. Idempotent.
  void stop();

  // For tests: whether a compaction is in progress.
  bool compacting() const { return walk_.has_value(); }

 private:
  Snapshot(EventLoop& loop, Log& log, MembersMirror& members, Options options, Recovered recovered,
           SnapshotFile file);
  void tick();
  void write_pending(bool sync = false);
  void write_clock(std::string_view prefix, std::uint64_t time, std::uint64_t& written);
  void raise_incarnation_bound(std::uint32_t incarnation);
  void on_report(const SnapshotReport& report);
  void lost(std::string_view why);
  void compact_if_needed();
  void send_part();
  void end_compaction();

  EventLoop& loop_;
  Log& log_;
  MembersMirror& members_;
  const Options options_;
  Recovered recovered_;
  std::vector<SnapshotNode> previous_;  // alive in the previous run; kept until a rejoin succeeds
  Ask ask_;
  EventLoop::TimerId timer_ = 0;

  std::string pending_;                                          // lines since the last tick
  std::uint64_t clock_ = 0, event_clock_ = 0, query_clock_ = 0;  // last values written
  std::uint32_t incarnation_bound_ = 0;
  HandlerCursors cursors_;
  std::uint32_t members_alive_ = 0;
  bool left_ = false;
  bool incomplete_ = false;  // lines were lost, so a compaction is needed
  std::optional<Instant> last_failure_;

  std::optional<MembersMirror::Walk> walk_;  // set during a compaction
  bool last_part_sent_ = false;
  // Points to this object, or to null after its destruction. Shared with the reports posted to the
  // event loop, which may run later.
  std::shared_ptr<Snapshot*> self_;
  std::unique_ptr<SnapshotWriter> writer_;  // declared last: its thread uses the other fields
};

}  // namespace starling::agent
