#include "agent/base/script.h"

#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <set>
#include <string_view>
#include <utility>

namespace starling::agent {

namespace {

constexpr Duration orphans_interval = std::chrono::seconds(1);
constexpr int orphans_per_tick = 1024;
// Interval for polling a child's exit when pidfd is unavailable.
constexpr Duration exit_poll_interval = std::chrono::milliseconds(20);

// The child processes that any runner on any thread waits for. Any thread can reap any child, so
// the runner that reaps orphans skips these, to avoid consuming another runner's exit status.
struct AwaitedChildren {
  std::mutex lock;  // held from before the spawn until the pid is recorded
  std::multiset<pid_t> pids;
};
AwaitedChildren& awaited_children() {
  static AwaitedChildren all;
  return all;
}

}  // namespace

// One script, from its start until its shell has exited and its output pipe is closed.
class ScriptRunner::Run {
 public:
  Run(ScriptRunner& runner, Script script, Callbacks callbacks)
      : runner_(runner),
        loop_(runner.loop_),
        limits_(runner.limits_),
        script_(std::move(script)),
        callbacks_(std::move(callbacks)) {}
  ~Run() {
    if (!ended_) unregister_child();
    for (const EventLoop::TimerId timer : {slow_, deadline_, linger_, exit_poll_})
      loop_.cancel(timer);
    for (io::File* file : {&output_, &errors_, &end_}) close(*file);
  }
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  void start() {
    started_at_ = EventLoop::now();
    std::unique_lock starting(awaited_children().lock);
    auto process =
        start_process(script_.arguments.empty() ? in_shell(script_.command) : script_.arguments,
                      script_.environment, std::exchange(script_.input, {}), script_.error_output);
    if (process) awaited_children().pids.insert(process->pid);
    starting.unlock();
    if (callbacks_.on_start) callbacks_.on_start();
    if (!process) {
      result_.status = process.error();
      ended_ = true;
      linger_ = loop_.after(Duration::zero(), [this] { report(); });
      return;
    }
    pid_ = process->pid;
    output_ = std::move(process->output);
    loop_.watch(output_.descriptor(), POLLIN, [this](short) { listen(); });
    errors_ = std::move(process->errors);
    if (errors_.open()) loop_.watch(errors_.descriptor(), POLLIN, [this](short) { read_errors(); });
    // The libc wrapper lacks C linkage in the headers of Debian 12.
    end_ = io::File(static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0)));
    if (end_.open()) {
      loop_.watch(end_.descriptor(), POLLIN, [this](short) { check_exit(); });
    } else {
      schedule_exit_poll();
    }
    slow_ = loop_.after(limits_.slow_after, [this] {
      if (callbacks_.on_slow) callbacks_.on_slow();
    });
    if (limits_.time_limit > Duration::zero()) {
      deadline_ = loop_.after(limits_.time_limit, [this] { escalate(); });
    }
  }

  pid_t pid() const { return pid_; }
  bool ended() const { return ended_; }
  // True if only the output of background processes remains to be drained.
  bool is_detached() const { return reported_ && ended_; }
  io::File take_output() {
    loop_.forget(output_.descriptor());
    return std::move(output_);
  }

  // Kills the script without calling callbacks. Does not wait for a process stuck in the kernel.
  void kill() {
    constexpr int timeout_ms = 100;
    if (ended_) return;
    ::kill(-pid_, SIGKILL);
    pollfd end{.fd = end_.descriptor(), .events = POLLIN, .revents = 0};
    ::poll(&end, 1, timeout_ms);
    ::waitpid(pid_, nullptr, WNOHANG);
  }

  void check_exit() {
    if (ended_) return;
    siginfo_t info{};
    const int got = ::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT);
    if (got == 0 && info.si_pid == 0) return;
    // Signal the process group before reaping the shell: until then, its id cannot be reused.
    if (signals_sent_ > 0) ::kill(-pid_, SIGKILL);  // kills the shell's remaining children
    int status = 0;
    const bool reaped = ::waitpid(pid_, &status, WNOHANG) == pid_;
    unregister_child();
    ended_ = true;
    loop_.cancel(exit_poll_);
    loop_.cancel(deadline_);  // the limit applies to the shell, not to background processes
    close(end_);
    if (reported_) return release_if_drained();
    record_exit(reaped, status);
    if (!output_.open()) return report();
    // Wait at least one loop iteration, which reads the output written before the exit.
    linger_ =
        loop_.after(signals_sent_ > 0 ? Duration::zero() : limits_.linger, [this] { report(); });
  }

 private:
  void close(io::File& file) {
    if (file.open()) loop_.forget(file.descriptor());
    file.close();
  }

  void unregister_child() {
    const std::lock_guard held(awaited_children().lock);
    awaited_children().pids.extract(pid_);
  }

  void schedule_exit_poll() {
    exit_poll_ = loop_.after(exit_poll_interval, [this] {
      schedule_exit_poll();
      check_exit();
    });
  }

  void listen() {
    // Bounded, so that other descriptors are not starved.
    for (int reads = 0; reads < 16; ++reads) {
      std::array<char, 4096> chunk;
      const ssize_t got = ::read(output_.descriptor(), chunk.data(), chunk.size());
      if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
      if (got <= 0) {
        close(output_);
        if (!ended_) return;
        return reported_ ? release_if_drained() : report();
      }
      if (reported_) continue;
      result_.output_bytes += static_cast<std::uint64_t>(got);
      result_.output.append(chunk.data(), static_cast<std::size_t>(got));
      if (result_.output.size() > 2 * limits_.output_bytes_max) keep_last_output();
    }
  }

  void read_errors() {
    constexpr std::size_t bytes_max = 512;
    std::array<char, 64 << 10> chunk;  // the capacity of a pipe
    const ssize_t got = ::read(errors_.descriptor(), chunk.data(), chunk.size());
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got <= 0) return close(errors_);
    if (reported_) return;
    result_.errors.append(chunk.data(), static_cast<std::size_t>(got));
    result_.errors.erase(0, result_.errors.size() - std::min(result_.errors.size(), bytes_max));
  }

  void keep_last_output() {
    if (result_.output.size() <= limits_.output_bytes_max) return;
    result_.output.erase(0, result_.output.size() - limits_.output_bytes_max);
  }

  // Sends SIGTERM, then SIGKILL, then reports the timeout without waiting for the exit.
  void escalate() {
    result_.end = ScriptResult::End::timed_out;
    if (signals_sent_ == 2) return report();
    ::kill(-pid_, signals_sent_ == 0 ? SIGTERM : SIGKILL);
    ++signals_sent_;
    deadline_ = loop_.after(limits_.term_grace, [this] { escalate(); });
  }

  void record_exit(bool reaped, int status) {
    if (signals_sent_ > 0) return;
    const bool signalled = reaped && WIFSIGNALED(status);
    result_.end = signalled ? ScriptResult::End::signalled : ScriptResult::End::exited;
    result_.status = signalled ? WTERMSIG(status) : reaped ? WEXITSTATUS(status) : -1;
  }

  void report() {
    for (const EventLoop::TimerId timer : {slow_, deadline_, linger_}) loop_.cancel(timer);
    if (errors_.open()) read_errors();
    reported_ = true;
    keep_last_output();
    result_.elapsed = EventLoop::now() - started_at_;
    const auto on_end = std::move(callbacks_.on_end);
    ScriptResult result = std::move(result_);
    release_if_drained();  // may destroy this object
    on_end(std::move(result));
  }

  void release_if_drained() {
    if (ended_ && !output_.open()) return runner_.forget(*this);
    runner_.limit_detached();
  }

  ScriptRunner& runner_;
  EventLoop& loop_;
  const ScriptLimits& limits_;
  Script script_;
  Callbacks callbacks_;
  ScriptResult result_;
  pid_t pid_ = -1;
  io::File output_, errors_;
  io::File end_;  // pidfd, readable once the process has exited
  Instant started_at_{};
  EventLoop::TimerId slow_ = 0, deadline_ = 0, linger_ = 0, exit_poll_ = 0;
  int signals_sent_ = 0;  // signals sent at the time limit
  bool ended_ = false, reported_ = false;
};

