// RangeWindow: the bucket ranges in flight and the progress of each.
//
// A range is fetched in pages of one datagram. Each slot records the received pages and a 32-bit
// fingerprint of each name in them, to determine afterwards which rows the peer lacks. Owned by an
// Exchange. All memory comes from the arena.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/bucket.h"
#include "core/base/time.h"

namespace starling {

// Maximum ranges in flight. At about five pages each, one round trip fits in a socket buffer.
inline constexpr std::size_t ranges_max = 16;
// Maximum pages per range: 90 KB, or 3000 rows of 30 bytes. With one bucket per range, that
// supports twelve million such members. RangeStream splits a range that needs more pages.
inline constexpr std::uint32_t range_pages_max = 64;
// Target number of rows per range: about five pages.
inline constexpr std::uint32_t range_rows = 240;

struct RangeSlot {
  static constexpr std::uint32_t fingerprints_max = 1024;  // four times range_rows

  bool used = false;
  Bucket first{};
  std::uint32_t buckets = 0;
  std::uint32_t pages = 0;            // page count; 0 until the first page arrives
  std::uint64_t pages_received = 0;   // bit mask of received pages
  std::uint64_t pages_requested = 0;  // bit mask of requested pages
  std::uint32_t attempts = 0;
  std::uint32_t wave = 0;  // number of sequential round trips needed so far for this range
  Instant due{};
  std::uint64_t sum_at_request = 0;  // sum of the local rows at the time of the request
  std::uint64_t sum_peer = 0;        // sum of the peer's rows, as last reported
  std::uint32_t fingerprints = 0;
  std::span<std::uint32_t> names;

  bool complete() const {
    return pages > 0 &&
           pages_received == (pages == 64 ? ~std::uint64_t{0} : (std::uint64_t{1} << pages) - 1);
  }
};

class RangeWindow {
 public:
  explicit RangeWindow(Arena& arena);
  static std::size_t footprint();

  void clear();
  // Returns nullptr if all slots are in use.
  RangeSlot* open(Bucket first, std::uint32_t buckets);
  RangeSlot* find(Bucket first, std::uint32_t buckets);
  void close(RangeSlot& slot) { slot.used = false; }
  bool empty() const;
  std::span<RangeSlot> slots() { return slots_; }
  std::span<const RangeSlot> slots() const { return slots_; }

  // Records that the peer has this name. Names beyond the slot's capacity are not recorded. That
  // only costs bandwidth: the local rows with those names are sent unnecessarily.
  static void add_seen(RangeSlot& slot, NameHash name);
  static bool has_seen(const RangeSlot& slot, NameHash name);
  // Returns whether the sorted list `fingerprints` contains the name's fingerprint.
  static bool has_seen(std::span<const std::uint32_t> fingerprints, NameHash name);
  // Returns the slot's fingerprints in ascending order, stored in `buffer`.
  static std::span<const std::uint32_t> list(
      const RangeSlot& slot, std::array<std::uint32_t, RangeSlot::fingerprints_max>& buffer);

 private:
  std::span<RangeSlot> slots_;
  std::span<std::uint32_t> names_;  // one hash table per slot
};

}  // namespace starling
