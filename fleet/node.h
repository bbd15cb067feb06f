// Node: the duties of an agent in a fleet of cells; see docs/concepts/cells.md. Sans-I/O; control
// thread only.
#pragma once

#include "fleet/event_relay.h"
#include "fleet/view.h"

namespace starling::fleet {

struct Node {
  // Create the node before the first poll of `cell`, whose engine needs EngineOptions::fleet_label.
  // `cell` and `host` must outlive it.
  Node(member::Member& cell, BackboneHost& host, const FleetOptions& options)
      : topology(cell, host, options), channels(cell, ~options.seed) {}

  Topology topology;
  Channels channels;
  View view{topology, channels};
  EventRelay events{topology, channels};
};

}  // namespace starling::fleet
