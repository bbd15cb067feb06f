// InstantColumn stores one instant per row in four bytes, for tables with a million rows.
//
// Instants are stored as ticks of 1/64 s modulo 2^32, and are read relative to the newest instant
// written. A row is therefore correct if it was written within 2.1 years of the newest, however
// long the process runs. Values are rounded up by less than 1/64 s, so a test for "older than x"
// never passes early. Whole seconds are exact. Owned by its table and used on that table's thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/time.h"

namespace starling {

class InstantColumn {
 public:
  static constexpr Duration tick = std::chrono::microseconds(15'625);

  InstantColumn(Arena& arena, std::uint32_t rows) : ticks_(arena.make<std::uint32_t>(rows)) {}
  static std::size_t footprint(std::uint32_t rows) {
    Footprint sum;
    sum.make<std::uint32_t>(rows);
    return sum.total();
  }

  // Instants at or before Instant{} are stored as Instant{}.
  void set(std::size_t row, Instant at) {
    if (at <= Instant{}) return clear(row);
    auto count = static_cast<std::uint64_t>((at - Instant{} + tick - Duration(1)) / tick);
    // A tick whose low 32 bits equal `never` would read as cleared, so store the next tick.
    if (static_cast<std::uint32_t>(count) == never) ++count;
    newest_ = std::max(newest_, count);
    ticks_[row] = static_cast<std::uint32_t>(count);
  }
  // Resets a row to Instant{}. Skips the write if the row is already clear, to keep its page
  // untouched.
  void clear(std::size_t row) {
    if (ticks_[row] != never) ticks_[row] = never;
  }
  Instant at(std::size_t row) const {
    const std::uint32_t stored = ticks_[row];
    if (stored == never) return Instant{};
    const std::uint32_t age = static_cast<std::uint32_t>(newest_) - stored;
    return Instant{} + static_cast<std::int64_t>(newest_ - age) * tick;
  }

 private:
  static constexpr std::uint32_t never = 0;

  std::span<std::uint32_t> ticks_;
  std::uint64_t newest_ = 0;  // the latest instant ever written, in ticks
};

}  // namespace starling
