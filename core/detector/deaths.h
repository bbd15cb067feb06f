// Recent deaths: records which are unconfirmed, and repeats each one to the ring successors.
//
// Gossip misses members when much of it goes to others that have just failed. Each node therefore
// repeats a death to its current successors after 1, 1.8 and 8 s. A repeat is normally a suspect
// message, because the verdict may come from the other side of a partition that has since healed.
// It is a dead message only if the member has a detection time, and its death is confirmed and less
// than 2 s old. That verdict is partial (verdicts.h).
#pragma once

#include "core/detector/state.h"

namespace starling {

// Call after the member's row was set to dead. `confirmed` is false for an unconfirmed death.
void record_death(DetectorState& detector, Instant now, Slot slot, bool confirmed);
// Whether this shard has recently marked a member failed without a majority.
bool had_unconfirmed_death(const DetectorState& detector, Instant now);
// Timer handler. Sends the repeats that are due.
void repeat_deaths(DetectorState& detector, Instant now);

}  // namespace starling
