// Disk: the data directory of one simulated machine. It outlives the machine's processes.
//
// The operations on one file run in order, and each takes `latency`. A crash drops the queued ones.
// A power loss also drops a random part of the bytes that were appended since the last sync.
// Owned by the world; single-threaded.
#pragma once

#include <array>
#include <deque>
#include <optional>

#include "node/state/storage.h"
#include "sim/world/random.h"

namespace starling::sim {

class World;

class Disk final : public node::Storage {
 public:
  // `world` must not run after the disk's destruction.
  explicit Disk(World& world) : world_(world) {}
  Disk(const Disk&) = delete;
  Disk& operator=(const Disk&) = delete;

  Duration latency = std::chrono::milliseconds(10);
  bool frozen = false;  // no operation ends
  bool full = false;    // every write fails

  // Returns the content of the file, or "" if it does not exist.
  const std::string& content(node::StateFile file) const {
    return files_[std::to_underlying(file)].content;
  }
  // Executes an operation at once. Returns its error, or "".
  std::string execute(node::StateFile file, node::FileOp op, const std::string& bytes);
  // Returns true if no operation is queued.
  bool idle() const;
  // Call when the process ends.
  void drop_operations();
  // Keeps a random prefix of the unsynced bytes of each file. Zeros may replace the others.
  void lose_power(Random& random);
  using Backup = std::array<std::string, node::state_file_count>;
  Backup backup() const;
  void restore(const Backup& backup);
  void erase() { restore({}); }
  // Returns since when a fault has kept the KV file outdated, or Instant::max().
  Instant faulty_since() const { return faulty_since_; }

  const std::string& path(node::StateFile file) const override;
  void submit(node::StateFile file, node::FileOp op, std::string bytes, Done done) override;

 private:
  struct Operation {
    node::FileOp op;
    std::string bytes;
    Done done;
  };
  struct File {
    std::string content;
    std::size_t synced = 0;  // bytes
    std::optional<std::string> compacted;
    std::deque<Operation> queue;
  };
  void schedule(node::StateFile file);

  World& world_;
  std::array<File, node::state_file_count> files_;
  Instant faulty_since_ = Instant::max();
  std::uint64_t process_ = 0;  // counts the calls of drop_operations()
};

}  // namespace starling::sim
