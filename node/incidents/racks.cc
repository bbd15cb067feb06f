#include "node/incidents/racks.h"

#include "core/swim/tree_position.h"
#include "node/incidents/path_gossip.h"
#include "node/member/mirror/tag_text.h"

namespace starling::incidents {

std::string rack_name(std::string_view tags) {
  const std::string rack(member::find_tag(tags, "rack").value_or(""));
  const std::string zone(rack.empty() ? "" : member::find_tag(tags, zone_tag).value_or(""));
  return zone.empty() ? rack : zone + "/" + rack;
}

Racks::Racks(member::MembersMirror& rows, std::function<void()> on_change)
    : rows_(rows),
      on_change_(std::move(on_change)),
      changes_(rows.changes().add([this](const auto& change) {
        if (of_row_.empty() && !as_text(change.event.meta).contains("rack")) return;
        update(change.row, rows_.find(change.event.name).value_or(member::MemberView{}));
      })) {}

void Racks::update(std::uint32_t index, const member::MemberView& row) {
  if (index < of_row_.size() && of_row_[index] != counts_.end()) {
    const auto earlier = std::exchange(of_row_[index], counts_.end());
    if (count(earlier->first.first, true) > 0) on_change_();
    if (--earlier->second == 0) counts_.erase(earlier);
  }
  const bool failed = row.status == MemberStatus::failed;
  const std::string rack = rack_name(row.tags);
  if (rack.empty() || is_hosted(row.versions) || !(failed || member::is_live_status(row.status)))
    return;
  if (index >= of_row_.size()) of_row_.resize(index + 1, counts_.end());
  of_row_[index] = counts_.try_emplace({rack, failed}).first;
  ++of_row_[index]->second;
  if (count(rack, true) > 0) on_change_();
}

std::size_t Racks::count(const std::string& rack, bool failed) const {
  const auto found = counts_.find({rack, failed});
  return found == counts_.end() ? 0 : found->second;
}

bool Racks::is_down(const std::string& rack) const {
  return Evidence{}.is_down(count(rack, true), count(rack, true) + count(rack, false));
}

void Racks::judge(std::vector<Incident>& incidents) const {
  const auto rack_of = [this](const std::string& name) {
    return rack_name(rows_.find(name).value_or(member::MemberView{}).tags);
  };
  for (Incident& part : std::exchange(incidents, {})) {
    const auto add = [&](Incident whole, std::vector<std::string> members, std::uint64_t affected) {
      whole.members = std::move(members);
      whole.affected = affected;
      whole.started_us = part.started_us;
      incidents.push_back(std::move(whole));
    };
    const bool has_rack = part.is_about_failed_hosts() && !part.members.empty();
    const std::string rack = has_rack ? rack_of(part.members.front()) : "";
    if (is_down(rack) && part.subject != many_subjects) {
      const std::size_t failed = count(rack, true), all = failed + count(rack, false);
      add(make_incident(Kind::rack_down, rack,
                        member::format_text("{} of {} hosts have failed", failed, all)),
          part.members, part.affected);
    } else if (rack.empty() || kind_named(part.kind) == Kind::host_down ||
               part.subject == many_subjects) {
      incidents.push_back(std::move(part));
    } else if (count(rack, true) > Incident::members_max && part.affected > part.members.size()) {
      add(make_incident(Kind::host_down, many_subjects, ""), part.members, part.affected);
    } else {
      for (const std::string& name : part.members) {
        if (rows_.find(name).value_or(member::MemberView{}).status == MemberStatus::failed)
          add(make_incident(Kind::host_down, name, "it is listed as failed"), {name}, 1);
      }
    }
  }
}

}  // namespace starling::incidents
