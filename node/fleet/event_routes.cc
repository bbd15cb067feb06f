#include "node/fleet/event_routes.h"

#include <algorithm>

#include "core/swim/tree_position.h"

namespace starling::fleet {

EventRoutes::EventRoutes(Topology& topology, RollCalls& roll_calls)
    : topology_(topology),
      roll_calls_(roll_calls),
      update_(topology.cell().context(), [this] { update(); }),
      call_(topology.cell().context(), [this] { call_lost_branches(); }) {
  bridges_ = topology.bridge_changes.add([this] { update_.after({}); });
  roles_ = topology.role_changes.add([this] { update(); });
  backbone_ = topology.backbone_changes.add([this](member::Member* backbone) {
    rows_ = {};
    wanted_.clear();
    lost_.clear();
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
  call_.after(needs_scan_ ? Duration::zero() : RollCall::slow_interval);
}

std::optional<EventRoutes::Branch> EventRoutes::branch_of(const member::MemberView& row) const {
  const FleetOptions& options = topology_.options();
  const std::string_view cell = find_tag(row.tags, cell_tag).value_or(options.cell);
  if (cell == options.cell) return std::nullopt;
  // A Serf cell may span zones, and all of its bridges need the same position.
  const TreePosition position = tree_position(
      hash_name(cell), summary_of(row).serf ? "" : find_tag(row.tags, zone_tag).value_or(""));
  const TreePosition own = tree_position(hash_name(options.cell), options.serf ? "" : options.zone);
  const std::uint32_t level = std::min(tree_level_between(own, position), own_bridges_level - 1u);
  return Branch(level, tree_digit(position, level));
}

void EventRoutes::offer(const member::MemberView& row) {
  const auto branch = row.status == MemberStatus::alive ? branch_of(row) : std::nullopt;
  if (!branch) return;
  auto& candidates = wanted_[*branch];
  const std::size_t candidates_max = commands::SetCellBranch{}.bridges.size();
  const std::uint64_t rank = rank_of(row.name);
  if (candidates.size() == candidates_max && rank > candidates.rbegin()->first) return;
  if (const std::optional<Contact> contact = contact_of(row)) candidates[rank] = contact->gossip;
  if (candidates.size() > candidates_max) candidates.erase(std::prev(candidates.end()));
  update_.after({});
}

// A roll call names the bridges of one cell, because an ordinary agent may have such an address by
// now. The cells of a branch take turns until one responds.
void EventRoutes::call_lost_branches() {
  update();
  if (topology_.backbone() == nullptr) return;
  std::map<Branch, std::map<std::uint64_t, RollCall::Options>> cells;  // by rank
  const auto add = [&](const member::MemberView& row) {
    const std::optional<Branch> branch = branch_of(row);
    const auto contact = branch && !wanted_.contains(*branch) ? contact_of(row) : std::nullopt;
    if (!contact) return false;
    RollCall::Options& options = cells[*branch][rank_of(contact->cell)];
    options.cell = RollCall::bridges_of(contact->cell);
    options.agents.push_back(contact->gossip);
    return false;
  };
  topology_.backbone()->mirror().any_of({.statuses = {MemberStatus::failed}}, add);
  if (std::erase_if(lost_, [&](const auto& each) { return !cells.contains(each.first); }) > 0)
    update_.after({});
  for (auto& [branch, by_rank] : cells) {
    call_.after(RollCall::slow_interval);
    LostBranch& lost = lost_[branch];
    if (lost.call) continue;
    auto next = lost.bridge ? by_rank.lower_bound(lost.cell) : by_rank.upper_bound(lost.cell);
    if (next == by_rank.end()) next = by_rank.begin();
    lost.cell = next->first;
    RollCall::Options& options = next->second;
    if (const auto known = std::ranges::find(options.agents, lost.bridge);
        known != options.agents.end()) {
      std::iter_swap(known, options.agents.begin());
      options.preferred = 1;
    }
    options.interval = RollCall::slow_interval;
    options.done = [this, &lost](const std::vector<Endpoint>& present) {
      lost.call.reset();
      lost.bridge = present.empty() ? std::nullopt : std::optional(present.front());
      update();
    };
    lost.call.emplace(roll_calls_, std::move(options));
  }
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
  Table table = wanted_;
  for (const auto& [branch, lost] : lost_) {
    if (lost.bridge) table.try_emplace(branch, Table::mapped_type{{0, *lost.bridge}});
  }
  if (topology_.is_retiring()) table.clear();  // its table is no longer current
  if (!table.empty()) return install(std::move(table));
  constexpr Branch own_bridges{own_bridges_level, 0}, contacts{own_bridges_level, 1};
  // A bridge that knows no other cell acks its senders, although it has nothing to do.
  if (!topology_.bridge_rank() || (topology_.knows_other_cells() && !topology_.connected())) {
    for (const Endpoint& at : topology_.bridges()) {
      if (at != topology_.options().advertise)
        table[own_bridges][hash_bytes(at.address.bytes(), at.port)] = at;
    }
  }
  for (const Endpoint& at : topology_.remote_agents()) {
    auto& candidates = table[contacts];
    if (candidates.size() < commands::SetCellBranch{}.bridges.size())
      candidates.emplace(candidates.size(), at);
  }
  install(std::move(table));
}

void EventRoutes::install(Table table) {
  if (table == installed_) return;
  const auto send = [this](const Branch& branch, const Table::mapped_type& candidates) {
    commands::SetCellBranch command{branch.first, branch.second};
    std::ranges::transform(candidates, command.bridges.begin(),
                           [](const auto& each) { return each.second; });
    topology_.cell().commands().send(command, {});
  };
  for (const auto& [branch, candidates] : installed_) {
    if (!table.contains(branch)) send(branch, {});
  }
  for (const auto& [branch, candidates] : table) {
    if (installed_[branch] != candidates) send(branch, candidates);
  }
  installed_ = std::move(table);
}

}  // namespace starling::fleet
