// MemberSet: a shard's rows as a reconciled set (core/digest/pull.h), for both sides of a pull.
//
// The key of a row is the hash of its name, and pages are encoded as in wire/sync_records.h. The
// set consists of the live members. A page also reports the departures of members that the
// requester lists. Created for a single call, on the shard's thread.
#pragma once

#include "core/sync/state.h"
#include "wire/sync_records.h"

namespace starling {

class MemberSet final : public PulledSet {
 public:
  // `sender` is the source of the pages that merge() receives.
  MemberSet(SyncState& sync, Instant now, const Endpoint& sender = {})
      : sync_(sync), now_(now), sender_(sender) {}

  std::uint32_t size() const override { return shard_.digests->digest.root().count; }
  // Covers all shards. This shard must own a range that lies within one bucket.
  RangeSums sums(const SumsRequest& request) const override;
  std::size_t list(KeyRange range, std::span<Known> out) const override;
  // Merges each row like a push/pull entry (protocol/memberlist section 10.6).
  bool merge(Bytes entries) override;

  // Each writes its rows to `buffer`, which must hold any one row. This shard must own the first
  // key of a PageRequest, and the page ends with the shard's keys.
  PageResponse page(const PageRequest& request, MutableBytes buffer) const;
  PageResponse page(const LeftRequest& request, MutableBytes buffer) const;

 private:
  struct Row {
    std::uint64_t key;
    Slot slot;
  };
  std::span<Row> lowest_rows(KeyRange range, bool only_live, std::span<Row> out) const;
  void apply(const SyncRecord& record, NameHash hash);
  void apply_live(const SyncRecord& record, NameHash hash);

  SyncState& sync_;
  ShardState& shard_ = sync_.shard;
  const Instant now_;
  const Endpoint sender_;
};

}  // namespace starling
