#include "io/storage/file_storage.h"

#include <cerrno>
#include <condition_variable>
#include <filesystem>
#include <mutex>

#include "io/environment.h"
#include "io/storage/snapshot_file.h"
#include "io/storage/text_file.h"

namespace starling::io {
namespace {

// Gives the file a second name, which keeps its content when a compaction replaces it, and returns
// that name. Unlike a copy, a link needs no space, and a repeated start recognizes it.
std::expected<std::string, std::string> keep_damaged_file(const std::string& given) {
  constexpr int names_max = 100;
  const std::string path = resolve_symlinks(given);
  std::error_code error, ignored;
  for (int number = 1; number <= names_max; ++number) {
    const std::string kept = path + ".damaged." + std::to_string(number);
    std::filesystem::create_hard_link(path, kept, error);
    if (!error || std::filesystem::equivalent(path, kept, ignored)) return kept;
    if (error != std::errc::file_exists) break;
  }
  return file_failure("link", path, error.value());
}

// Copies a link's target or a mount point, which must stay in place.
std::expected<void, std::string> set_file_aside(const std::string& path) {
  const std::string aside = path + node::set_aside_suffix;
  std::error_code ignored;
  if (!std::filesystem::is_symlink(path, ignored)) {
    if (std::rename(path.c_str(), aside.c_str()) == 0) return {};
    if (errno != EBUSY) return file_failure("rename", path, errno);
  }
  const auto content = read_text_file(path);
  return content ? write_text_file(aside, *content) : std::unexpected(content.error());
}

}  // namespace

struct FileStorage::Shared {
  struct Operation {
    node::FileOp op;
    std::string bytes;
  };
  struct Queue {
    std::deque<Operation> operations;  // the first one is running
    std::vector<std::string> results;
  };
  void run(std::size_t file);
  SnapshotFile::Result execute(const std::string& path, const Operation& operation);

  std::array<std::string, node::state_file_count> paths;
  DirectoryLock lock;
  std::optional<SnapshotFile> snapshot;  // belongs to its thread

