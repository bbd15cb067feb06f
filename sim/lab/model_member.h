// The model's per-member state and messages.
//
// These value types are as small as possible, because the model holds ten million members. Internal
// to the model.
#pragma once

#include <algorithm>
#include <cstdint>

#include "core/serf/stop_rule.h"
#include "core/swim/tree_position.h"

namespace starling::sim::lab {

using Member = std::uint32_t;

enum class Kind : std::uint8_t {
  event,
  id,
  request,   // requests the event (IWANT)
  checksum,  // sent by the rule `digest`
  equal,     // response: the checksums match
  differs,   // response: the checksums differ, which starts a comparison
  ping,      // carries a checksum, and possibly the event
  ack,       // carries the event
  packet,    // carries the event along the tree
  repair,    // one step of a comparison, or of the repair of a sender log
  // Local timers.
  ack_timeout,  // the child in `from` has not acked a packet
  round,
  gossip,
  ask_again,
  probe,  // probes the member in `from`
  sweep,  // schedules the next slice of probes and applies churn
};

// The messages that follow a differing checksum, in their order.
enum class RepairStep : std::uint8_t { probe, differs, root, heads, request, data };

struct Message {
  Member to = 0;
  Member from = 0;
  Kind kind = Kind::event;
  std::uint8_t hop = 0;          // for `event`: the hop count on arrival; in the tree: the depth
  std::uint8_t step = 0;         // in the tree: the attempt, from 1; for `repair`: a RepairStep
  bool from_probe : 1 = false;   // for `repair`: caused by a probe
  bool pulled : 1 = false;       // for `request` and `event`: part of a pull
  bool piggybacked : 1 = false;  // for `ping` and `ack`: the event is piggybacked
};

struct State {
  GossipProgress progress;
  std::uint8_t gossiped = 0;             // transmissions from memberlist's queue
  std::uint8_t requests = 0;             // consecutive requests; 0: none is pending
  std::uint8_t equal = 0;                // peers with the same checksum in this round
  bool effect : 1 = false;               // a peer lacked the event in this round
  bool found : 1 = false;                // a probe caused the request
  bool pulls : 1 = false;                // its requests are those of a pull
  std::uint8_t depth = tree_leaf_depth;  // the lowest depth at which the member has relayed
  Member announcer = 0;                  // the peer that last announced the event
};

// Returns true for messages that do not keep a run going: they recur forever or have no effect by
// themselves.
constexpr bool is_idle(const Message& message) {
  const bool empty_ping = message.kind == Kind::ping && !message.piggybacked;
  return empty_ping || message.kind == Kind::probe || message.kind == Kind::sweep;
}

// Returns the hop count that the event has at the next member.
constexpr std::uint8_t next_hop(const GossipProgress& progress) {
  return static_cast<std::uint8_t>(std::min(progress.hop + 1, 255));
}

}  // namespace starling::sim::lab
