// Eviction makes space in a full member table by reaping the longest-departed members early.
//
// Only failed and left members of other nodes are evicted, each with a reap event. No member is
// evicted while the event ring lacks space for that event.
#pragma once

#include "core/membership/state.h"

namespace starling {

// Call after MemberTable::insert() has failed. Evicts members and retries; no_slot on failure.
Slot insert_by_eviction(MembershipState& membership, Instant now, NameHash hash,
                        std::string_view name);
// Call after MemberTable::set_meta() has failed for a live member. Evicts members and retries.
bool set_meta_by_eviction(MembershipState& membership, Instant now, Slot slot, Bytes meta);
// Returns the last incarnation of a member at `at` that was evicted just after its departure.
std::optional<Incarnation> evicted_incarnation(MembershipState& membership, Instant now,
                                               NameHash hash, const Endpoint& at);

}  // namespace starling
