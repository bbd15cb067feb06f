// FileWatch: notices when the content of small files changes. Control thread only.
//
// It polls by path, so it also sees a rename, a swapped symbolic link and a network file system.
// The reads run on another thread, because a disk can block.
#pragma once

#include <vector>

#include "agent/base/background_call.h"

namespace starling::agent {

class FileWatch {
 public:
  static constexpr Duration poll_interval = std::chrono::seconds(1);

  // Reads the files once, and ignores empty paths. The loop calls `on_change` when two consecutive
  // polls have found the same new contents, and repeats that until it returns true.
  FileWatch(EventLoop& loop, std::vector<std::string> paths, std::function<bool()> on_change);
  // The same for another property than the content. `read` runs on any thread.
  FileWatch(EventLoop& loop, std::function<std::size_t()> read, std::function<bool()> on_change);
  ~FileWatch() { loop_.cancel(timer_); }

 private:
  void schedule();

  EventLoop& loop_;
  const std::function<std::size_t()> read_;  // empty if there is no file
  const std::function<bool()> on_change_;
  std::size_t applied_ = 0, seen_ = 0;  // results of read_
  EventLoop::TimerId timer_ = 0;
  BackgroundCall call_{loop_};
};

}  // namespace starling::agent
