// BurstCounter: keeps log lines and metrics off a path that may run millions of times a second.
//
// The caller reports the first occurrences of each second singly. The counter adds up the others by
// name and reports the sums when the second ends. Counting a known name reads no clock and does not
// allocate. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "agent/base/event_loop.h"

namespace starling::agent {

class BurstCounter {
 public:
  static constexpr Duration period = std::chrono::seconds(1);
  // Occurrences of further names in one period are reported under the empty name.
  static constexpr std::size_t names_max = 4'096;
  using OnSum = std::function<void(std::string_view name, std::uint64_t count)>;

  // `singles_max` is the number of occurrences per period that the caller reports itself.
  BurstCounter(EventLoop& loop, unsigned singles_max, OnSum on_sum)
      : loop_(loop), singles_max_(singles_max), on_sum_(std::move(on_sum)) {}
  ~BurstCounter() { loop_.cancel(timer_); }
  BurstCounter(const BurstCounter&) = delete;
  BurstCounter& operator=(const BurstCounter&) = delete;

  // Returns true if the caller must report this occurrence. Otherwise a sum will include it.
  bool add(std::string_view name = {}) {
    if (last_ == nullptr || last_->first != name) return add_other(name);
    ++last_->second;
    return false;
  }
  // Reports the sums now and ends the period.
  void flush();

 private:
  using Sums = std::map<std::string, std::uint64_t, std::less<>>;
  bool add_other(std::string_view name);

  EventLoop& loop_;
  const unsigned singles_max_;
  const OnSum on_sum_;
  unsigned singles_ = 0;
  Sums sums_;
  Sums::value_type* last_ = nullptr;
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent
