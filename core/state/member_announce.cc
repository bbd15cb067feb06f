#include "core/state/member_announce.h"

#include <algorithm>

#include "core/state/broadcast.h"

namespace starling {

namespace {

// Replaces the type byte of a queued alive message that is announced by id.
constexpr std::byte by_id_tag{extension_message_type};

std::uint32_t starling_peers_estimate(const ShardState& shard) {
  return shard.alone() ? shard.live_starling_peers : shard.view->live_starling_peers();
}
bool cluster_has_serf_peers(const ShardState& shard) {
  return (shard.alone() ? shard.live_others : shard.view->live_others()) >
         starling_peers_estimate(shard);
}

}  // namespace

void announce_by_id(ShardState& shard, Subject subject) {
  const MutableBytes queued = shard.broadcasts.about(subject);
  // Without digests, this node does not use extension messages and could not serve an IWANT.
  if (!shard.digests || queued.empty()) return;
  queued.front() = by_id_tag;
  shard.announcements_queued = starling_peers_estimate(shard) > 0;
}

bool is_announced_by_id(Bytes queued) {
  return queued.front() == by_id_tag;
}

Bytes full_message(ShardState& shard, Bytes queued) {
  if (!is_announced_by_id(queued)) return queued;
  std::ranges::copy(queued, shard.user_scratch.begin());
  shard.user_scratch.front() = std::byte{static_cast<std::uint8_t>(MessageType::alive)};
  return shard.user_scratch.first(queued.size());
}

MemberIdBatch::MemberIdBatch(ShardState& shard, CompoundBuilder& builder)
    : builder_(builder), has_serf_peers_(cluster_has_serf_peers(shard)), out_(buffer_) {
  begin();
}

void MemberIdBatch::begin() {
  out_ = Writer(buffer_);
  encode(SyncCookie{}, MemberIHave{}, out_);
}

std::size_t MemberIdBatch::add(Bytes queued) {
  if (out_.space() < member_id_bytes_max) {
    finish();
    begin();
  }
  const bool first = out_.size() == extension_header_bytes;
  const std::size_t before = first ? 0 : out_.size();
  Scratch scratch;  // stays unused for messages that this node has encoded
  const Decoded<Alive> alive = decode_alive(queued.subspan(1), scratch);
  CHECK(alive);
  write_fields(
      MemberId{.name = to_number(hash_name(alive->node)), .incarnation = alive->incarnation}, out_);
  if (has_serf_peers_) return queued.size() + compound_part_overhead_bytes;
  return out_.size() - before + (first ? compound_part_overhead_bytes : 0);
}

void MemberIdBatch::finish() {
  if (out_.size() > extension_header_bytes) builder_.add(out_.written());
}

}  // namespace starling
