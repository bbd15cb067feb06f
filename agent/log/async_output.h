// The agent's output: a stream that never waits and never fails for whoever writes to it.
//
// A thread of its own writes to the descriptor. A full disk, a terminal that is stopped or a reader
// that does not read holds up that thread and nobody else; it goes on when it can again. What comes
// while `waiting_bytes_max` wait is left out, and a line says how much that was. Each flush hands
// over what was written since the last: all of it is kept, or nothing; when nothing waits it is
// kept whatever its length. Written to by one thread. At the end it waits for the last lines, as
// long as some of them go out, but not for ever: nobody can interrupt that.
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
    Duration retry_interval = std::chrono::milliseconds(500);  // after an error
    // At the end, without any progress; and ten times as long in all.
    Duration last_words_max = std::chrono::seconds(1);
    // What is written where so many lines are missing. Called on the writing thread.
    std::function<std::string(std::uint64_t lines)> loss_text;
  };
  // `descriptor` must stay open. Where no thread can be had, everything is written at once.
  AsyncOutput(int descriptor, Options options);
  ~AsyncOutput() override;
  AsyncOutput(const AsyncOutput&) = delete;
  AsyncOutput& operator=(const AsyncOutput&) = delete;

 protected:
  std::streamsize xsputn(const char* text, std::streamsize bytes) override;
  int_type overflow(int_type character) override;
  int sync() override;

 private:
  struct Shared;  // outlives this object when the thread cannot be ended
  static void work(const std::shared_ptr<Shared>& shared);

  std::shared_ptr<Shared> shared_;
  std::string unflushed_;
  std::thread writer_;
};

}  // namespace starling::agent
