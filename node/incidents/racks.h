// Racks: counts the hosts of each rack in a directory's rows, because a rack can span cells and
// each cell sees only its own part. Takes eight bytes per row if members have racks. Control thread
// only.
#pragma once

#include <deque>
#include <map>

#include "node/incidents/incident.h"
#include "node/member/mirror/mirror.h"

namespace starling::incidents {

// Returns "ZONE/RACK", "RACK" without a zone, or "" without a rack. `tags` is as in MemberView.
std::string rack_name(std::string_view tags);

class Racks {
 public:
  // `rows` must outlive this object. `on_change` reports a change in a rack with failed hosts.
  Racks(member::MembersMirror& rows, std::function<void()> on_change);

  // Turns the cells' incidents of failed hosts into those of the fleet. Call combine() afterwards.
  void judge(std::vector<Incident>& incidents) const;

 private:
  // The number of rows with a rack, by whether they have failed.
  using Counts = std::map<std::pair<std::string, bool>, std::size_t>;
  void update(std::uint32_t index, const member::MemberView& row);
  std::size_t count(const std::string& rack, bool failed) const;
  bool is_down(const std::string& rack) const;

  const member::MembersMirror& rows_;
  const std::function<void()> on_change_;
  Counts counts_;
  std::deque<Counts::iterator> of_row_;  // end() if the row does not count
  member::CallbackHandle changes_;
};

}  // namespace starling::incidents
