#include "lib/c/member_list.h"

#include "core/engine/engine.h"

namespace starling::capi {
namespace {

starling_event_kind kind_of(MemberEventKind change) {
  switch (change) {
    case MemberEventKind::join:
      return STARLING_MEMBER_JOIN;
    case MemberEventKind::leave:
      return STARLING_MEMBER_LEAVE;
    case MemberEventKind::failed:
      return STARLING_MEMBER_FAILED;
    case MemberEventKind::update:
      return STARLING_MEMBER_UPDATE;
    case MemberEventKind::reap:
      break;
  }
  return STARLING_MEMBER_REAP;
}

starling_state state_of(MemberStatus status) {
  if (member::is_live_status(status)) return STARLING_STATE_ALIVE;
  return status == MemberStatus::left ? STARLING_STATE_LEFT : STARLING_STATE_FAILED;
}

Pairs pairs_of(const member::Tags& tags) {
  return {tags.begin(), tags.end()};
}

}  // namespace

MemberList::MemberList(Arena& arena, const EngineOptions& options, std::uint64_t secret,
                       std::uint32_t remote_max)
    : raw_meta_(options.plain_memberlist()),
      mirror_(options.capacity.members_max, secret),
      table_(arena, Engine::member_index_limit(options) + remote_max) {
  indexes_.reserve(mirror_.capacity());
  if (raw_meta_) metas_.reserve(mirror_.capacity());
}

std::size_t MemberList::footprint(const EngineOptions& options, std::uint32_t remote_max) {
  return SharedTable::footprint(Engine::member_index_limit(options) + remote_max);
}

std::optional<OwnedEvent> MemberList::apply(const events::Member& event) {
  const std::string meta(as_text(event.meta));
  const std::optional<std::uint32_t> row = listed_->row_of(event.name);
  const std::uint64_t hash = to_number(hash_name(event.name));
  const bool is_new = row && !rows_.contains(hash);  // a departed member then has no event
  last_hash_ = 0;
  last_name_.clear();
  if (!row) rows_.erase(hash);
  if (row) {
    rows_[hash] = *row;
    indexes_.resize(listed_->rows());
    indexes_[*row] = event.number;
    metas_.resize(raw_meta_ ? listed_->rows() : 0);
    if (raw_meta_) metas_[*row] = meta;
  }
  const starling_state state = row ? state_of(event.status) : STARLING_STATE_NONE;
  if (event.change || is_new) table_.set(event.number, state, address_of(event.endpoint));
  if (!event.change) return std::nullopt;
  const starling_event fields{.kind = kind_of(*event.change),
                              .address = address_of(event.endpoint),
                              .member_index = event.number,
                              .state = state};
  OwnedEvent owned{.fields = fields, .name = std::string(event.name), .payload = meta};
  owned.pairs = raw_meta_ ? Pairs{{"meta", meta}} : pairs_of(member::member_of(event).tags);
  return owned;
}

std::string_view MemberList::name_of(std::uint64_t hash) {
  if (std::exchange(last_hash_, hash) == hash) return last_name_;
  last_name_.clear();
  if (const auto row = rows_.find(hash); row != rows_.end()) {
    member::MembersMirror::Walk walk(row->second);
    listed_->visit_more(walk, 1,
                        [this](const member::MemberView& member) { last_name_ = member.name; });
    replace_nuls(last_name_);
  }
  return last_name_;
}

Pairs MemberList::tags_of(const member::MemberView& member) const {
  if (raw_meta_) return {{"meta", metas_[*listed_->row_of(member.name)]}};
  return pairs_of(member::decode_tags(member.tags));
}

int MemberList::snapshot(starling_member** members) const {
  std::map<std::string_view, std::pair<member::MemberView, Pairs>> sorted;
  std::size_t tag_count = 0, text_bytes = 0;
  member::MembersMirror::Walk walk;
  listed_->visit_more(walk, SIZE_MAX, [&](const member::MemberView& member) {
    Pairs tags = tags_of(member);
    tag_count += tags.size();
    text_bytes += member.name.size() + 1;
    for (const auto& [key, value] : tags) text_bytes += key.size() + value.size() + 2;
    sorted[member.name] = {member, std::move(tags)};
  });
  ListBlock block(sorted.size() * sizeof(starling_member) + tag_count * sizeof(starling_pair),
                  text_bytes);
  starling_member* next = *members = static_cast<starling_member*>(block.arrays());
  auto* next_tag = reinterpret_cast<starling_pair*>(next + sorted.size());
  for (const auto& [name, entry] : sorted) {
    const auto& [member, tags] = entry;
    *next++ = {.name = block.add(name),
               .address = address_of(member.endpoint),
               .state = state_of(member.status),
               .member_index = indexes_[*listed_->row_of(name)],
               .tags = next_tag,
               .tag_count = tags.size()};
    for (const auto& [key, value] : tags) *next_tag++ = block.add(key, value);
  }
  return static_cast<int>(sorted.size());
}

}  // namespace starling::capi
