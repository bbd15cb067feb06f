// RowDigest is a scope guard that keeps the digest correct while one row changes.
//
// Construct it before changing the row. Each row contributes one term (a hash of its content) to
// the digest, and the destructor replaces the old term with the new one. Scopes for the same row
// may nest; only the outermost updates the digest. Does nothing if digests are disabled.
#pragma once

#include "core/state/shard_state.h"

namespace starling {

// Returns true if the row is part of the digest: its member is listed as alive or suspect.
bool is_digested(const ShardState& shard, Slot slot);
// Returns the row's term (wire/sync.h), or 0 if it is not digested. `hash` is that of its name. The
// state is not hashed, because suspicion is transient.
std::uint64_t term_of_row(const ShardState& shard, Slot slot, NameHash hash);

class RowDigest {
 public:
  RowDigest(ShardState& shard, Slot slot) : RowDigest(shard, slot, shard.members.hash(slot)) {}
  // For callers that already have the hash of the row's name.
  RowDigest(ShardState& shard, Slot slot, NameHash hash)
      : shard_(shard),
        slot_(slot),
        hash_(hash),
        outermost_(shard.digests && shard.digests->guarded_row != slot),
        outer_(outermost_ ? std::exchange(shard.digests->guarded_row, slot) : no_slot),
        before_(outermost_ ? term_of_row(shard, slot, hash) : 0) {}
  ~RowDigest() {
    if (!outermost_) return;
    shard_.digests->guarded_row = outer_;
    shard_.digests->digest.add(hash_, term_of_row(shard_, slot_, hash_) - before_);
  }
  RowDigest(const RowDigest&) = delete;
  RowDigest& operator=(const RowDigest&) = delete;

 private:
  ShardState& shard_;
  const Slot slot_;
  const NameHash hash_;
  const bool outermost_;
  const Slot outer_;
  const std::uint64_t before_;
};

}  // namespace starling
