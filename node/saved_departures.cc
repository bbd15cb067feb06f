#include "node/saved_departures.h"

#include <ranges>

#include "node/member/base/format.h"
#include "node/member/base/go_text.h"

namespace starling::node {

namespace {

// The cursor "departure:NAME" has the time of the departure in seconds since 1970, a space and the
// FeedRow. The name and the row are in base64.
constexpr std::string_view key_prefix = "departure:";
constexpr const char* time_key = "departures:";  // View::saved_at_s for the next run

// A directory may notice the loss of a member only from a bridge that has started afterwards.
constexpr Duration notice_delay = std::chrono::seconds(10);

auto departures_in(const Cursors& cursors) {
  return cursors |
         std::views::filter([](const auto& entry) { return entry.first.starts_with(key_prefix); });
}

// Returns 0 if the value is invalid.
std::uint64_t time_in(std::string_view value) {
  const std::vector<std::uint64_t> numbers = numbers_in(value.substr(0, value.find(' ')), ' ');
  return numbers.empty() ? 0 : numbers.front();
}

}  // namespace

SavedDepartures::SavedDepartures(member::Member& member, fleet::View& view, Snapshot& snapshot)
    : member_(member), view_(view), snapshot_(snapshot) {
  for (const auto& [key, value] : departures_in(snapshot.cursors()))
    bytes_ += key.size() + value.size();
  if (const auto time = snapshot.cursors().find(time_key); time != snapshot.cursors().end())
    view.saved_at_s = time_in(time->second);
  copied_ = view.departed_copied.add(std::bind_front(&SavedDepartures::restore, this));
  // A member that has seen a departure and no longer lists it has seen its prune too.
  searched_ = view.cell_searched.add([this](std::string_view cell, Duration tenure) {
    if (const auto rows = unrestored_.extract(std::string(cell)))
      add(rows.mapped(), tenure - notice_delay);
  });
}

// Saving begins only now, because a mover's earlier cell may have supplied an older row.
void SavedDepartures::restore(bool has_copy) {
  for (const auto& [key, value] : departures_in(snapshot_.recovered().cursors)) {
    std::string bytes = member::base64_decode(value.substr(value.find(' ') + 1)).value_or("");
    const auto row = read_message<fleet::FeedRow>(as_bytes(bytes));
    if (!row) {
      save(member::base64_decode(key.substr(key_prefix.size())).value_or(""));
      continue;
    }
    const std::string cell(fleet::find_tag(row->tags, fleet::cell_tag).value_or(""));
    unrestored_[cell].push_back({std::move(bytes), time_in(value)});
  }
  std::erase_if(unrestored_, [&](const auto& entry) {
    const bool lacks = view_.lacks_rows_of(entry.first, has_copy);
    if (lacks || has_copy) add(entry.second, lacks ? Duration::zero() : Duration::max());
    return lacks || has_copy;
  });
  view_.members().any_of({.statuses = {MemberStatus::failed, MemberStatus::left}},
                         [this](const member::MemberView& row) {
                           save(row.name);
                           return false;
                         });
  changes_ = view_.members().changes().add([this](const auto& change) { save(change.event.name); });
}

void SavedDepartures::add(const std::vector<Saved>& rows, Duration age_min) {
  const SerfOptions& serf = member_.engine().options().serf;
  const std::uint64_t now_s = member_.context().host.wall_us() / 1'000'000;
  for (const Saved& saved : rows) {
    const fleet::FeedRow row = *read_message<fleet::FeedRow>(as_bytes(saved.row));
    const auto age_s = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(now_s - std::min(now_s, saved.time_s), UINT32_MAX));
    const std::chrono::seconds age(age_s);
    if (age >= age_min &&
        age < (row.status == MemberStatus::left ? serf.tombstone_timeout : serf.reconnect_timeout))
      view_.add_departed(as_bytes(encode_fields(fleet::DepartedRow{row, age_s})));
    save(row.name);
  }
}

void SavedDepartures::save(std::string_view name) {
  const std::optional<fleet::DepartedRow> departed = view_.departure_of(name);
  if (!departed && bytes_ == 0) return;
  const std::string key = std::string(key_prefix) + member::base64_encode(name);
  const auto saved = snapshot_.cursors().find(key);
  const std::string_view earlier =
      saved != snapshot_.cursors().end() ? std::string_view(saved->second) : "";
  const std::uint64_t now_s = member_.context().host.wall_us() / 1'000'000;
  std::string value;
  if (departed) {
    const std::string row = member::base64_encode(fleet::encode_row(departed->row));
    if (earlier.substr(earlier.find(' ') + 1) == row) return;
    value =
        member::format_text("{} {}", now_s - std::min<std::uint64_t>(now_s, departed->age_s), row);
  }
  if (!earlier.empty()) bytes_ -= key.size() + earlier.size();
  const std::size_t bytes = bytes_ + key.size() + value.size();
  if (departed && bytes > bytes_max / (departed->row.status == MemberStatus::left ? 2 : 1)) {
    value.clear();
    member_.context()
        .log.refused("limit:saved_departures")
        .warn("fleet: Too many members have departed to save all; restart the directories in turn");
  }
  if (!value.empty()) bytes_ = bytes;
  if (value == earlier) return;
  snapshot_.set_cursor_when_idle(key, value);
  snapshot_.set_cursor_when_idle(time_key, std::to_string(now_s));
}

}  // namespace starling::node
