// The rounds of urgent news: who learns of a death passes it on in the same turn.
//
// To a few random members, and again to others every 20 ms, until each statement was sent as often
// as memberlist sends it; that spreads it. And to those that follow us in the order of their names'
// hashes, up to the third starling: whom chance has missed has three members before him who know.
// So a cluster of a million hears of a death in some milliseconds, and not in two seconds. Many at
// a time go in full packets. A lane that more arrives at than it gets through leaves it to others.
#pragma once

#include "core/node/node.h"

namespace starling {

// At the end of a turn: what has become urgent in it.
void urgent_turn(Node& node, Instant now);
// Its timer.
void urgent_due(Node& node, Instant now);
// At the end of a turn, too. Gossip draws members, and a gateway passes news on once for all that
// it hosts: beside a few large ones hardly any reaches a member with an address of its own. There
// such followers are told whatever was queued in this turn.
void tell_lone_followers(Node& node, Instant now);
// Another lane's, for those of our members that follow the node.
void tell_followers_for(Node& node, const mails::Urgent& mail);

}  // namespace starling
