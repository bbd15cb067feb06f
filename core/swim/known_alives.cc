#include "core/swim/known_alives.h"

#include <algorithm>

#include "core/swim/slot.h"

namespace starling {

std::size_t KnownAlives::lines_for(std::uint32_t members_max) {
  return members_max / members_per_line + 1;
}

std::size_t KnownAlives::footprint(std::uint32_t members_max) {
  Footprint sum;
  sum.make_zeroed<Line>(lines_for(members_max));
  return sum.total();
}

KnownAlives::KnownAlives(Arena& arena, std::uint32_t members_max, HashKey key)
    : key_(key),
      lines_(arena.make_zeroed<Line>(lines_for(members_max))),
      lines_used_(lines_for(std::min(members_max, compact_table_rows))) {}

bool KnownAlives::contains(NameHash subject, Sum message) const {
  const std::uint64_t keyed_hash = key_.of(subject);
  const Fingerprint expected = fingerprint_of(keyed_hash, message);
  bool found = false;
#pragma GCC unroll 8
  for (Fingerprint& fingerprint : line_of(keyed_hash).fingerprints) {
    found |= load(fingerprint) == expected;
  }
  return found;
}

void KnownAlives::record(NameHash subject, Sum message) {
  const std::uint64_t keyed_hash = key_.of(subject);
  const Fingerprint fresh = fingerprint_of(keyed_hash, message);
  Line& line = line_of(keyed_hash);
  // The position in the line is unpredictable, so search without branches.
  const auto last_of = [&](std::uint16_t owner, std::size_t otherwise) {
#pragma GCC unroll 8
    for (std::size_t i = 0; i < fingerprints_per_line; ++i) {
      const bool same = static_cast<std::uint16_t>(load(line.fingerprints[i])) == owner;
      otherwise = __builtin_expect_with_probability(same, true, 0.5) ? i : otherwise;
    }
    return otherwise;
  };
  // Overwrite the member's previous fingerprint, else a free entry, else a pseudo-random one.
  std::size_t chosen = last_of(static_cast<std::uint16_t>(fresh), fingerprints_per_line);
  if (chosen == fingerprints_per_line) chosen = last_of(0, fresh >> 61);
  store(line.fingerprints[chosen], fresh);
}

void KnownAlives::forget(NameHash subject) {
  const std::uint64_t keyed_hash = key_.of(subject);
  for (Fingerprint& fingerprint : line_of(keyed_hash).fingerprints) {
    const Fingerprint known = load(fingerprint);
    if (known != 0 && ((known ^ keyed_hash) & member_bits) == 0) store(fingerprint, 0);
  }
}

}  // namespace starling
