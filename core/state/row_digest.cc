#include "core/state/row_digest.h"

namespace starling {

namespace {

// Minimum number of changes before unread symbols are dropped. One poll can rebuild this many rows.
constexpr std::uint32_t unread_changes_min = 4'096;

bool counts(const ShardState& shard, Slot slot) {
  const MemberTable& members = shard.members;
  if (static_cast<std::uint32_t>(slot) >= shard.digests->digested_end) return false;
  return members.occupied(slot) && members.listed(slot) && is_digested(members.state(slot));
}

DigestTerm term_with(const ShardState& shard, Slot slot, const TextHashes& texts) {
  return digest_term_of(shard.digests->digest.key(), texts,
                        {.incarnation = shard.members.incarnation(slot),
                         .status_time = shard.serf.status_time(slot),
                         .endpoint = shard.members.endpoint(slot),
                         .versions = shard.members.versions(slot)});
}

}  // namespace

[[gnu::flatten]] RowDigest::RowDigest(ShardState& shard, Slot slot, NameHash hash)
    : shard_(shard),
      slot_(slot),
      hash_(hash),
      outermost_(shard.digests && shard.digests->guarded_row != slot),
      outer_(outermost_ ? std::exchange(shard.digests->guarded_row, slot) : no_slot),
      before_(outermost_ ? current_term() : DigestTerm{}) {}

DigestTerm RowDigest::current_term() {
  if (!counts(shard_, slot_)) return {};
  const std::uint32_t as_of = shard_.members.text_changes();
  if (!texts_ || texts_as_of_ != as_of) {
    texts_.emplace(shard_.digests->digest.key(), hash_, shard_.members.name(slot_),
                   shard_.members.meta(slot_));
  }
  texts_as_of_ = as_of;
  return term_with(shard_, slot_, *texts_);
}

[[gnu::flatten]] RowDigest::~RowDigest() {
  if (!outermost_) return;
  shard_.digests->guarded_row = outer_;
  const DigestTerm after = current_term();
  if (before_ == after) return;
  DigestTable& digest = shard_.digests->digest;
  const auto coded_symbols =
      DigestTable::InCodedSymbols{to_number(slot_) < shard_.digests->encoded_end};
  if (before_ == DigestTerm{}) {
    digest.add(after, coded_symbols);
  } else if (after == DigestTerm{}) {
    digest.remove(before_, coded_symbols);
  } else {
    digest.replace(before_, after, coded_symbols);
  }
  count_digest_change(shard_);
}

DigestTerm term_of_row(const ShardState& shard, Slot slot) {
  if (!counts(shard, slot)) return {};
  return digest_term_of(shard.digests->digest.key(), record_of(shard, slot));
}

MemberRecord record_of(const ShardState& shard, Slot slot) {
  const MemberTable& members = shard.members;
  return {.name = members.name(slot),
          .hash = members.hash(slot),
          .incarnation = members.incarnation(slot),
          .endpoint = members.endpoint(slot),
          .versions = members.versions(slot),
          .meta = members.meta(slot),
          .status_time = shard.serf.status_time(slot),
          .state = members.state(slot)};
}

void count_digest_change(ShardState& shard) {
  DigestState& digests = *shard.digests;
  if (digests.encoded_end == 0) return;
  if (++digests.changes_since_read <= std::max(unread_changes_min, digests.digest.count() / 4))
    return;
  digests.changes_since_read = 0;
  const std::uint32_t reads = shard.view->coded_symbol_reads();
  if (std::exchange(digests.coded_symbol_reads, reads) != reads) return;
  digests.encoded_end = 0;
  digests.digest.drop_coded_symbols();
}

}  // namespace starling
