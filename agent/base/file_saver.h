// FileSaver: rewrites a small file on a background thread, so that a slow disk does not block the
// caller. write_text_file() describes what a crash leaves behind. Call from one thread only.
#pragma once

#include <atomic>
#include <string>

#include "io/thread/thread.h"

namespace starling::agent {

class FileSaver {
 public:
  explicit FileSaver(std::string path) : path_(std::move(path)) {}
  FileSaver(const FileSaver&) = delete;
  FileSaver& operator=(const FileSaver&) = delete;

  // Returns true while a write is in progress. The load pairs with the release store in run().
  bool busy() const { return !ended_.load(std::memory_order_acquire); }
  // Starts a write. Requires !busy().
  void save(std::string content);
  // Waits for the write to finish.
  void finish() { thread_.join(); }
  // Returns and clears the error of the last write. Empty after success and while busy().
  std::string take_error();

 private:
  void run();

  const std::string path_;
  // Owned by the background thread while busy().
  std::string content_;
  std::string error_;
  std::atomic<bool> ended_{true};
  io::Thread thread_;  // declared last because it uses the other members
};

}  // namespace starling::agent
