// Watches the processes that hosted members represent. Detects when a process exits, and finds its
// successor through the member's pid file.
//
// Uses pidfd_open(2), whose descriptor becomes readable when the process exits. It needs no
// privileges and is immune to pid reuse. While a pid file's process is not running, the file is
// polled. After an exit, the file is ignored until it is rewritten, because its pid may be reused.
//
// Owned by Hosting, and by LocalServices with instance ids as members; control thread only. Bounded
// by hosted_processes_max.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "io/file.h"

namespace starling::agent {

class ProcessWatch {
 public:
  using OnChange = std::function<void(const std::string& member)>;
  // Called from the event loop, never from within a method of this class.
  struct Callbacks {
    OnChange on_start;   // the member's pid file names a running process
    OnChange on_end;     // the member no longer has a running process
    Log* log = nullptr;  // receives a warning for a pid file that cannot be opened
  };
  ProcessWatch(EventLoop& loop, Callbacks callbacks,
               Duration poll_interval = std::chrono::seconds(1));
  ~ProcessWatch();
  ProcessWatch(const ProcessWatch&) = delete;
  ProcessWatch& operator=(const ProcessWatch&) = delete;

  // Opens a running process for watch(). The error is a message for the user.
  std::expected<io::File, std::string> find(std::uint64_t pid) const;

  // Watches `process` and calls on_end once when it exits.
  void watch(const std::string& member, io::File process);
  // Watches each successive process that `pid_file` names.
  void follow(const std::string& member, std::string pid_file);
  // Identifies the running process that the pid file of a followed member names, also across
  // restarts of the agent. Returns "" if there is none.
  std::string identity(const std::string& member);
  // Call if the work started by on_start failed. on_start is then called again after the poll
  // interval.
  void start_again(const std::string& member);
  void forget(const std::string& member);

 private:
  // The pid in a pid file, with the inode and mtime that identify this version of the file.
  struct PidFile {
    std::uint64_t pid = 0;
    ino_t inode = 0;
    std::int64_t seconds = 0, nanoseconds = 0;
    friend bool operator==(const PidFile&, const PidFile&) = default;
  };
  struct Watched {
    io::File process;      // closed if no process is running
    std::string path;      // the pid file, or empty
    PidFile named, ended;  // the file versions that named the current and the previous process
    int open_error = 0;    // the last errno that was logged
  };
  std::optional<PidFile> read(Watched& watched) const;

  void attach(const std::string& member, Watched& watched, io::File process);
  void detach(Watched& watched);
  bool find_next(const std::string& member, Watched& watched);
  void ended(const std::string& member);
  void schedule_poll(Duration delay);
  void poll_pid_files();

  EventLoop& loop_;
  const Callbacks callbacks_;
  const Duration poll_interval_;
  std::map<std::string, Watched> watched_;  // by member
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent
