// Test helpers that wait for another thread or process, even on a heavily loaded machine.
#pragma once

#include <chrono>
#include <filesystem>
#include <iterator>
#include <thread>

namespace starling::agent {

// Returns true as soon as `done()` does, or false after a one-minute timeout.
template <class Done>
bool eventually(Done done) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (!done()) {
    if (std::chrono::steady_clock::now() > until) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return true;
}

// Call before fork(). A thread detached by an earlier test could hold a lock at the time of the
// fork, such as the sanitizer's allocator lock, and the child would never release it.
inline void await_end_of_other_threads() {
  eventually([] {
    const std::filesystem::directory_iterator tasks("/proc/self/task");
    return std::distance(begin(tasks), end(tasks)) == 1;
  });
}

}  // namespace starling::agent
