// RowDigest: keeps the digest right while one row changes.
//
// Made before a row changes and gone after it: takes what the row added to the digest out and puts
// in what it adds now. Scopes for the same row may nest; the outermost does the work. A node
// without digests pays nothing.
#pragma once

#include <optional>

#include "core/node/shard_state.h"

namespace starling {

class RowDigest {
 public:
  RowDigest(ShardState& shard, Slot slot) : RowDigest(shard, slot, shard.members.hash(slot)) {}
  // For who has the hash of the row's name at hand.
  RowDigest(ShardState& shard, Slot slot, NameHash hash);
  ~RowDigest();
  RowDigest(const RowDigest&) = delete;
  RowDigest& operator=(const RowDigest&) = delete;

 private:
  DigestTerm mark();

  ShardState& shard_;
  const Slot slot_;
  const NameHash hash_;
  const bool watches_;
  const Slot outer_;
  std::optional<TextHashes> texts_;  // of the row as it was marked last
  std::uint32_t texts_as_of_ = 0;    // MemberTable::text_changes at that time
  const DigestTerm before_;
};

// What the row adds to the digest; DigestTerm{} where it does not count.
DigestTerm term_of_row(const ShardState& shard, Slot slot);
// The row as reconciliation sees it.
MemberRecord record_of(const ShardState& shard, Slot slot);

}  // namespace starling
