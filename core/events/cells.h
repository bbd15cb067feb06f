// Fleet logs: sender logs that cross cells unchanged.
//
// A member of a cell writes two logs, one for its cell and one for the fleet. The packets of the
// second also follow a tree of cells, whose positions are those of core/swim/tree_position.h with
// the cell's name for the member's. Its candidates are bridges, which the application supplies. A
// bridge that receives a packet from another cell is also the root of its own cell's tree.
//
// Other members know only their own bridges. A sender gives its packets to one of them, which is
// the root in the tree of cells. Bridges compare the heads of fleet logs with those of other cells.
// Each packet and head has the sender's address, so any member can request a repair there.
#pragma once

#include "core/api/commands.h"
#include "core/events/state.h"

namespace starling {

// The branches of a member that is no bridge. Its contacts in other cells serve repairs and
// take custody.
inline constexpr BranchId own_bridges_branch{own_bridges_level * tree_radix},
    contacts_branch{own_bridges_level * tree_radix + 1};

// Executes the command on shard 0.
CommandResult set_cell_branch(LogState& state, Instant now, const commands::SetCellBranch& command);
// Returns true if this member reaches other cells only through its bridges.
bool needs_bridge(const LogState& state);
// On a bridge, returns a random bridge of another cell, if there is one.
std::optional<Endpoint> random_remote_peer(LogState& state);
// Returns true if this member can request a repair or custody in another cell.
bool has_remote_source(const LogState& state);
// Returns a peer for such a request. Requires has_remote_source().
Endpoint remote_source(LogState& state, std::uint32_t attempt);
// Returns true if this member knows `at` only as a contact, so that no log is pushed there.
bool is_only_contact(LogState& state, const Endpoint& at);
// Returns true if this member knows a peer that takes such a log.
bool has_peers(const LogState& state, const LogId& log);

// Records the origin of a packet or head, if `log` is a fleet log.
void note_origin(LogState& state, SenderLog& log, const LogOrigin& origin);
// Like LogState::sender_endpoint(), but includes a sender in another cell, which may have ended.
std::optional<Endpoint> sender_or_origin(LogState& state, const SenderLog& log);

}  // namespace starling
