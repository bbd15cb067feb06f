#include "core/sync/shard_records.h"

#include <bit>

#include "core/membership/membership.h"
#include "core/state/row_digest.h"
#include "core/state/send.h"
#include "core/swim/versions.h"
#include "core/sync/digest_shards.h"

namespace starling {

ShardRecords::ShardRecords(SyncState& sync, Instant now)
    : sync_(sync),
      shard_(sync.shard),
      now_(now),
      digest_(shard_.view->digests(shard_.id, tables_), &shard_.digests->digest) {}

void ShardRecords::for_each_in_buckets(Bucket first, std::uint32_t buckets,
                                       const RecordVisitor& visit) const {
  bool more = true;
  for (std::uint32_t i = 0; more && i < buckets; ++i) {
    const Bucket bucket{static_cast<std::uint16_t>(to_number(first) + i)};
    shard_.members.for_each_in_buckets(bucket, 1, [&](Slot slot) {
      if (!more || !shard_.members.listed(slot) || !is_digested(shard_.members.state(slot))) return;
      more = visit(record_of(shard_, slot));
    });
  }
}

std::optional<MemberRecord> ShardRecords::find(NameHash hash, std::string_view name) const {
  const std::optional<Slot> slot = shard_.members.find(hash, name);
  if (!slot || !shard_.members.listed(*slot)) return std::nullopt;
  return record_of(shard_, *slot);
}

// The record has incarnation 0, so that only the receiver's Serf layer applies it. Its memberlist
// layer must ignore it, because the member may have rejoined there.
std::optional<MemberRecord> ShardRecords::find_left(NameHash hash, std::string_view name) const {
  const std::optional<Slot> slot = shard_.members.find(hash, name);
  if (!slot || shard_.serf.status(*slot) != MemberStatus::left) return std::nullopt;
  return MemberRecord{.name = name,
                      .hash = hash,
                      .status_time = shard_.serf.status_time(*slot),
                      .state = MemberState::left};
}

void ShardRecords::apply(const MemberRecord& record, const Endpoint& from) {
  ++shard_.counters.sync_rows_in;
  switch (record.state) {
    case MemberState::alive:
      apply_alive_record(record, from);
      break;
    case MemberState::suspect:
    case MemberState::dead:
      apply_suspect(shard_, now_,
                    {.incarnation = record.incarnation,
                     .node = record.name,
                     .from = shard_.representative_name()});
      break;
    case MemberState::left:
      apply_dead(sync_.membership, now_,
                 {.incarnation = record.incarnation, .node = record.name, .from = record.name}, 0);
      break;
  }
  if (record.status_time == LamportTime{}) return;
  if (record.state != MemberState::left) {
    apply_join_intent(sync_.membership, now_, {.time = record.status_time, .node = record.name});
    return;
  }
  // As for a push/pull state, the leave intent's time is the status time plus one.
  if (to_number(record.status_time) == UINT64_MAX) return;
  const LamportTime after{to_number(record.status_time) + 1};
  apply_leave_intent(sync_.membership, now_, {.time = after, .node = record.name, .prune = false});
}

void ShardRecords::apply_alive_record(const MemberRecord& record, const Endpoint& from) {
  const VersionNumbers versions = write_versions(record.versions);
  TokenBucket& allowance = sync_.digest_sync->gossip_allowance;
  const std::size_t cost = record.name.size() + record.meta.size() + 64;
  const bool gossip = allowance.allowance(now_) >= cost;
  if (gossip) allowance.spend(cost);
  apply_alive(sync_.membership, now_,
              {.incarnation = record.incarnation,
               .node = record.name,
               .address = record.endpoint.address.bytes(),
               .port = record.endpoint.port,
               .meta = record.meta,
               .versions = versions},
              {.sender = &from, .quiet = !gossip});
}

void ShardRecords::send(const Endpoint& to, Bytes message) {
  if (!shard_.alone() && is_sync(message, SyncKind::finished, false)) {
    return hold(sync_, now_, to, message, true);
  }
  shard_.counters.sync_bytes_out += message.size();
  send_uncompressed(shard_, to, message);
}

std::span<const Symbol> ShardRecords::keep_owned(std::span<Symbol> symbols,
                                                 const SyncHeader& header, const Endpoint& to) {
  if (shard_.alone()) return symbols;
  return request_rows_from_owners(shard_, symbols, header, to);
}

void ShardRecords::send_unseen_of_others(Bucket first, std::uint32_t buckets,
                                         std::span<const std::uint32_t> fingerprints,
                                         const SyncHeader& header, const Endpoint& to) {
  request_unseen_rows(shard_, {first, buckets}, fingerprints, header, to);
}

RecordSource::PageShare ShardRecords::page_share_of(Bucket first, std::uint32_t buckets) const {
  const std::uint32_t shards = owners_of(shard_, {first, buckets});
  const std::uint32_t mine = 1u << static_cast<unsigned>(shard_.id);
  const auto of = static_cast<std::uint32_t>(std::popcount(shards));
  if ((shards & mine) == 0) return {.position = of, .of = of};
  return {.position = static_cast<std::uint32_t>(std::popcount(shards & (mine - 1))), .of = of};
}

}  // namespace starling
