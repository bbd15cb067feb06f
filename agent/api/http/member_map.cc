#include "agent/api/http/member_map.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/api/http/member_json.h"
#include "agent/api/web/page.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// Batch sizes that take well under a millisecond.
constexpr std::uint32_t sample_batch_rows = 64, count_batch_rows = 2048, send_batch_rows = 4096;
// The number of rows that are sampled to find grouping tags.
constexpr std::uint32_t rows_sampled = 1024;
constexpr std::size_t tags_sent_max = 16, values_seen_max = 64;
constexpr std::size_t changes_sent_max = 4096, changes_named_max = 64;
constexpr Duration backlog_delay = std::chrono::milliseconds(20);
// Smaller clusters are not grouped by default.
constexpr std::size_t grouped_min = 25;
constexpr std::size_t suspicions_max = 1024;
constexpr unsigned status_bits = 3;

// Default grouping tags, in order of preference: locations first.
constexpr std::array<std::string_view, 9> default_group_tags{
    "zone", "az", "dc", "datacenter", "region", "site", "rack", "role", "kind"};

// A made-up tag with both values.
constexpr std::string_view zone_and_rack = "zone/rack";

std::string map_group(std::string_view tags, std::string_view by) {
  if (by != zone_and_rack) return std::string(tag_in(tags, by));
  const std::string_view zone = tag_in(tags, "zone"), rack = tag_in(tags, "rack");
  return fmt::format("{}{}{}", zone, zone.empty() || rack.empty() ? "" : "/", rack);
}

std::string json_list(const std::vector<std::string>& texts) {
  std::string list = "[";
  for (const std::string& text : texts) {
    if (list.size() > 1) list += ',';
    append_json(list, text);
  }
  return list + "]";
}

}  // namespace

MemberMap::MemberMap(const Parts& parts, const HttpRequest& request, StreamOutput& out)
    : parts_(parts), out_(out), cursor_base_(request.cursor_base) {
  for (const auto& [key, value] : request.arguments) {
    if (key == "by") by_ = value;
  }
}

bool MemberMap::send_initial_batch() {
  switch (phase_) {
    case Phase::sampling:
      sample_tags();
      return true;
    case Phase::counting:
      count_groups();
      return true;
    case Phase::sending:
      send_rows();
      return phase_ == Phase::sending;
    case Phase::following:
      return false;
  }
  return false;
}

void MemberMap::sample_tags() {
  const bool more =
      parts_.members.visit_more(walk_, sample_batch_rows, [&](const MemberView& member) {
        Tags tags = decode_tags(member.tags);
        if (tags.contains("zone") && tags.contains("rack"))
          tags.emplace(zone_and_rack, map_group(member.tags, zone_and_rack));
        for (auto& [key, value] : tags) {
          std::set<std::string>& values = seen_[key];
          if (values.size() <= values_seen_max) values.insert(std::move(value));
        }
      });
  if (more && walk_.row() < rows_sampled) return;
  // A tag with too many distinct values is useless for grouping.
  std::erase_if(seen_, [](const auto& tag) { return tag.second.size() > values_seen_max; });
  while (seen_.size() > tags_sent_max) seen_.erase(std::prev(seen_.end()));
  if (!by_) choose_tag();
  walk_ = MembersMirror::Walk();
  phase_ = Phase::counting;
}

void MemberMap::choose_tag() {
  by_.emplace();
  if (const auto racks = seen_.find(zone_and_rack);
      racks != seen_.end() && racks->second.size() <= groups_max)
    return void(by_ = zone_and_rack);
  if (parts_.members.size() < grouped_min) return;
  const auto divides = [&](std::string_view tag) {
    const auto seen = seen_.find(tag);
    return seen != seen_.end() && seen->second.size() > 1;
  };
  const auto* const found = std::ranges::find_if(default_group_tags, divides);
  if (found != default_group_tags.end()) by_ = std::string(*found);
}

void MemberMap::count_groups() {
  const bool more = !by_->empty() && parts_.members.visit_more(
                                         walk_, count_batch_rows, [&](const MemberView& member) {
                                           const std::string value = map_group(member.tags, *by_);
                                           const auto at = sizes_.find(value);
                                           if (at != sizes_.end()) {
                                             ++at->second;
                                           } else if (sizes_.size() < values_max) {
                                             sizes_.emplace(value, 1);
                                           }
                                         });
  if (!more) send_header();
}

