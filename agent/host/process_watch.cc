#include "agent/host/process_watch.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <limits>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/config/hosted_members.h"
#include "io/errno_text.h"

namespace starling::agent {
namespace {

// A zombie process can still be opened, so check for exit separately.
bool has_ended(const io::File& process) {
  pollfd entry{.fd = process.descriptor(), .events = POLLIN, .revents = 0};
  return ::poll(&entry, 1, 0) > 0;
}

// Returns a pidfd for a running process, or an errno.
std::expected<io::File, int> open_process(std::uint64_t pid) {
  if (pid == 0 || pid > std::numeric_limits<pid_t>::max()) return std::unexpected(ESRCH);
  // The glibc wrapper lacks C linkage in the Debian 12 headers.
  io::File process(static_cast<int>(::syscall(SYS_pidfd_open, static_cast<pid_t>(pid), 0)));
  if (!process.open()) return std::unexpected(errno);
  if (has_ended(process)) return std::unexpected(ESRCH);
  return process;
}

}  // namespace

ProcessWatch::ProcessWatch(EventLoop& loop, Callbacks callbacks, Duration poll_interval)
    : loop_(loop), callbacks_(std::move(callbacks)), poll_interval_(poll_interval) {}

ProcessWatch::~ProcessWatch() {
  loop_.cancel(timer_);
  for (auto& [member, watched] : watched_) detach(watched);
}

std::expected<io::File, std::string> ProcessWatch::find(std::uint64_t pid) const {
  if (watched_.size() >= hosted_processes_max) {
    return std::unexpected(
        fmt::format("no more than {} processes can be watched", hosted_processes_max));
  }
  auto process = open_process(pid);
  if (process) return std::move(*process);
  // These errors also cover a thread id, which does not identify a process.
  if (process.error() == ESRCH || process.error() == EINVAL || process.error() == ENOENT) {
    return std::unexpected(fmt::format("no such process: {}", pid));
  }
  return std::unexpected(
      fmt::format("failed to watch process {}: {}", pid, io::errno_text(process.error())));
}

void ProcessWatch::watch(const std::string& member, io::File process) {
  forget(member);
  attach(member, watched_[member], std::move(process));
}

void ProcessWatch::follow(const std::string& member, std::string pid_file) {
  forget(member);
  watched_[member].path = std::move(pid_file);
  schedule_poll(Duration::zero());
}

std::string ProcessWatch::identity(const std::string& member) {
  const auto at = watched_.find(member);
  const auto file = at == watched_.end() ? std::nullopt : read(at->second);
  if (!file || !find(file->pid)) return "";
  return fmt::format("{} {}.{}", file->pid, file->seconds, file->nanoseconds);
}

void ProcessWatch::start_again(const std::string& member) {
  const auto at = watched_.find(member);
  if (at == watched_.end()) return;
  detach(at->second);
  schedule_poll(poll_interval_);
}

void ProcessWatch::forget(const std::string& member) {
  const auto at = watched_.find(member);
  if (at == watched_.end()) return;
  detach(at->second);
  watched_.erase(at);
}

std::optional<ProcessWatch::PidFile> ProcessWatch::read(Watched& watched) const {
  // O_NONBLOCK: the path could be a FIFO or a device, and must not block the control thread.
  const io::File file(::open(watched.path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
  const int error = file.open() || errno == ENOENT ? 0 : errno;
  if (std::exchange(watched.open_error, error) != error && error != 0 && callbacks_.log != nullptr)
    callbacks_.log->warn(
        "agent: Cannot read a pid file, so its process counts as stopped: file={}: {}",
        watched.path, io::errno_text(error));
  struct stat status {};
  if (!file.open() || ::fstat(file.descriptor(), &status) != 0 || !S_ISREG(status.st_mode)) {
    return std::nullopt;
  }
  std::array<char, 64> buffer;
  const ssize_t got = ::read(file.descriptor(), buffer.data(), buffer.size());
  if (got <= 0) return std::nullopt;
  std::string_view text(buffer.data(), static_cast<std::size_t>(got));
  text.remove_prefix(std::min(text.find_first_not_of(" \t\n"), text.size()));
  PidFile found{.inode = status.st_ino,
                .seconds = status.st_mtim.tv_sec,
                .nanoseconds = status.st_mtim.tv_nsec};
  const auto number = std::from_chars(text.data(), text.data() + text.size(), found.pid);
  if (number.ec != std::errc()) return std::nullopt;
  return found;
}

void ProcessWatch::attach(const std::string& member, Watched& watched, io::File process) {
  watched.process = std::move(process);
  loop_.watch(watched.process.descriptor(), POLLIN, [this, member](short) { ended(member); });
}

void ProcessWatch::detach(Watched& watched) {
  if (watched.process.open()) loop_.forget(watched.process.descriptor());
  watched.process.close();
}

bool ProcessWatch::find_next(const std::string& member, Watched& watched) {
  const std::optional<PidFile> file = read(watched);
  if (!file || *file == watched.ended) return false;
  auto process = open_process(file->pid);
  if (!process) {
    // The file was left behind by a crash. Ignore this version of it from now on, because an
    // unrelated process may reuse the pid.
    if (process.error() == ESRCH) watched.ended = *file;
    return false;
  }
  watched.named = *file;
  attach(member, watched, std::move(*process));
  return true;
}

void ProcessWatch::ended(const std::string& member) {
  const auto at = watched_.find(member);
  Watched& watched = at->second;
  detach(watched);
  if (watched.path.empty()) {
    watched_.erase(at);
    return callbacks_.on_end(member);
  }
  watched.ended = watched.named;
  // Some programs start their successor before they exit. The member then stays alive.
  if (find_next(member, watched)) return;
  schedule_poll(poll_interval_);
  callbacks_.on_end(member);
}

void ProcessWatch::schedule_poll(Duration delay) {
  if (timer_ != 0) return;
  timer_ = loop_.after(delay, [this] { poll_pid_files(); });
}

void ProcessWatch::poll_pid_files() {
  timer_ = 0;
  std::vector<std::string> started;
  bool all = true;
  for (auto& [member, watched] : watched_) {
    if (watched.process.open()) continue;
    if (find_next(member, watched)) {
      started.push_back(member);
    } else {
      all = false;
    }
  }
  if (!all) schedule_poll(poll_interval_);
  for (const std::string& member : started) callbacks_.on_start(member);
}

}  // namespace starling::agent
