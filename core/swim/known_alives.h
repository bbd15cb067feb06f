// KnownAlives: alive messages that say nothing new, told by their bytes.
//
// The problem: most gossip repeats what a node has heard, and to find that out from the member's
// row costs several cache misses, and mail where another shard owns the row. The idea: of each
// member a fingerprint of the alive message that its row agrees with, 8 bytes in a table of their
// own, read by every shard. The same bytes again change nothing, so nobody has to decode them. What
// is not found here is judged as ever, so a forgotten fingerprint costs time and nothing else.
//
// Eight fingerprints share a cache line that the member's name picks, by a secret; a line that is
// full gives up one of them. Two messages look the same with probability 2^-45 at most, and nobody
// who does not know the secret can bring that about. Shared by the shards of a node: each writes
// the fingerprints of its own members, any thread reads.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "wire/base/types.h"

namespace starling {

class KnownAlives {
 public:
  KnownAlives(Arena& arena, std::uint32_t members_max, HashKey key);
  static std::size_t footprint(std::uint32_t members_max);

  // What one member takes.
  static constexpr std::size_t member_bytes = cache_line_bytes / 5 + 1;

  // The bytes of a message, summed up: taken once, and then asked for and noted.
  enum class Sum : std::uint64_t { none = 0 };
  Sum sum_of(Bytes message) const { return Sum{key_.of(as_text(message)) | (owner_bits + 1)}; }

  void prefetch(NameHash subject) const { __builtin_prefetch(&line_of(key_.of(subject))); }
  // Before note: other shards may have read the line meanwhile, and it is waited for then.
  void prefetch_to_note(NameHash subject) const { prefetch_to_write(&line_of(key_.of(subject))); }
  // Whether this message about the member was noted last.
  bool contains(NameHash subject, Sum message) const;

  // The shard that owns the member. From now on these bytes say nothing new.
  void note(NameHash subject, Sum message);
  // The row has gone, or another judgement may be due: the next message is looked at.
  void forget(NameHash subject);

 private:
  static constexpr std::size_t prints_per_line = 8;
  static constexpr std::uint32_t members_per_line = 5;  // on average
  // The low 16 bits tell whose it is, the others are of the message. 0: free.
  using Print = std::uint64_t;
  struct alignas(cache_line_bytes) Line {
    std::array<Print, prints_per_line> prints;
  };
  static constexpr std::uint64_t owner_bits = 0xffff;

  static std::size_t lines_for(std::uint32_t members_max);
  // Relaxed, both: a fingerprint stands for itself, and one that is a moment old is as if the
  // message had come a moment earlier.
  static Print load(Print& print) { return std::atomic_ref(print).load(std::memory_order_relaxed); }
  static void store(Print& print, Print value) {
    std::atomic_ref(print).store(value, std::memory_order_relaxed);
  }
  Line& line_of(std::uint64_t place) const {
    return lines_[static_cast<std::size_t>(((place >> 32) * lines_.size()) >> 32)];
  }
  // Never 0: the lowest bit of the message's part is set.
  static Print print_of(std::uint64_t place, Sum message) {
    return (static_cast<std::uint64_t>(message) & ~owner_bits) | (place & owner_bits);
  }

  HashKey key_;
  std::span<Line> lines_;
};

}  // namespace starling
