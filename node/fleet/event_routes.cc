#include "node/fleet/event_routes.h"

#include <algorithm>

#include "core/swim/tree_position.h"

namespace starling::fleet {

EventRoutes::EventRoutes(Topology& topology)
    : topology_(topology), update_(topology.cell().context(), [this] { update(); }) {
  bridges_ = topology.bridge_changes.add([this] { update_.after({}); });
  roles_ = topology.role_changes.add([this] { update(); });
  backbone_ = topology.backbone_changes.add([this](member::Member* backbone) {
    rows_ = {};
    wanted_.clear();
    update_.after({});
    if (backbone == nullptr) return;
    rows_ = backbone->mirror().changes().add(
        [this](const auto& change) { on_backbone_member(change.event); });
  });
}

std::uint64_t EventRoutes::rank_of(std::string_view name) const {
  return hash_bytes(as_bytes(name), topology_.options().seed);
}

void EventRoutes::on_backbone_member(const events::Member& event) {
  const auto row = topology_.backbone()->mirror().find(event.name);
  if (row && row->status == MemberStatus::alive) return offer(*row);
  const std::uint64_t rank = rank_of(event.name);
  for (const auto& [branch, candidates] : wanted_) needs_scan_ |= candidates.contains(rank);
  if (needs_scan_) update_.after({});
}

void EventRoutes::offer(const member::MemberView& row) {
  const FleetOptions& options = topology_.options();
  const std::string_view cell = find_tag(row.tags, cell_tag).value_or(options.cell);
  if (row.status != MemberStatus::alive || cell == options.cell) return;
  const TreePosition position =
      tree_position(hash_name(cell), find_tag(row.tags, zone_tag).value_or(""));
  const std::uint32_t level =
      std::min(tree_level_between(tree_position(hash_name(options.cell), options.zone), position),
               own_bridges_level - 1u);
  auto& candidates = wanted_[Branch(level, tree_digit(position, level))];
  const std::size_t candidates_max = commands::SetCellBranch{}.bridges.size();
  const std::uint64_t rank = rank_of(row.name);
  if (candidates.size() == candidates_max && rank > candidates.rbegin()->first) return;
  if (const std::optional<Contact> contact = contact_of(row)) candidates[rank] = contact->gossip;
  if (candidates.size() > candidates_max) candidates.erase(std::prev(candidates.end()));
  update_.after({});
}

bool EventRoutes::bypass_bridges() {
  if (topology_.has_listed_other_cells()) return false;
  member::PeerStanding& standing = topology_.cell().standing();
  wanted_.clear();
  for (const Contact& contact : topology_.received_contacts()) {
    if (contact.cell == topology_.options().cell || standing.leaves(contact.gossip)) continue;
    standing.ask_remote_peer(contact.gossip);
    // At the last level, each contact is responsible only for its own cell.
    const Branch branch(own_bridges_level - 1, wanted_.size() % tree_radix);
    wanted_[branch] = {{rank_of(contact.name), contact.gossip}};
  }
  const bool has_contact = !wanted_.empty();
  // The contacts are a sample, and the next one may include a bridge that stays.
  if (!has_contact && !topology_.received_contacts().empty())
    topology_.request_contacts(topology_.received_contacts().back().gossip);
  update();
  return has_contact;
}

void EventRoutes::update() {
  if (std::exchange(needs_scan_, false) && topology_.backbone() != nullptr) {
    wanted_.clear();
    member::MembersMirror::Walk walk;
    topology_.backbone()->mirror().visit_more(
        walk, SIZE_MAX, [this](const member::MemberView& row) { offer(row); });
  }
  constexpr Branch own_bridges{own_bridges_level, 0}, contacts{own_bridges_level, 1};
  wanted_.erase(own_bridges);
  wanted_.erase(contacts);
  const bool has_routes = !wanted_.empty();
  // A bridge that knows no other cell acks its senders, although it has nothing to do.
  if (!has_routes &&
      (!topology_.bridge_rank() || (topology_.knows_other_cells() && !topology_.connected()))) {
    for (const Endpoint& at : topology_.bridges()) {
      if (at != topology_.options().advertise)
        wanted_[own_bridges][hash_bytes(at.address.bytes(), at.port)] = at;
    }
  }
  for (const Endpoint& at : has_routes ? std::vector<Endpoint>() : topology_.remote_agents()) {
    auto& candidates = wanted_[contacts];
    if (candidates.size() < commands::SetCellBranch{}.bridges.size())
      candidates.emplace(candidates.size(), at);
  }
  if (wanted_ == installed_) return;
  const auto install = [this](const Branch& branch, const Table::mapped_type& candidates) {
    commands::SetCellBranch command{branch.first, branch.second};
    std::ranges::transform(candidates, command.bridges.begin(),
                           [](const auto& each) { return each.second; });
    topology_.cell().commands().send(command, {});
  };
  for (const auto& [branch, candidates] : installed_) {
    if (!wanted_.contains(branch)) install(branch, {});
  }
  for (const auto& [branch, candidates] : wanted_) {
    if (installed_[branch] != candidates) install(branch, candidates);
  }
  installed_ = wanted_;
}

}  // namespace starling::fleet
