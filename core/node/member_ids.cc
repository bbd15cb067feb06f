#include "core/node/member_ids.h"

#include <algorithm>

#include "core/node/broadcast.h"

namespace starling {

namespace {

// In the queue it stands where the message has its type.
constexpr std::byte by_id_mark{rumour_message_type};

std::uint32_t kin_about(const Node& node) {
  return node.alone() ? node.live_kin : node.view->live_kin();
}
bool strangers_about(const Node& node) {
  return (node.alone() ? node.live_others : node.view->live_others()) > kin_about(node);
}

}  // namespace

void let_go_by_id(Node& node, Subject subject) {
  const MutableBytes queued = node.broadcasts.about(subject);
  // Who has no digests is not told ids, and could not answer.
  if (!node.sync || queued.empty()) return;
  queued.front() = by_id_mark;
  node.news_by_id = kin_about(node) > 0;
}

bool goes_by_id(Bytes queued) {
  return queued.front() == by_id_mark;
}

Bytes in_full(Node& node, Bytes queued) {
  if (!goes_by_id(queued)) return queued;
  std::ranges::copy(queued, node.user_scratch.begin());
  node.user_scratch.front() = std::byte{static_cast<std::uint8_t>(MessageType::alive)};
  return node.user_scratch.first(queued.size());
}

IdsAlong::IdsAlong(Node& node, CompoundBuilder& builder)
    : node_(node), builder_(builder), strangers_(strangers_about(node)), out_(room_) {
  begin();
}

void IdsAlong::begin() {
  out_ = Writer(room_);
  encode(SyncCookie{}, RumourMembers{}, out_);
}

std::size_t IdsAlong::add(Bytes queued) {
  if (out_.room() < member_id_bytes_max) {
    finish();
    begin();
  }
  const bool first = out_.size() == rumour_header_bytes;
  const std::size_t before = first ? 0 : out_.size();
  Scratch scratch;  // not needed for what we have written ourselves
  const Decoded<Alive> alive = decode_alive(queued.subspan(1), scratch);
  CHECK(alive);
  put_member_id({.name = to_number(hash_name(alive->node)), .incarnation = alive->incarnation},
                out_);
  ++node_.counters.member_ids_out;
  if (strangers_) return queued.size() + compound_part_overhead_bytes;
  return out_.size() - before + (first ? compound_part_overhead_bytes : 0);
}

void IdsAlong::finish() {
  if (out_.size() > rumour_header_bytes) builder_.add(out_.written());
}

}  // namespace starling
