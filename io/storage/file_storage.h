// FileStorage: writes a node's files on threads of their own, so that no disk blocks the node.
//
// A file's thread starts at its first write. Call from the control thread only.
#pragma once

#include <array>
#include <deque>
#include <memory>

#include "io/storage/state_files.h"
#include "io/thread/thread.h"
#include "node/options.h"
#include "node/state/storage.h"

namespace starling::io {

class FileStorage final : public node::Storage {
 public:
  // `wake` requests a call of complete(). Other threads call it until this object is destroyed, and
  // it must not block. `lock` is from lock_data_directory(), and stays open until the last write
  // ends.
  FileStorage(const StatePaths& paths, std::function<void()> wake, DirectoryLock lock = {});
  // Drops the queued operations. A thread that is blocked on the disk is left behind.
  ~FileStorage() override;

  // Reads the snapshot, opens it for writing, and makes the incarnation bound of a run that starts
  // at `first` durable. Keeps a damaged file. Blocks on the disk. Call once, before submit().
  // Without a snapshot, the result is empty.
  std::expected<node::Recovered, std::string> open_snapshot(const node::Options& options,
                                                            Incarnation first, std::uint64_t seed);

  const std::string& path(node::StateFile file) const override;
  void submit(node::StateFile file, node::FileOp op, std::string bytes, Done done) override;
  // Calls the callbacks of the operations that have ended.
  void complete();
  // Blocks until all operations have ended, but at most `limit`, and completes them. Returns the
  // first error, or "".
  std::string finish(Duration limit);

 private:
  struct Shared;
  const std::shared_ptr<Shared> shared_;
  std::array<std::deque<Done>, node::state_file_count> callbacks_;
  std::array<Thread, node::state_file_count> threads_;
};

}  // namespace starling::io
