#include "io/storage/snapshot_file.h"

#include <array>
#include <cerrno>
#include <cstdio>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "io/storage/text_file.h"
#include "node/state/recovery.h"

namespace starling::io {
namespace {

// Returns the number of bytes after the last newline in a file of size `bytes`, at most
// node::snapshot_line_bytes_max + 1.
std::size_t unterminated_bytes(int descriptor, std::uint64_t bytes) {
  std::array<char, node::snapshot_line_bytes_max + 1> tail;
  const std::size_t length = bytes < tail.size() ? static_cast<std::size_t>(bytes) : tail.size();
  const ssize_t count = pread(descriptor, tail.data(), length, static_cast<off_t>(bytes - length));
  if (count <= 0) return 0;
  const std::string_view text(tail.data(), static_cast<std::size_t>(count));
  const std::size_t end = text.rfind('\n');
  return end == std::string_view::npos ? text.size() : text.size() - end - 1;
}

}  // namespace

std::expected<SnapshotFile, std::string> SnapshotFile::open(const std::string& given) {
  const std::string path = resolve_symlinks(given);
  File file(::open(path.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0644));
  if (!file.open()) return file_failure("open", path, errno);
  struct stat status {};
  if (fstat(file.descriptor(), &status) != 0) return file_failure("stat", path, errno);
  SnapshotFile snapshot(path, std::move(file));
  snapshot.bytes_ = static_cast<std::uint64_t>(status.st_size);
  const int descriptor = snapshot.file_.descriptor();
  const std::size_t tail = unterminated_bytes(descriptor, snapshot.bytes_);
  if (tail > node::snapshot_line_bytes_max) {
    // Too long to be a record: keep it, and terminate it so that recovery skips it.
    if (auto ended = snapshot.append("\n"); !ended) return std::unexpected(ended.error());
  } else if (tail > 0) {
    snapshot.bytes_ -= tail;
    if (ftruncate(descriptor, static_cast<off_t>(snapshot.bytes_)) != 0) {
      return file_failure("truncate", path, errno);
    }
  }
  return snapshot;
}

SnapshotFile::Result SnapshotFile::append(std::string_view lines) {
  if (!write_whole(file_.descriptor(), lines)) {
    const int error = errno;
    // Roll back the partial write. If that fails too, the next open() removes the unterminated
    // line.
    static_cast<void>(ftruncate(file_.descriptor(), static_cast<off_t>(bytes_)) == 0);
    return file_failure("write", path_, error);
  }
  bytes_ += lines.size();
  if (compacting()) {
    if (const auto also = append_compacted(lines); !also) compaction_error_ = also.error();
  }
  return {};
}

SnapshotFile::Result SnapshotFile::sync() {
  // Restore a file that was deleted while it was open.
  if (!file_exists(path_) && errno == ENOENT) {
    File restored = create_replacement(path_, path_, 0600);
    if (const int error = restored.open() ? overwrite_file(path_, file_.descriptor()) : errno) {
      unlink(path_.c_str());
      return file_failure("restore", path_, error);
    }
    file_ = std::move(restored);
  }
  if (fsync(file_.descriptor()) != 0) return file_failure("sync", path_, errno);
  return {};
}

SnapshotFile::Result SnapshotFile::begin_compaction() {
  abandon_compaction();
  fresh_ = create_replacement(fresh_path(), path_, 0644);
  // If the directory is not writable, build the new file in memory.
  in_memory_ = !fresh_.open() && requires_in_place_write(errno);
  if (in_memory_) {
    fresh_ = File(memfd_create("snapshot", MFD_CLOEXEC));
  }
  if (!fresh_.open()) return file_failure("open", fresh_path(), errno);
  fresh_bytes_ = 0;
  compaction_error_.clear();
  return {};
}

SnapshotFile::Result SnapshotFile::append_compacted(std::string_view lines) {
  if (!write_whole(fresh_.descriptor(), lines)) {
    const int error = errno;
    abandon_compaction();
    return file_failure("write", fresh_path(), error);
  }
  fresh_bytes_ += lines.size();
  return {};
}

SnapshotFile::Result SnapshotFile::finish_compaction() {
  if (fsync(fresh_.descriptor()) != 0) return not_replaced(errno);
  if (in_memory_) return overwrite();
  if (rename(fresh_path().c_str(), path_.c_str()) != 0) {
    return requires_in_place_write(errno) ? overwrite() : not_replaced(errno);
  }
  file_ = std::move(fresh_);
  bytes_ = fresh_bytes_;
  sync_directory_of(path_);
  return {};
}

SnapshotFile::Result SnapshotFile::not_replaced(int error) {
  abandon_compaction();
  return file_failure("replace", path_, error);
}

// Copies the compacted content over the old file, for a file that cannot be replaced: one that is
// bind-mounted or in a read-only directory.
SnapshotFile::Result SnapshotFile::overwrite() {
  const int error = overwrite_file(path_, fresh_.descriptor());
  struct stat status {};
  if (fstat(file_.descriptor(), &status) == 0) {
    bytes_ = static_cast<std::uint64_t>(status.st_size);
  }
  if (error != 0) return not_replaced(error);
  abandon_compaction();
  return {};
}

void SnapshotFile::abandon_compaction() {
  if (!compacting()) return;
  fresh_.close();
  unlink(fresh_path().c_str());
}

}  // namespace starling::io
