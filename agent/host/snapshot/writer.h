// The thread that writes the snapshot, so that a slow disk does not block the control thread.
//
// The control thread submits operations through a bounded queue. The writer executes them in order
// and returns the results as reports. Lines that do not fit in the queue are rejected, and the
// Snapshot compacts the file later. Owned by a Snapshot.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <string>

#include "agent/host/snapshot/file.h"
#include "core/base/time.h"
#include "io/thread/thread.h"

namespace starling::agent {

struct SnapshotReport {
  enum class Kind : std::uint8_t {
    failed,       // lines were lost; `error` has the reason
    part_taken,   // a compaction step is done; send the next part
    compacted,    // the new file is in place
    not_written,  // the compaction failed and the old file remains; see `error`
  };
  Kind kind{};
  std::string error;
};

class SnapshotWriter {
 public:
  // `on_report` is called on the writer's thread.
  using OnReport = std::function<void(const SnapshotReport&)>;
  static constexpr std::size_t waiting_bytes_max = 16u << 20;

  SnapshotWriter(SnapshotFile file, OnReport on_report);
  // Executes the queued operations first.
  ~SnapshotWriter() { stop(); }
  SnapshotWriter(const SnapshotWriter&) = delete;
  SnapshotWriter& operator=(const SnapshotWriter&) = delete;

  // Returns false, queuing nothing, if the queue is full. With `sync`, the write is fsynced.
  bool append(std::string lines, bool sync = false);
  // A compaction is begin, any number of parts (each after a part_taken report), then finish.
  void begin_compaction() { put({Operation::Kind::begin, {}}); }
  void compact_part(std::string lines) { put({Operation::Kind::part, std::move(lines)}); }
  void finish_compaction() { put({Operation::Kind::finish, {}}); }
  void abandon_compaction() { put({Operation::Kind::abandon, {}}); }

  // Cumulative counts and durations. A compaction is timed from begin to finish.
  struct Timings {
    std::uint64_t lines = 0;
    Duration appending{};
    std::uint64_t compactions = 0;
    Duration compacting{};
  };
  Timings timings() const;

  // Returns the file size after the last executed operation.
  std::uint64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

  // Executes the queued operations and joins the thread. Idempotent.
  void stop();

 private:
  struct Operation {
    enum class Kind : std::uint8_t { append, append_and_sync, begin, part, finish, abandon };
    Kind kind{};
    std::string lines;
  };
  // If the thread cannot be started, operations stay queued until a later attempt succeeds.
  void start_thread();
  void put(Operation operation);
  void run();
  void carry_out(const Operation& operation);
  void execute_timed(const Operation& operation);
  void report(SnapshotReport::Kind kind, std::string error = {}) { on_report_({kind, error}); }

  SnapshotFile file_;  // writer thread only
  OnReport on_report_;
  Instant compaction_begun_{};  // writer thread only
  // The file size, read only by bytes(). Relaxed ordering suffices because it publishes no other
  // data.
  std::atomic<std::uint64_t> bytes_;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Operation> waiting_;  // guarded by mutex_, as are the following
  std::size_t waiting_bytes_ = 0;
  bool stopping_ = false;
  Timings timings_;
  io::Thread thread_;  // declared last: it uses the other fields
};

}  // namespace starling::agent
