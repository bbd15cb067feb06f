// What a member of the model keeps of the event, and what members say to each other.
//
// Values, and as small as they can be: there are ten million of them. Only the model uses them.
#pragma once

#include <algorithm>
#include <cstdint>

#include "core/serf/stop_rule.h"

namespace starling::sim::lab {

using Member = std::uint32_t;

enum class Kind : std::uint8_t {
  event,
  id,
  question,  // asks for the event
  checksum,  // of `digest`
  equal,     // an answer to it
  differs,   // the other answer, which earns a list
  list,      // all ids that a member has, since its checksum is another
  ping,      // carries a checksum, perhaps the event
  ack,       // carries the event
  // What a member does by itself.
  round,
  gossip,
  ask_again,
  probe,  // `from`
  sweep,  // the next slice of all probes, and of those that come and go
};

struct Message {
  Member to = 0;
  Member from = 0;
  Kind kind = Kind::event;
  std::uint8_t hop = 0;     // `event`: hops behind it when it arrives
  bool from_probe = false;  // `list`, `id`: a probe led to it
  bool along = false;       // `ping`, `ack`: the event comes with it
};

struct State {
  GossipProgress progress;
  std::uint8_t gossiped = 0;   // draws of memberlist's queue
  std::uint8_t questions = 0;  // asked in a row; 0: none under way
  std::uint8_t equal = 0;      // peers that had the same checksum in this round
  bool effect = false;         // somebody lacked it in this round
  bool found = false;          // a probe led to the question
  Member announcer = 0;        // who said last that it has it
};

// Goes on for ever, or leads to nothing by itself.
constexpr bool is_idle(const Message& message) {
  const bool empty_ping = message.kind == Kind::ping && !message.along;
  return empty_ping || message.kind == Kind::probe || message.kind == Kind::sweep;
}

// Behind the event when it arrives at the next one.
constexpr std::uint8_t next_hop(const GossipProgress& progress) {
  return static_cast<std::uint8_t>(std::min(progress.hop + 1, 255));
}

}  // namespace starling::sim::lab
