// News about members that others have told the ids of: asking for it, and answering.
//
// Gossip among members of our kind says who has changed, not what (core/node/member_announce.h).
// Who has an older row, or none, asks the one who said it, and when no answer comes, the one who
// said it last. The answer is an ordinary alive message, made from the row, and only for who shows
// the cookie: it is longer than the question. Each shard does this for its own members, and hands
// on what a datagram says about others.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// `teller`: who has said it, and the cookie he has given us.
void take_member_ids(ShardState& shard, Instant now, const WantList::Announcer& announcer,
                     const MemberIHave& message);
// `asker`: with the cookie that he shows.
void tell_members(ShardState& shard, const WantList::Announcer& asker, const MemberIWant& message);
// The timer: questions without an answer.
void ask_about_members(ShardState& shard, Instant now);

}  // namespace starling
