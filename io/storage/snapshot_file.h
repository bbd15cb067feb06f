// The snapshot on disk: appended line by line and occasionally compacted.
//
// protocol/serf section 15. The file remains a valid snapshot after a crash, a power loss or a full
// disk. A failed append is rolled back. A compacted file atomically replaces the old one once it is
// complete and synced; until then, lines are appended to both. Exception: a bind-mounted file, or
// one in a read-only directory, is overwritten in place, and a crash during that may leave lines of
// both versions. Every call may block on the disk. Single-threaded.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

#include "io/file.h"

namespace starling::io {

class SnapshotFile {
 public:
  using Result = std::expected<void, std::string>;  // errors for the log: "write PATH: ..."

  // Creates the file with mode 0644 if it is missing. Truncates an unterminated last line left by a
  // crash, so that appended lines do not merge with it.
  static std::expected<SnapshotFile, std::string> open(const std::string& path);

  // Appends complete lines; on error, none are kept. During a compaction they are also appended to
  // the new file. If only that second write fails, append() succeeds but the compaction is
  // abandoned.
  Result append(std::string_view lines);
  // Flushes the file to disk (fsync).
  Result sync();
  std::uint64_t bytes() const { return bytes_; }

  // Compaction creates a new file next to the old one, fills it, and renames it into place. On any
  // error or abandon_compaction(), the old file remains.
  Result begin_compaction();
  Result append_compacted(std::string_view lines);
  Result finish_compaction();
  void abandon_compaction();
  bool compacting() const { return fresh_.open(); }
  // Returns the error with which append() aborted the last compaction.
  const std::string& compaction_error() const { return compaction_error_; }

 private:
  SnapshotFile(std::string path, File file) : path_(std::move(path)), file_(std::move(file)) {}
  Result not_replaced(int error);
  Result overwrite();
  std::string fresh_path() const { return path_ + ".compact"; }

  std::string path_;
  File file_;
  std::uint64_t bytes_ = 0;
  File fresh_;
  bool in_memory_ = false;  // fresh_ is a memfd
  std::uint64_t fresh_bytes_ = 0;
  std::string compaction_error_;
};

}  // namespace starling::io
