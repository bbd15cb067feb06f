// News about members by id: what gossip says to members of our kind in place of most alive
// messages.
//
// The problem: every member sends each alive message as often as memberlist does, 16 to 28 times,
// and all but one of them tell somebody what he knows. The idea: the same queue, the same draws, as
// often as ever, but a packet to a member of our kind has the hash of the name and the incarnation
// instead, nine bytes for a hundred. Who lacks it asks (exchange/member_fetch.h). Because nobody is
// told less often than before, nobody is missed more often; and because rare news begins at once
// instead of with the next tick, the questions make nothing later. Members of Serf's kind find in
// their packets what they always did.
//
// In full go what is urgent (refutations, suspicions, deaths, who comes back) and who says a name
// for the first time: others may have to object.
#pragma once

#include "core/node/shard_state.h"
#include "wire/extension.h"

namespace starling {

// The id of the alive message that was just queued about the subject is enough for our kind.
void let_go_by_id(ShardState& shard, Subject subject);

// Of a message in the queue: whether it was queued so, and the message as others take it. Valid
// until the next call.
bool goes_by_id(Bytes queued);
Bytes in_full(ShardState& shard, Bytes queued);

// The ids in one datagram to a member of our kind. Their cookies are yet to be given.
class IdsAlong {
 public:
  IdsAlong(ShardState& shard, CompoundBuilder& builder);
  // What the id of a message that goes_by_id() has taken of the datagram. Where members of another
  // kind are about it is as much as the message would have: otherwise packets to us would use up
  // what theirs have no room for, and they would get fewer copies.
  std::size_t add(Bytes queued);
  void finish();

 private:
  void begin();

  ShardState& shard_;
  CompoundBuilder& builder_;
  bool strangers_;
  std::array<std::byte, extension_header_bytes + member_ids_bytes_max> room_;
  Writer out_;
};

}  // namespace starling