  std::mutex mutex;  // guards the following
  std::condition_variable changed;
  std::array<Queue, node::state_file_count> queues;
  std::function<void()> wake;  // empty once the storage is destroyed
};

void FileStorage::Shared::run(std::size_t file) {
  Queue& queue = queues[file];
  for (std::unique_lock guard(mutex);;) {
    changed.wait(guard, [&] { return !wake || !queue.operations.empty(); });
    if (!wake) return;
    Operation operation = std::move(queue.operations.front());
    guard.unlock();
    const SnapshotFile::Result result = execute(paths[file], operation);
    wipe(std::as_writable_bytes(std::span(operation.bytes)));  // it may hold keys
    guard.lock();
    queue.operations.pop_front();
    queue.results.push_back(result ? "" : result.error());
    changed.notify_all();
    if (wake) wake();
  }
}

SnapshotFile::Result FileStorage::Shared::execute(const std::string& path,
                                                  const Operation& operation) {
  using enum node::FileOp;
  switch (operation.op) {
    case replace:
      return write_text_file(path, operation.bytes);
    case set_aside:
      return set_file_aside(path);
    case append:
    case append_and_sync: {
      const SnapshotFile::Result result = snapshot->append(operation.bytes);
      return result && operation.op == append_and_sync ? snapshot->sync() : result;
    }
    case begin_compaction:
      return snapshot->begin_compaction();
    case append_compacted:
    case finish_compaction: {
      if (!snapshot->compacting()) return std::unexpected(snapshot->compaction_error());
      const SnapshotFile::Result result = snapshot->append_compacted(operation.bytes);
      return result && operation.op == finish_compaction ? snapshot->finish_compaction() : result;
    }
    case abandon_compaction:
      snapshot->abandon_compaction();
  }
  return {};
}

FileStorage::FileStorage(const StatePaths& paths, std::function<void()> wake, DirectoryLock lock)
    : shared_(std::make_shared<Shared>()) {
  shared_->paths = {paths.snapshot, paths.keyring, paths.tags, paths.kv, paths.handlers};
  shared_->lock = std::move(lock);
  shared_->wake = std::move(wake);
}

FileStorage::~FileStorage() {
  const std::lock_guard guard(shared_->mutex);
  shared_->wake = nullptr;
  shared_->changed.notify_all();
  for (std::size_t file = 0; file < threads_.size(); ++file) {
    if (!shared_->queues[file].operations.empty()) threads_[file].detach();
  }
}

const std::string& FileStorage::path(node::StateFile file) const {
  return shared_->paths[static_cast<std::size_t>(file)];
}

std::expected<node::Recovered, std::string> FileStorage::open_snapshot(const node::Options& options,
                                                                       Incarnation first,
                                                                       std::uint64_t seed) {
  const std::string& name = path(node::StateFile::snapshot);
  if (name.empty()) return node::Recovered{};
  // Reading a pipe or a device might never finish.
  if (is_special_file(name))
    return std::unexpected("failed to open snapshot: " + name + " is not a regular file");
  auto recovered = recover_file(
      name,
      {.rejoin_after_leave = options.rejoin_after_leave,
       .names_max =
           std::max(std::size_t{1} << 16, 2 * static_cast<std::size_t>(options.members_max)),
       // A place, a head and the marks of ordering for each log.
       .cursors_max = 65'536 + 4uz * shards_max * static_cast<std::size_t>(options.sender_logs_max),
       .seed = seed,
       .wall_us = system_environment().wall_us(nullptr, {})});
  if (!recovered) return std::unexpected("failed to recover snapshot: " + recovered.error());
  if (!recovered->warnings.empty()) {
    // As in Serf, the valid lines are used, because a power cut can damage the end of the file.
    if (const auto kept = keep_damaged_file(name)) {
      recovered->fault = name + " is damaged; using its valid lines, and keeping it as " + *kept;
    } else {
      recovered->warnings.push_back("a compaction will drop the damaged lines: " + kept.error());
    }
  }
  auto file = SnapshotFile::open(name);
  if (!file) return std::unexpected("failed to open snapshot: " + file.error());
  auto written = file->append(node::reserve_incarnations(*recovered, first));
  // The truncation of node::exit_prefix must be durable too.
  if (const auto synced = file->sync(); written) written = synced;
  if (!written) recovered->fault = written.error();
  shared_->snapshot = std::move(*file);
  return recovered;
}

void FileStorage::submit(node::StateFile file, node::FileOp op, std::string bytes, Done done) {
  const auto index = static_cast<std::size_t>(file);
  callbacks_[index].push_back(std::move(done));
  const std::lock_guard guard(shared_->mutex);
  if (!threads_[index].running()) {
    auto thread = Thread::start_without_signals([shared = shared_, index] { shared->run(index); });
    if (!thread) {
      shared_->queues[index].results.push_back("write " + path(file) + ": " + thread.error());
      return shared_->wake();
    }
    threads_[index] = std::move(*thread);
  }
  shared_->queues[index].operations.push_back({op, std::move(bytes)});
  shared_->changed.notify_all();
}

void FileStorage::complete() {
  for (std::size_t file = 0; file < callbacks_.size(); ++file) {
    if (callbacks_[file].empty()) continue;
    std::unique_lock guard(shared_->mutex);
    const std::vector<std::string> results = std::exchange(shared_->queues[file].results, {});
    guard.unlock();
    for (const std::string& error : results) {
      const Done done = std::move(callbacks_[file].front());
      callbacks_[file].pop_front();
      done(error);
    }
  }
}

std::string FileStorage::finish(Duration limit) {
  const auto until = std::chrono::steady_clock::now() + limit;
  std::string error;
  for (std::size_t file = 0; file < callbacks_.size(); ++file) {
    std::unique_lock guard(shared_->mutex);
    const Shared::Queue& queue = shared_->queues[file];
    const bool ended =
        shared_->changed.wait_until(guard, until, [&] { return queue.operations.empty(); });
    if (error.empty() && !ended)
      error = "write " + shared_->paths[file] + ": the disk does not respond";
    if (error.empty() && !queue.results.empty()) error = queue.results.back();
  }
  complete();
  return error;
}

}  // namespace starling::io
