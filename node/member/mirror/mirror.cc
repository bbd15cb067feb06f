#include "node/member/mirror/mirror.h"

#include <algorithm>
#include <array>
#include <bit>

#include "wire/base/check.h"
#include "wire/serf_messages.h"

namespace starling::member {
namespace {

constexpr std::size_t index_size_min = 64;
constexpr std::size_t index_doubling_rows = 512, index_middle_rows = 16'384;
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
  index_.resize(index_size_min);
}

std::size_t MembersMirror::home(std::string_view name) const {
  return static_cast<std::size_t>(key_.of(name)) & (index_.size() - 1);
}

std::size_t MembersMirror::position_of(std::string_view name) const {
  std::size_t position = home(name);
  while (index_[position] != 0 && rows_[index_[position] - 1].name != name) {
    position = (position + 1) & (index_.size() - 1);
  }
  return position;
}

void MembersMirror::index_insert(std::string_view name, std::uint32_t slot) {
  if ((size_ + 1) * 2 > index_.size()) {
    const std::vector<std::uint32_t> before = std::move(index_);
    // Rehashing blocks the thread, so a large index grows to the reserved size in two steps.
    const std::size_t rows = size_ < index_doubling_rows ? 0
                             : size_ < index_middle_rows
                                 ? std::min(rows_.capacity(), index_middle_rows)
                                 : rows_.capacity();
    index_.assign(std::bit_ceil(std::max(before.size(), rows) * 2), 0);
    for (const std::uint32_t number : before) {
      if (number != 0) index_[position_of(rows_[number - 1].name)] = number;
    }
  }
  index_[position_of(name)] = slot + 1;
  ++size_;
}

// Backward-shift deletion: moves back later entries that the gap would make unreachable.
void MembersMirror::index_erase(std::size_t position) {
  const std::size_t mask = index_.size() - 1;
  std::size_t gap = position;
  for (std::size_t next = (gap + 1) & mask; index_[next] != 0; next = (next + 1) & mask) {
    const std::size_t ideal = home(rows_[index_[next] - 1].name);
    if (((next - ideal) & mask) < ((next - gap) & mask)) continue;
    index_[gap] = index_[next];
    gap = next;
  }
  index_[gap] = 0;
  --size_;
}

std::uint32_t MembersMirror::new_row() {
  if (!free_.empty()) {
    const std::uint32_t slot = free_.back();
    free_.pop_back();
    return slot;
  }
  CHECK(rows_.size() < std::size_t{1} << (32 - status_bits));
  rows_.emplace_back();
  return static_cast<std::uint32_t>(rows_.size() - 1);
}

void MembersMirror::apply(const events::Member& event) {
  if (event.change != MemberEventKind::reap) {
    const std::uint32_t row = put(event);
    return changes_.notify({.row = row, .event = event});
  }
  const std::uint32_t number = changes_.empty() ? 0 : index_[position_of(event.name)];
  remove(event.name);
  if (number != 0) changes_.notify({.row = number - 1, .event = event});
}

std::uint32_t MembersMirror::put(const events::Member& event) {
  std::uint32_t number = index_[position_of(event.name)];
  if (number == 0) {
    const std::uint32_t slot = new_row();
    rows_[slot].name = event.name;
    rows_[slot].listed = true;
    index_insert(event.name, slot);
    number = slot + 1;
  }
  Row& row = rows_[number - 1];
  row.endpoint = event.endpoint;
  row.versions = event.versions;
  living_ -= is_live_status(row.status) ? 1 : 0;
  row.status = event.status;
  living_ += is_live_status(row.status) ? 1 : 0;
  const std::string tag_map = encoded_tags_of(event);
  if (row.tags != nullptr && TagSets::encoded(*row.tags) == tag_map) return number - 1;
  TagSets::Held& tags = tag_sets_.take(tag_map);
  if (row.tags != nullptr) tag_sets_.release(*row.tags);
  row.tags = &tags;
  return number - 1;
}

void MembersMirror::remove(std::string_view name) {
  const std::size_t position = position_of(name);
  if (index_[position] == 0) return;
  const std::uint32_t slot = index_[position] - 1;
  index_erase(position);
  rows_[slot].listed = false;
  living_ -= is_live_status(rows_[slot].status) ? 1 : 0;
  if (open_listings_ == 0) return release(slot);
  retained_.push_back(slot);
  if (retained_.size() > std::max(retained_limit_min, size_)) {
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
  const std::uint32_t number = index_[position_of(name)];
  if (number == 0) return std::nullopt;
  return number - 1;
}

std::optional<MemberView> MembersMirror::find(std::string_view name) const {
  const std::uint32_t number = index_[position_of(name)];
  if (number == 0) return std::nullopt;
  return view_of(rows_[number - 1]);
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
