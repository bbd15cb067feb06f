#include "core/node/row_digest.h"

#include "core/node/sync_cells.h"

namespace starling {

namespace {

bool counts(const Node& node, Slot slot) {
  const MemberTable& members = node.members;
  if (static_cast<std::uint32_t>(slot) >= node.sync->digested_end) return false;
  return members.occupied(slot) && members.listed(slot) && is_digested(members.state(slot));
}

DigestMark mark_with(const Node& node, Slot slot, const TextMarks& texts) {
  return mark_of(node.sync->digest.key(), texts,
                 {.incarnation = node.members.incarnation(slot),
                  .status_time = node.serf.status_time(slot),
                  .endpoint = node.members.endpoint(slot),
                  .versions = node.members.versions(slot)});
}

}  // namespace

[[gnu::flatten]] RowDigest::RowDigest(Node& node, Slot slot, NameHash hash)
    : node_(node),
      slot_(slot),
      hash_(hash),
      watches_(node.sync && node.sync->watched != slot),
      outer_(watches_ ? std::exchange(node.sync->watched, slot) : no_slot),
      before_(watches_ ? mark() : DigestMark{}) {}

DigestMark RowDigest::mark() {
  if (!counts(node_, slot_)) return {};
  const std::uint32_t as_of = node_.members.text_changes();
  if (!texts_ || texts_as_of_ != as_of) {
    texts_.emplace(node_.sync->digest.key(), hash_, node_.members.name(slot_),
                   node_.members.meta(slot_));
  }
  texts_as_of_ = as_of;
  return mark_with(node_, slot_, *texts_);
}

[[gnu::flatten]] RowDigest::~RowDigest() {
  if (!watches_) return;
  node_.sync->watched = outer_;
  const DigestMark after = mark();
  if (before_ == after) return;
  DigestTable& digest = node_.sync->digest;
  const auto cells = DigestTable::InCells{to_number(slot_) < node_.sync->celled_end};
  if (before_ == DigestMark{}) {
    digest.add(after, cells);
  } else if (after == DigestMark{}) {
    digest.remove(before_, cells);
  } else {
    digest.replace(before_, after, cells);
  }
  note_cell_change(node_);
}

DigestMark mark_of_row(const Node& node, Slot slot) {
  if (!counts(node, slot)) return {};
  return mark_of(node.sync->digest.key(), record_of(node, slot));
}

MemberRecord record_of(const Node& node, Slot slot) {
  const MemberTable& members = node.members;
  return {.name = members.name(slot),
          .hash = members.hash(slot),
          .incarnation = members.incarnation(slot),
          .endpoint = members.endpoint(slot),
          .versions = members.versions(slot),
          .meta = members.meta(slot),
          .status_time = node.serf.status_time(slot),
          .state = members.state(slot)};
}

}  // namespace starling
