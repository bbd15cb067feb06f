#include "node/fleet/voter_sample.h"

#include <algorithm>

#include "core/swim/tree_position.h"
#include "wire/extension.h"

namespace starling::fleet {

namespace {

// Limits the scans of the backbone to 50 rows per second.
constexpr Duration voter_scan_pause_per_row = std::chrono::milliseconds(20);

// The live members of a cell on the backbone. The first has the current summary.
using BackboneRows = std::map<NameHash, member::MemberView>;

std::vector<Endpoint> known_addresses(const BackboneRows& rows) {
  std::vector<Endpoint> all;
  const auto add = [&](const Endpoint& at) {
    if (std::ranges::count(all, at) == 0) all.push_back(at);
  };
  for (const auto& [hash, row] : rows) {
    if (const std::optional<Contact> contact = contact_of(row)) add(contact->gossip);
  }
  const Bytes tag = as_bytes(find_tag(rows.begin()->second.tags, summary_tag).value_or(""));
  if (const auto summary = read_message<CellSummary>(tag))
    std::ranges::for_each(summary->successors, add);
  return all;
}

}  // namespace

VoterSample::VoterSample(Topology& topology)
    : topology_(topology), update_(topology.cell().context(), [this] { update(); }) {
  roles_ = topology.role_changes.add([this] {
    if (topology_.connected() != connected_) update();
  });
  backbone_ = topology.backbone_changes.add([this](member::Member* backbone) {
    rows_ = {};
    update_.after({});
    if (backbone != nullptr)
      rows_ = backbone->mirror().changes().add([this](const auto&) { update_.at(next_scan_); });
  });
  update_.after({});
}

std::string VoterSample::choose() const {
  const FleetOptions& options = topology_.options();
  std::map<std::uint64_t, BackboneRows> cells;  // by rank
  member::MembersMirror::Walk walk;
  topology_.backbone()->mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    const std::string_view cell = find_tag(row.tags, cell_tag).value_or(options.cell);
    if (row.status == MemberStatus::alive && cell != options.cell)
      cells[hash_bytes(as_bytes(cell), options.seed)][hash_name(row.name)] = row;
  });

  TimeVoters list;
  std::multimap<std::size_t, std::pair<std::string_view, Endpoint>> by_turn_in_cell;
  for (const auto& [rank, rows] : cells) {
    const std::string_view zone = find_tag(rows.begin()->second.tags, zone_tag).value_or("");
    const std::vector<Endpoint> members = known_addresses(rows);
    list.sampled |= members.size() > TimeVoters::per_cell_max;
    for (std::size_t turn = 0; turn < std::min(members.size(), TimeVoters::per_cell_max); ++turn)
      by_turn_in_cell.emplace(turn, std::pair(zone, members[(rank + turn) % members.size()]));
  }
  std::map<std::string_view, std::size_t> votes{
      {options.zone, std::min(topology_.cell().mirror().living(), TimeVoters::per_cell_max)}};
  std::multimap<std::size_t, Endpoint> by_turn;
  for (const auto& [turn, voter] : by_turn_in_cell)
    by_turn.emplace(votes[voter.first]++, voter.second);
  if (by_turn.size() > TimeVoters::count_max) {
    list.sampled = true;
    // Only complete rounds count, so that two of three zones have two thirds of the votes.
    const auto excess = std::next(by_turn.begin(), TimeVoters::count_max);
    by_turn.erase(excess->first > 0 ? by_turn.lower_bound(excess->first) : excess, by_turn.end());
  }
  std::string encoded = encode_fields(list);
  for (const auto& [turn, at] : by_turn) append_fields(at, encoded);
  return encoded;
}

void VoterSample::update() {
  connected_ = topology_.connected();
  const std::string list = connected_ ? choose() : "";
  if (connected_)
    next_scan_ = topology_.cell().context().host.now() +
                 std::ssize(topology_.backbone()->mirror()) * voter_scan_pause_per_row;
  if (std::exchange(installed_, list) != list)
    topology_.cell().commands().send(commands::SetTimeVoters{as_bytes(list)}, {});
}

}  // namespace starling::fleet
