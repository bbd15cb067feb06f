// ShardRecords: implements RecordSource with a shard's rows and outgoing packets.
//
// The digest covers all shards, but the rows are only this shard's. Work on other rows is delegated
// with shard messages (digest_shards.h). Created for a single call, on the shard's thread.
#pragma once

#include "core/digest/record_source.h"
#include "core/sync/state.h"

namespace starling {

class ShardRecords final : public RecordSource {
 public:
  ShardRecords(SyncState& sync, Instant now);
  ShardRecords(const ShardRecords&) = delete;
  ShardRecords& operator=(const ShardRecords&) = delete;

  const DigestSum& digest() const override { return digest_; }
  void for_each_in_buckets(Bucket first, std::uint32_t buckets,
                           const RecordVisitor& visit) const override;
  std::optional<MemberRecord> find(NameHash hash, std::string_view name) const override;
  std::optional<MemberRecord> find_left(NameHash hash, std::string_view name) const override;
  void apply(const MemberRecord& record, const Endpoint& from) override;
  // With several shards, an initiator's SyncFinished message is held until the other shards have
  // completed their work.
  void send(const Endpoint& to, Bytes message) override;

  bool owns(NameHash hash) const override { return shard_.owns(hash); }
  std::span<const Symbol> keep_owned(std::span<Symbol> symbols, const SyncHeader& header,
                                     const Endpoint& to) override;
  void send_unseen_of_others(Bucket first, std::uint32_t buckets,
                             std::span<const std::uint32_t> fingerprints, const SyncHeader& header,
                             const Endpoint& to) override;
  PageShare page_share_of(Bucket first, std::uint32_t buckets) const override;

 private:
  void apply_alive_record(const MemberRecord& record, const Endpoint& from);

  SyncState& sync_;
  ShardState& shard_;
  Instant now_;
  std::array<const DigestTable*, shards_max> tables_;
  DigestSum digest_;
};

}  // namespace starling
