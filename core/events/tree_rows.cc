#include "core/events/tree_rows.h"

#include "core/events/messages.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"
#include "wire/tags.h"

namespace starling {

namespace {

TreePosition position_of(NameHash name, Bytes meta) {
  std::string_view zone;
  for_each_tag(meta, [&](const Tag& tag) {
    if (tag.key == zone_tag) zone = tag.value;
  });
  return tree_position(name, zone);
}

const Branch& own_branch(const LogState& state, BranchId id) {
  return state.tree.get(static_cast<std::uint32_t>(state.shard.id), id);
}

bool lacks_candidates(const LogState& state, BranchId id) {
  return own_branch(state, id).size < std::min(state.rows.members[to_number(id)], tree_direct_max);
}

void write_branch(LogState& state, BranchId id, Branch branch) {
  branch.has_more = state.rows.members[to_number(id)] > branch.size;
  if (branch == own_branch(state, id)) return;
  state.tree.set(static_cast<std::uint32_t>(state.shard.id), id, branch);
  if (!state.shard.alone()) state.rows.unsent.set(to_number(id));
}

void remove_from_branch(LogState& state, BranchId id, NameHash name) {
  --state.rows.members[to_number(id)];
  Branch branch = own_branch(state, id);
  const std::span<TreeMember> members = std::span(branch.members).first(branch.size);
  const auto found = std::ranges::find(members, name, &TreeMember::name);
  if (found != members.end()) {
    *found = members.back();
    branch.members[--branch.size] = {};
  }
  write_branch(state, id, branch);
  state.rows.scan_needed |= lacks_candidates(state, id);
}

void offer_to_branch(LogState& state, BranchId id, const TreeMember& member) {
  Branch branch = own_branch(state, id);
  const std::span<TreeMember> members = std::span(branch.members).first(branch.size);
  const auto rank = [&](const TreeMember& each) {
    return (to_number(each.name) ^ state.own_id.sender) * 0x9e37'79b9'7f4a'7c15;
  };
  if (const auto found = std::ranges::find(members, member.name, &TreeMember::name);
      found != members.end()) {
    *found = member;
  } else if (branch.size < branch.members.size()) {
    branch.members[branch.size++] = member;
  } else if (const auto last = std::ranges::max_element(members, {}, rank);
             rank(member) < rank(*last)) {
    *last = member;
  }
  write_branch(state, id, branch);
}

void scan_tree_rows(LogState& state, Slice& slice) {
  TreeRows& rows = state.rows;
  if (rows.scan_next == 0) rows.scan_needed = false;
  const std::uint32_t slots = to_number(state.shard.members.slots_end());
  std::uint32_t index = rows.scan_next;
  for (; index < slots && slice.take(row_cost::read); ++index) {
    if (rows.branch_of[index] == 0) continue;
    const BranchId id{static_cast<std::uint8_t>(rows.branch_of[index] - 1)};
    if (!rows.scan_all && !lacks_candidates(state, id)) continue;
    update_tree_row(state, Slot{index});
    slice.charge(row_cost::update - row_cost::read);
  }
  rows.scan_next = index < slots ? index : 0;
  if (index >= slots) rows.scan_all = false;
}

// A branch stays unsent until every shard has taken it.
void send_branches(LogState& state) {
  ShardState& shard = state.shard;
  for (std::uint32_t number = 0; number < state.rows.unsent.size() && state.rows.unsent.any();
       ++number) {
    if (!state.rows.unsent[number]) continue;
    if (!shard.queues.has_headroom()) return;
    const BranchId id{static_cast<std::uint8_t>(number % tree_branches)};
    const bool of_cells = number >= tree_branches;
    const Branch& branch = of_cells ? state.cells.get(0, id) : own_branch(state, id);
    bool sent = true;
    for (std::uint32_t index = 0; index < shard.shards; ++index) {
      const ShardId to{static_cast<std::uint8_t>(index)};
      if (to == shard.id) continue;
      sent &= post_log_message(state, to, log_shard_messages::Candidates{id, branch, of_cells});
    }
    state.rows.unsent[number] = !sent;
  }
}

}  // namespace

void set_own_tree_position(LogState& state, Bytes meta) {
  const TreePosition position = position_of(NameHash{state.own_id.sender}, meta);
  // Pairs with the load in maintain_tree().
  state.shared().position.store(static_cast<std::uint64_t>(position), std::memory_order_relaxed);
}

void update_tree_row(LogState& state, Slot slot) {
  const MemberTable& members = state.shard.members;
  const bool relays = (members.versions(slot).abilities & ability_log_relay) != 0 &&
                      is_exposed(members.state(slot)) && !state.shard.is_self(slot);
  std::uint8_t& stored = state.rows.branch_of[index_of(slot)];
  if (!relays && stored == 0) return;
  const NameHash name = members.hash(slot);
  const BranchId id = branch_between(state.rows.own, position_of(name, members.meta(slot)));
  const auto wanted = static_cast<std::uint8_t>(relays ? to_number(id) + 1 : 0);
  if (stored != wanted) {
    if (stored != 0)
      remove_from_branch(state, BranchId{static_cast<std::uint8_t>(stored - 1)}, name);
    if (relays) ++state.rows.members[to_number(id)];
    stored = wanted;
  }
  if (relays) offer_to_branch(state, id, {name, members.endpoint(slot)});
}

Instant maintain_tree(LogState& state, Instant now) {
  TreeRows& rows = state.rows;
  // Pairs with the store in set_own_tree_position().
  const TreePosition own{state.shared().position.load(std::memory_order_relaxed)};
  if (std::exchange(rows.own, own) != own) {
    rows.scan_needed = rows.scan_all = true;
    rows.scan_next = 0;
  }
  Slice slice(state.shard.walks);
  if (rows.scan_needed || rows.scan_next > 0) scan_tree_rows(state, slice);
  if (!state.shard.alone()) send_branches(state);
  if (!rows.scan_needed && rows.scan_next == 0 && rows.unsent.none()) return Instant::max();
  return slice.interrupted() ? now : now + std::chrono::milliseconds(1);
}

}  // namespace starling