void MemberMap::send_header() {
  std::vector<std::pair<std::uint32_t, std::string>> largest;
  for (const auto& [value, size] : sizes_) largest.emplace_back(size, value);
  std::ranges::sort(largest, std::ranges::greater());
  if (largest.size() > groups_max) largest.resize(groups_max);
  sizes_.clear();
  std::vector<std::string> groups, tags, names;
  for (auto& [size, value] : largest) {
    groups_.emplace(value, static_cast<std::uint8_t>(groups.size()));
    groups.push_back(std::move(value));
  }
  if (groups.empty()) groups.emplace_back();
  for (const auto& [tag, values] : seen_) tags.push_back(tag);
  seen_.clear();

  rows_ = parts_.members.rows();
  std::string head = fmt::format(R"({{"rows":{},"by":)", rows_);
  append_json(head, *by_);
  head += ",\"tags\":" + json_list(tags) + ",\"groups\":" + json_list(groups);
  if (cursor_base_ != 0) head += fmt::format(",\"cursor\":{}", cursor_base_);
  if (rows_ <= named_rows_max) {
    names.resize(rows_);
    for (std::uint32_t row = 0; row < rows_; ++row) {
      MembersMirror::Walk cursor(row);
      parts_.members.visit_more(cursor, 1,
                                [&](const MemberView& member) { names[row] = member.name; });
    }
    head += ",\"names\":" + json_list(names);
  }
  out_.send("map", head + "}");
  // Subscribe before sending the rows, so that no change is missed.
  subscription_ =
      parts_.members.changes().add([this](const auto& change) { queue_change(change.row); });
  refresh_suspicions();
  walk_ = MembersMirror::Walk();
  phase_ = Phase::sending;
}

void MemberMap::send_rows() {
  std::string bytes;
  while (walk_.row() < rows_ && bytes.size() < send_batch_rows) {
    const std::uint32_t row = walk_.row();
    std::uint8_t byte = 0;
    parts_.members.visit_more(walk_, 1,
                              [&](const MemberView& member) { byte = byte_of(row, member); });
    bytes += static_cast<char>(byte);
  }
  if (!bytes.empty()) out_.send("map-rows", "\"" + base64_encode(bytes) + "\"");
  if (walk_.row() < rows_) return;
  phase_ = Phase::following;
  timer_ = parts_.loop.after(backlog_delay, [this] { send_changes(); });
}

std::uint8_t MemberMap::byte_of(std::uint32_t row, const MemberView& member) const {
  auto status = static_cast<unsigned>(member.status);
  if (is_live_status(member.status) && suspected_.contains(row)) status = suspected;
  unsigned group = 0;
  if (!by_->empty()) {
    const auto at = groups_.find(map_group(member.tags, *by_));
    group = at != groups_.end() ? at->second : static_cast<unsigned>(groups_.size());
  }
  return static_cast<std::uint8_t>(group << status_bits | status);
}

void MemberMap::queue_change(std::uint32_t row) {
  if (row >= queued_.size()) queued_.resize(row + row / 2 + 1);
  if (queued_[row]) return;
  queued_[row] = true;
  changed_.push_back(row);
}

void MemberMap::refresh_suspicions() {
  std::unordered_set<std::uint32_t> rows;
  for (const std::string& name : parts_.suspected()) {
    if (const auto row = parts_.members.row_of(name)) rows.insert(*row);
  }
  for (const std::uint32_t row : rows) {
    if (!suspected_.contains(row)) queue_change(row);
  }
  for (const std::uint32_t row : suspected_) {
    if (!rows.contains(row)) queue_change(row);
  }
  suspected_ = std::move(rows);
}

void MemberMap::send_changes() {
  refresh_suspicions();
  std::string list = "[";
  const std::size_t count = std::min(changed_.size(), changes_sent_max);
  for (std::size_t i = 0; i < count; ++i) {
    const std::uint32_t row = changed_.back();
    changed_.pop_back();
    queued_[row] = false;
    std::uint8_t byte = 0;
    std::string name;
    MembersMirror::Walk cursor(row);
    parts_.members.visit_more(cursor, 1, [&](const MemberView& member) {
      byte = byte_of(row, member);
      if (i < changes_named_max) append_json(name, member.name);
    });
    fmt::format_to(std::back_inserter(list), "{}[{},{}{}{}]", i == 0 ? "" : ",", row, byte,
                   name.empty() ? "" : ",", name);
  }
  if (count > 0) out_.send("map-changes", list + "]");
  if (!out_.open()) return;
  timer_ =
      parts_.loop.after(changed_.empty() ? interval : backlog_delay, [this] { send_changes(); });
}

SuspectedNames suspected_in(const MemberHistory& history) {
  return [&history] {
    std::vector<std::string> names;
    for (const auto& [name, suspicion] : history.suspicions(suspicions_max))
      names.emplace_back(name);
    return names;
  };
}

// The page is public because it contains no data. It prompts for the token if one is required.
void add_web_page(HttpRoutes& routes, EventStreams& streams, const MemberMap::Parts& parts) {
  routes.serve("GET /", [](const HttpRequest&, const HttpDone& done) {
    done({.body = std::string(page_html),
          .type = "text/html; charset=utf-8",
          .headers = {{"Content-Security-Policy", std::string(page_policy)},
                      {"Referrer-Policy", "no-referrer"}}});
  });
  streams.add("map", [parts](const HttpRequest& request, StreamOutput& out) {
    return std::make_unique<MemberMap>(parts, request, out);
  });
}

}  // namespace starling::agent
