// AsyncOutput: a stream buffer for the agent's output that never blocks and never fails.
//
// A background thread writes to the descriptor. A full disk, a stopped terminal or a stalled reader
// blocks only that thread, which resumes when it can. Output that would grow the queue beyond
// `waiting_bytes_max` is dropped, and a line reports the number of dropped lines. The text of each
// flush is queued or dropped as a whole; an empty queue accepts text of any size.
//
// Write from one thread only. The destructor waits for the queued output to be written. Nothing can
// interrupt that wait, so `drain_timeout` limits it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <streambuf>
#include <string>
#include <thread>

#include "core/base/time.h"

namespace starling::agent {

class AsyncOutput : public std::streambuf {
 public:
  struct Options {
    std::size_t waiting_bytes_max = 1U << 20;
    Duration retry_interval = std::chrono::milliseconds(500);  // after a write error
    // The destructor stops waiting after this long without progress, or after ten times this long
    // in total.
    Duration drain_timeout = std::chrono::seconds(1);
    // Returns the text that replaces `lines` dropped lines. Called on the background thread.
    std::function<std::string(std::uint64_t lines)> loss_text;
  };
  // `descriptor` must stay open. If no thread can be started, writes are synchronous.
  AsyncOutput(int descriptor, Options options);
  ~AsyncOutput() override;
  AsyncOutput(const AsyncOutput&) = delete;
  AsyncOutput& operator=(const AsyncOutput&) = delete;

 protected:
  std::streamsize xsputn(const char* text, std::streamsize bytes) override;
  int_type overflow(int_type character) override;
  int sync() override;

 private:
  struct Shared;  // outlives this object if the thread is detached
  static void work(const std::shared_ptr<Shared>& shared);

  std::shared_ptr<Shared> shared_;
  std::string unflushed_;
  std::thread writer_;
};

}  // namespace starling::agent
