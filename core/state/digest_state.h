// The digest of a shard's rows.
//
// Every row change updates it (row_digest.h), and core/sync compares it with those of peers.
// Part of ShardState.
#pragma once

#include "core/api/options.h"
#include "core/digest/digest_table.h"
#include "core/swim/slot.h"

namespace starling {

// Upper bound on the envelope overhead of a message, excluding the label text.
inline constexpr std::size_t envelope_overhead_bytes = 64;

struct DigestState {
  DigestState(Arena& arena, const EngineOptions& options);
  static std::size_t footprint(const EngineOptions& options);
  // Whether the options allow digests: they must be enabled, datagrams large enough and names short
  // enough.
  static bool possible(const EngineOptions& options);

  DigestTable digest;
  Slot guarded_row = no_slot;  // the row that a RowDigest currently guards
};

}  // namespace starling
