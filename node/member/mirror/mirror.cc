#include "node/member/mirror/mirror.h"

#include <algorithm>
#include <array>
#include <bit>

#include "wire/base/check.h"
#include "wire/serf_messages.h"

namespace starling::member {
namespace {

constexpr std::size_t retained_limit_min = 1024;

Tags tags_of(const events::Member& event) {
  Tags tags;
  for_each_tag(event.meta,
               [&](const Tag& tag) { tags[std::string(tag.key)] = std::string(tag.value); });
  return tags;
}

// Returns the result of encode_tags(). Sorted tags, which starling members send, need no map.
std::string encoded_tags_of(const events::Member& event) {
  const Decoded<Meta> meta = decode_meta(event.meta);
  if (!meta || meta->bare_role) return encode_tags(tags_of(event));
  std::array<std::byte, meta_bytes_max> buffer;
  Writer out(buffer);
  msgpack::write_map_header(out, meta->tags.size());
  std::string_view previous;
  bool sorted = true;
  const bool valid = meta->tags.for_each([&](const Tag& tag) {
    sorted &= std::exchange(previous, tag.key) < tag.key;
    msgpack::write_str(out, tag.key);
    msgpack::write_str(out, tag.value);
  });
  if (valid && sorted && out.ok()) return std::string(as_text(out.written()));
  return encode_tags(tags_of(event));
}

}  // namespace

MemberInfo member_of(const events::Member& event) {
  return {.name = std::string(event.name),
          .address = event.endpoint.address,
          .port = event.endpoint.port,
          .tags = tags_of(event),
          .status = std::string(to_text(event.status)),
          .versions = event.versions};
}

MembersMirror::MembersMirror(std::uint32_t members_max, std::uint64_t secret)
    : key_(secret), tag_sets_(key_) {
  rows_.reserve(members_max);
  index_.reserve(members_max);
  bitmaps_.reserve(members_max / 64 + 1);
}

void MembersMirror::toggle_bits(std::uint32_t slot) {
  Bitmaps& bitmaps = bitmaps_[slot / 64];
  const std::uint64_t bit = std::uint64_t{1} << slot % 64;
  bitmaps.statuses[std::to_underlying(rows_[slot].status) % bitmaps.statuses.size()] ^= bit;
  for (unsigned i = 0; i < bitmaps.abilities.size(); ++i) {
    if ((rows_[slot].versions.abilities >> i & 1) != 0) bitmaps.abilities[i] ^= bit;
  }
}

bool MembersMirror::any_of(const Filter& filter,
                           const std::function<bool(const MemberView&)>& accepts) const {
  if (rows_.empty()) return false;
  const auto start = static_cast<std::size_t>(filter.start % rows_.size());
  const std::uint64_t from_start = UINT64_MAX << start % 64;
  for (std::size_t step = 0; step <= bitmaps_.size(); ++step) {
    const std::size_t block = (start / 64 + step) % bitmaps_.size();
    const Bitmaps& bitmaps = bitmaps_[block];
    std::uint64_t bits = 0;
    for (const MemberStatus status : filter.statuses)
      bits |= bitmaps.statuses[std::to_underlying(status)];
    for (unsigned i = 0; i < bitmaps.abilities.size() && bits != 0; ++i) {
      if ((filter.with >> i & 1) != 0) bits &= bitmaps.abilities[i];
      if ((filter.without >> i & 1) != 0) bits &= ~bitmaps.abilities[i];
    }
    if (step == 0) bits &= from_start;
    if (step == bitmaps_.size()) bits &= ~from_start;
    for (; bits != 0; bits &= bits - 1) {
      if (accepts(view_of(rows_[block * 64 + static_cast<unsigned>(std::countr_zero(bits))])))
        return true;
    }
  }
  return false;
}

std::uint32_t MembersMirror::new_row() {
  if (!free_.empty()) {
    const std::uint32_t slot = free_.back();
    free_.pop_back();
    return slot;
  }
  CHECK(rows_.size() < std::size_t{1} << (32 - status_bits));
  bitmaps_.resize(rows_.size() / 64 + 1);
  rows_.emplace_back();
  return static_cast<std::uint32_t>(rows_.size() - 1);
}

void MembersMirror::apply(const events::Member& event) {
  if (event.change != MemberEventKind::reap) {
    const std::uint32_t row = put(event);
    return changes_.notify({.row = row, .event = event});
  }
  const std::optional<std::uint32_t> row = row_of(event.name);
  if (!row) return;
  remove(*row);
  changes_.notify({.row = *row, .event = event});
}

std::uint32_t MembersMirror::put(const events::Member& event) {
  const std::optional<std::uint32_t> known = row_of(event.name);
  const std::uint32_t slot = known ? *known : new_row();
  Row& row = rows_[slot];
  if (known) {
    toggle_bits(slot);
  } else {
    row.name = event.name;
    row.listed = true;
    index_.insert(slot, static_cast<std::size_t>(key_.of(event.name)));
  }
  row.endpoint = event.endpoint;
  row.versions = event.versions;
  living_ -= is_live_status(row.status) ? 1 : 0;
  row.status = event.status;
  living_ += is_live_status(row.status) ? 1 : 0;
  toggle_bits(slot);
  const std::string tag_map = encoded_tags_of(event);
  if (row.tags != nullptr && TagSets::encoded(*row.tags) == tag_map) return slot;
  TagSets::Held& tags = tag_sets_.take(tag_map);
  if (row.tags != nullptr) tag_sets_.release(*row.tags);
  row.tags = &tags;
  return slot;
}

void MembersMirror::remove(std::uint32_t slot) {
  index_.erase(slot);
  toggle_bits(slot);
  rows_[slot].listed = false;
  living_ -= is_live_status(rows_[slot].status) ? 1 : 0;
  if (open_listings_ == 0) return release(slot);
  retained_.push_back(slot);
  if (retained_.size() > std::max(retained_limit_min, size())) {
    ++generation_;
    open_listings_ = 0;
    release_retained();
  }
}

void MembersMirror::release(std::uint32_t slot) {
  Row& row = rows_[slot];
  tag_sets_.release(*row.tags);
  row = Row();
  free_.push_back(slot);
}

void MembersMirror::release_retained() {
  for (const std::uint32_t slot : retained_) release(slot);
  retained_.clear();
}

std::optional<std::uint32_t> MembersMirror::row_of(std::string_view name) const {
  return index_.find(static_cast<std::size_t>(key_.of(name)),
                     [&](std::uint32_t slot) { return rows_[slot].name == name; });
}

std::optional<MemberView> MembersMirror::find(std::string_view name) const {
  const std::optional<std::uint32_t> slot = row_of(name);
  if (!slot) return std::nullopt;
  return view_of(rows_[*slot]);
}

std::string_view MembersMirror::name_of(NameHash hash) const {
  const auto row = std::ranges::find_if(
      rows_, [&](const Row& each) { return each.listed && hash_name(each.name) == hash; });
  return row == rows_.end() ? std::string_view() : row->name;
}

MembersMirror::Listing MembersMirror::list() {
  return list([](const MemberView&) { return true; });
}

void MembersMirror::sort(std::vector<Entry>& entries) const {
  if (entries.size() > sorted_max) return;
  std::ranges::sort(entries, {}, [&](Entry entry) -> std::string_view {
    return rows_[entry >> status_bits].name;
  });
}

MembersMirror::Listing MembersMirror::open(std::vector<Entry> entries) {
  sort(entries);
  return Listing(*this, std::move(entries));
}

MembersMirror::Listing::Listing(MembersMirror& mirror, std::vector<Entry> entries)
    : mirror_(&mirror), generation_(mirror.generation_), entries_(std::move(entries)) {
  ++mirror.open_listings_;
}

MembersMirror::Listing::Listing(Listing&& other) noexcept
    : mirror_(std::exchange(other.mirror_, nullptr)),
      generation_(other.generation_),
      entries_(std::move(other.entries_)),
      returned_(other.returned_),
      examined_(other.examined_),
      selected_(other.selected_) {}

MembersMirror::Listing& MembersMirror::Listing::operator=(Listing&& other) noexcept {
  std::swap(mirror_, other.mirror_);
  std::swap(generation_, other.generation_);
  std::swap(entries_, other.entries_);
  std::swap(returned_, other.returned_);
  std::swap(examined_, other.examined_);
  std::swap(selected_, other.selected_);
  return *this;
}

MembersMirror::Listing::~Listing() {
  close();
}

void MembersMirror::Listing::close() {
  if (mirror_ == nullptr || lost()) return;
  if (--mirror_->open_listings_ == 0) mirror_->release_retained();
}

void MembersMirror::Listing::end_selection() {
  const bool was_sorted = entries_.size() <= sorted_max;
  entries_.resize(selected_);
  entries_.shrink_to_fit();
  if (!was_sorted) mirror_->sort(entries_);
}

MemberView MembersMirror::Listing::next() {
  CHECK(left() > 0 && !lost());
  return view_at(returned_++);
}

MemberView MembersMirror::Listing::view_at(std::size_t at) const {
  const Entry entry = entries_[at];
  MemberView view = view_of(mirror_->rows_[entry >> status_bits]);
  view.status = static_cast<MemberStatus>(entry & ((1U << status_bits) - 1));
  return view;
}

}  // namespace starling::member
