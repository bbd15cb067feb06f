// Saves the signed commands that a member admits, so that its next run denies them although its
// clock may be behind their issue time. Control thread only.
#pragma once

#include "node/member/policy/verifier.h"
#include "node/state/snapshot.h"

namespace starling::node {

// The size of CommandHistory::recent.
inline constexpr std::uint64_t saved_commands_max = 1'024;

// Returns the recovered history, which saves to `snapshot`. That must exist while commands arrive.
member::CommandHistory command_history(Snapshot& snapshot);

}  // namespace starling::node
