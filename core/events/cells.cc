#include "core/events/cells.h"

#include "core/base/endpoint.h"
#include "core/events/heads.h"

namespace starling {

namespace {

bool has_remote_branch(const LogState& state) {
  const std::span<const BranchId> branches = state.cells.occupied();
  return !needs_bridge(state) && !branches.empty() &&
         level_of(branches.front()) < own_bridges_level;
}

}  // namespace

CommandResult set_cell_branch(LogState& state, Instant now,
                              const commands::SetCellBranch& command) {
  if (!state.in_fleet() || command.level >= tree_levels || command.digit >= tree_radix)
    return CommandResult::refused;
  const BranchId id{static_cast<std::uint8_t>(command.level * tree_radix + command.digit)};
  Branch branch;
  for (const Endpoint& at : command.bridges) {
    if (at.port != 0)
      branch.members[branch.size++] = {NameHash{hash_bytes(at.address.bytes(), at.port)}, at};
  }
  // A cell that has joined or returned may lack events, or have some that this one lacks.
  if (branch.size > 0 && state.cells.size(id) == 0 && command.level != own_bridges_level) {
    state.comparison.probe(now, branch.members[0].at, true);
    compare_heads_soon(state, now);
    if (state.logs.full()) state.horizon.on_cell_returned();
  }
  state.cells.set(0, id, branch);
  if (!state.shard.alone()) state.rows.unsent.set(tree_branches + to_number(id));
  return CommandResult::ok;
}

bool needs_bridge(const LogState& state) {
  return state.cells.size(own_bridges_branch) > 0;
}

bool has_remote_source(const LogState& state) {
  return has_remote_branch(state) || state.cells.size(contacts_branch) > 0;
}

Endpoint remote_source(LogState& state, std::uint32_t attempt) {
  if (const std::optional<Endpoint> bridge = random_remote_peer(state)) return *bridge;
  const auto contacts = state.cells.get(0, contacts_branch).candidates();
  return contacts[attempt % contacts.size()].at;
}

std::optional<Endpoint> random_remote_peer(LogState& state) {
  const std::optional<Endpoint> peer =
      has_remote_branch(state) ? state.cells.random_candidate(state.rng) : std::nullopt;
  if (peer) state.peer(*peer).in_cell = false;
  return peer;
}

bool is_only_contact(LogState& state, const Endpoint& at) {
  const auto is_peer = [&](const TreeMember& each) { return same_endpoint(each.at, at); };
  return state.cells.size(contacts_branch) > 0 && !state.peer(at).in_cell &&
         std::ranges::any_of(state.cells.get(0, contacts_branch).candidates(), is_peer);
}

bool has_peers(const LogState& state, const LogId& log) {
  return !state.tree.occupied().empty() || (log.is_fleet() && has_remote_branch(state));
}

void note_origin(LogState& state, SenderLog& log, const LogOrigin& origin) {
  if (!log.id.is_fleet()) return;
  // A peer that skips the log as old passes on only its head, and other cells then need the sender.
  if (origin.at.port != 0 && std::exchange(log.origin.at, origin.at) != origin.at)
    state.comparison.publish(log, log.checksum);
  log.origin.clock = std::max(log.origin.clock, origin.clock);
  // These pair with the exchange in begin_append(). The next packet makes up for a lost race.
  if (origin.clock > state.shared().fleet_clock.load(std::memory_order_relaxed))
    state.shared().fleet_clock.store(origin.clock, std::memory_order_relaxed);
}

std::optional<Endpoint> sender_or_origin(LogState& state, const SenderLog& log) {
  const std::optional<Endpoint> sender = state.sender_endpoint(log);
  if (sender || !state.in_fleet() || log.id.sender == state.own_id.sender) return sender;
  if (log.origin.at.port != 0 && !log.resumed) return log.origin.at;
  // After a power cut, the sender may have returned at another address than the checkpoint's.
  const SenderLog* latest = &log;
  state.logs.for_each_run(log.id, [&](const SenderLog& run) {
    if (run.origin.at.port != 0 && run.epoch > latest->epoch) latest = &run;
  });
  return latest->origin.at.port != 0 ? std::optional(latest->origin.at) : std::nullopt;
}

}  // namespace starling
