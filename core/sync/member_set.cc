#include "core/sync/member_set.h"

#include <algorithm>

#include "core/state/row_digest.h"
#include "core/swim/versions.h"
#include "core/sync/local_state.h"
#include "core/sync/merge.h"

namespace starling {
namespace {

// About as many as a page holds with short names and equal tags.
constexpr std::size_t page_rows_max = 96;

SyncRecord sync_record_of(const ShardState& shard, Slot slot) {
  const MemberTable& members = shard.members;
  return {.name = members.name(slot),
          .incarnation = members.incarnation(slot),
          .state = members.state(slot),
          .endpoint = members.endpoint(slot),
          .versions = members.versions(slot),
          .meta = members.meta(slot),
          .status_time = listed_status_time(shard, slot)};
}

}  // namespace

RangeSums MemberSet::sums(const SumsRequest& request) const {
  if (request.depth <= DigestTable::depth_max) return shard_.view->sums(request, shard_.id);
  RangeSums sums{};
  shard_.members.for_each_in_buckets(bucket_of(NameHash{request.prefix}), 1, [&](Slot slot) {
    const NameHash hash = shard_.members.hash(slot);
    if (request.range().contains(to_number(hash)))
      sums[request.part_of(to_number(hash))] += term_of_row(shard_, slot, hash);
  });
  return sums;
}

// The rows of a bucket are unordered, so `out` is a max-heap of the lowest rows so far.
std::span<MemberSet::Row> MemberSet::lowest_rows(KeyRange range, bool only_live,
                                                 std::span<Row> out) const {
  std::size_t count = 0;
  const auto add = [&](Slot slot) {
    const std::uint64_t key = to_number(shard_.members.hash(slot));
    if (!range.contains(key) || (count == out.size() && key >= out[0].key)) return;
    if (only_live ? !is_digested(shard_, slot) : !shard_.members.listed(slot)) return;
    if (count == out.size()) std::ranges::pop_heap(out.first(count--), {}, &Row::key);
    out[count++] = {key, slot};
    std::ranges::push_heap(out.first(count), {}, &Row::key);
  };
  const std::uint32_t last = to_number(bucket_of(NameHash{range.last}));
  for (auto at = to_number(bucket_of(NameHash{range.first})); at <= last && count < out.size();
       ++at)
    shard_.members.for_each_in_buckets(Bucket{static_cast<std::uint16_t>(at)}, 1, add);
  std::ranges::sort_heap(out.first(count), {}, &Row::key);
  return out.first(count);
}

std::size_t MemberSet::list(KeyRange range, std::span<Known> out) const {
  std::array<Row, PageRequest::known_max + 1> buffer;
  const std::span<Row> rows = lowest_rows(range, true, std::span(buffer).first(out.size()));
  std::ranges::transform(rows, out.begin(), [this](const Row& row) {
    return Known{row.key, term_of_row(shard_, row.slot, NameHash{row.key})};
  });
  return rows.size();
}

PageResponse MemberSet::page(const PageRequest& request, MutableBytes buffer) const {
  const KeyRange range{request.range.first,
                       std::min(request.range.last, shard_.buckets.keys_of(shard_.id).last)};
  Writer out(buffer);
  SyncRecordWriter records(out);
  std::array<Row, page_rows_max + 1> rows;
  for (const Row& row : lowest_rows(range, false, rows)) {
    if (&row == &rows.back()) return {row.key, out.written()};
    const auto differs = [&] {
      return !request.knows(row.key,
                            fingerprint_of(term_of_row(shard_, row.slot, NameHash{row.key})));
    };
    const bool wanted = request.knows(row.key) ? differs() : is_digested(shard_, row.slot);
    if (wanted && !records.add(sync_record_of(shard_, row.slot))) return {row.key, out.written()};
  }
  return {range.last + 1, out.written()};
}

// A record has incarnation 0, so that only the receiver's Serf layer applies it. Its memberlist
// layer must ignore it, because the member may have rejoined there.
PageResponse MemberSet::page(const LeftRequest& request, MutableBytes buffer) const {
  Writer out(buffer);
  SyncRecordWriter records(out);
  for (Reader keys(request.keys); keys.left() > 0;) {
    const std::optional<Slot> slot = shard_.members.find(NameHash{keys.u64()});
    if (!slot || shard_.serf.status(*slot) != MemberStatus::left) continue;
    records.add({.name = shard_.members.name(*slot),
                 .state = MemberState::left,
                 .status_time = shard_.serf.status_time(*slot)});
  }
  return {.entries = out.written()};
}

bool MemberSet::merge(Bytes entries) {
  SyncRecordReader records(entries);
  for (SyncRecord record; records.next(record);) {
    const NameHash hash = hash_name(record.name);
    if (!shard_.owns(hash)) return false;
    apply(record, hash);
  }
  return records.ok();
}

void MemberSet::apply(const SyncRecord& record, NameHash hash) {
  ++shard_.counters.sync_rows_in;
  switch (record.state) {
    case MemberState::alive:
      apply_live(record, hash);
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
  const ListedStatus status{record.name, hash, record.status_time};
  if (record.state == MemberState::left) return apply_listed_leave(sync_, now_, status);
  apply_listed_join(sync_, now_, status);
}

void MemberSet::apply_live(const SyncRecord& record, NameHash hash) {
  const VersionNumbers versions = encode_versions(record.versions);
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
               .versions = versions,
               .abilities = record.versions.abilities},
              {.sender = &sender_, .quiet = !gossip, .subject = hash});
}

}  // namespace starling