ScriptRunner::ScriptRunner(EventLoop& loop, const ScriptLimits& limits)
    : loop_(loop), limits_(limits) {}

ScriptRunner::~ScriptRunner() {
  loop_.cancel(orphans_timer_);
  for (const auto& run : runs_) {
    if (limits_.kill_with_runner) run->kill();
    if (io::File output = run->take_output(); output.open()) drain_in_background(std::move(output));
  }
}

void ScriptRunner::run(Script script, Callbacks callbacks) {
  runs_.push_back(std::make_unique<Run>(*this, std::move(script), std::move(callbacks)));
  runs_.back()->start();
}

void ScriptRunner::forget(const Run& run) {
  std::erase_if(runs_, [&](const auto& each) { return each.get() == &run; });
}

void ScriptRunner::limit_detached() {
  const auto left = [](const auto& run) { return run->is_detached(); };
  if (static_cast<std::size_t>(std::ranges::count_if(runs_, left)) <= limits_.detached_max) return;
  const auto oldest = std::ranges::find_if(runs_, left);
  drain_in_background((*oldest)->take_output());
  runs_.erase(oldest);
}

void ScriptRunner::adopt_orphans() {
  orphans_timer_ = loop_.after(orphans_interval, [this] {
    adopt_orphans();
    reap_orphans();
  });
}

void ScriptRunner::reap_orphans() {
  for (int i = 0; i < orphans_per_tick; ++i) {
    siginfo_t info{};
    if (::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0) return;
    const auto own = std::ranges::find_if(
        runs_, [&](const auto& run) { return run->pid() == info.si_pid && !run->ended(); });
    if (own != runs_.end()) {
      (*own)->check_exit();
      continue;
    }
    const std::lock_guard held(awaited_children().lock);
    // another runner's child; retry next tick
    if (awaited_children().pids.contains(info.si_pid)) return;
    ::waitpid(info.si_pid, nullptr, WNOHANG);
  }
}

std::string to_text(const ScriptResult& result) {
  switch (result.end) {
    case ScriptResult::End::exited:
      return "exit status " + std::to_string(result.status);
    case ScriptResult::End::signalled: {
      std::string name = ::strsignal(result.status);
      std::transform(name.begin(), name.end(), name.begin(),
                     [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
      return "signal: " + name;
    }
    case ScriptResult::End::timed_out:
      return "time limit exceeded";
    case ScriptResult::End::not_started:
      return std::string("not started: ") + ::strerror(result.status);
  }
  std::unreachable();
}

}  // namespace starling::agent
