// TokenBucket is a rate limiter that counts bytes.
//
// It limits traffic that grows with load to a maximum rate. Owned by the sender and used on its
// thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "core/base/time.h"
#include "wire/base/check.h"

namespace starling {

class TokenBucket {
 public:
  struct Rate {
    std::uint64_t bytes_per_second = 0;  // at most bytes_per_second_max; zero allows nothing
    Duration burst{};                    // capacity: the bytes earned in this time; at most 1 s
  };
  static constexpr std::uint64_t bytes_per_second_max = 1'000'000'000;

  // Starts full.
  TokenBucket(Rate rate, Instant start)
      : rate_(rate), refilled_(start), allowance_(bytes_in(rate.burst)) {
    CHECK(rate.bytes_per_second <= bytes_per_second_max);
    CHECK(rate.burst >= Duration::zero() && rate.burst <= second);
  }

  // Returns the number of bytes that may be sent at `now`. `now` must never decrease.
  std::uint64_t allowance(Instant now) {
    const Duration passed = now - refilled_;
    if (passed >= rate_.burst) {
      allowance_ = bytes_in(rate_.burst);
      refilled_ = now;
      return allowance_;
    }
    const std::uint64_t gained = bytes_in(passed);
    if (gained == 0) return allowance_;
    // Advances refilled_ only by the time that earned whole bytes, so that no fraction is lost.
    refilled_ +=
        Duration(static_cast<std::int64_t>(gained * ns_per_second / rate_.bytes_per_second));
    allowance_ = std::min(allowance_ + gained, bytes_in(rate_.burst));
    return allowance_;
  }
  // Overspending empties the bucket but incurs no debt.
  void spend(std::uint64_t bytes) { allowance_ -= std::min(allowance_, bytes); }

 private:
  static constexpr Duration second = std::chrono::seconds(1);
  static constexpr std::uint64_t ns_per_second = 1'000'000'000;
  // `duration` is at most one second, so the product fits in 64 bits.
  std::uint64_t bytes_in(Duration duration) const {
    return rate_.bytes_per_second * static_cast<std::uint64_t>(duration.count()) / ns_per_second;
  }

  Rate rate_;
  Instant refilled_;
  std::uint64_t allowance_;
};

}  // namespace starling
