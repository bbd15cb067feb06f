// RowDigest is a scope guard that keeps the digest correct while one row changes.
//
// Construct it before changing the row. Each row contributes one term (a hash of its content) to
// the digest, and the destructor replaces the old term with the new one. Scopes for the same row
// may nest; only the outermost updates the digest. Does nothing if digests are disabled.
#pragma once

#include <optional>

#include "core/state/shard_state.h"

namespace starling {

class RowDigest {
 public:
  RowDigest(ShardState& shard, Slot slot) : RowDigest(shard, slot, shard.members.hash(slot)) {}
  // For callers that already have the hash of the row's name.
  RowDigest(ShardState& shard, Slot slot, NameHash hash);
  ~RowDigest();
  RowDigest(const RowDigest&) = delete;
  RowDigest& operator=(const RowDigest&) = delete;

 private:
  DigestTerm current_term();

  ShardState& shard_;
  const Slot slot_;
  const NameHash hash_;
  const bool outermost_;
  const Slot outer_;
  std::optional<TextHashes> texts_;  // cached hashes of the row's name and metadata
  std::uint32_t texts_as_of_ = 0;    // MemberTable::text_changes when texts_ was computed
  const DigestTerm before_;
};

// Returns the row's term in the digest, or DigestTerm{} if the row is not included.
DigestTerm term_of_row(const ShardState& shard, Slot slot);
// Returns the row as a record for anti-entropy.
MemberRecord record_of(const ShardState& shard, Slot slot);

// Counts a row change, and drops the coded symbols if they are no longer worth maintaining.
void count_digest_change(ShardState& shard);

}  // namespace starling
