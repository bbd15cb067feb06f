// Recent deaths: records which are unconfirmed, and repeats each one to the ring successors.
//
// Gossip misses members when much of it goes to others that have just failed. Each node therefore
// repeats a death to its current successors after 1, 1.8 and 8 s. A confirmed death is a dead
// message for its first 2 s. Every other repeat is a suspect message, because an older or
// unconfirmed verdict may come from the other side of a partition that has since healed.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Call after the member's row was set to dead. `confirmed` is false for an unconfirmed death.
void record_death(DetectorState& detector, Instant now, Slot slot, bool confirmed);
// Timer handler. Sends the repeats that are due.
void repeat_deaths(DetectorState& detector, Instant now);

}  // namespace starling
