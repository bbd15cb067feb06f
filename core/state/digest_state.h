// The digest of a shard's rows.
//
// Every row change updates it (row_digest.h), core/sync compares it with those of peers, and
// core/keys rebuilds it for a new primary key. Part of ShardState.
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
  // Returns the number of coded symbols per shard.
  static std::uint32_t coded_symbols_for(const EngineOptions& options);
  // Whether the options allow digests: they must be enabled, datagrams large enough and names short
  // enough.
  static bool possible(const EngineOptions& options);

  DigestTable digest;
  Slot guarded_row = no_slot;  // the row that a RowDigest currently guards
  // Rows before this slot are included in the coded symbols; see sync/coded_symbols.h.
  std::uint32_t encoded_end = UINT32_MAX;
  std::uint32_t changes_since_read = 0;  // row changes since the last check for reads
  std::uint32_t coded_symbol_reads = 0;  // NodeView::coded_symbol_reads at that time
  // A new primary key changes all digest terms. During the rebuild, rows from this slot on are not
  // yet included, and the digest must not be used.
  std::uint32_t digested_end = UINT32_MAX;
  bool complete() const { return digested_end == UINT32_MAX; }
};

}  // namespace starling
