// Announces member updates to starling peers by id (IHAVE) instead of sending full alive messages.
//
// memberlist sends each alive message 16 to 28 times, and all but one of the copies that a member
// receives are redundant. starling keeps the same queue, targets and transmit count. However, a
// packet to a starling peer carries only the name hash and incarnation: 9 bytes instead of about
// 100. A peer that lacks the update requests it (membership/member_fetch.h). The transmit count is
// unchanged, so the chance of missing a peer is unchanged too. To offset the extra round trip, new
// announcements start an immediate gossip round, at most once per gossip interval. Serf peers
// always receive full messages.
//
// Only joins and metadata changes are announced by id. Refutations, suspicions and deaths are
// always sent in full. So is a hosted member's first alive message, because peers need it to detect
// a name conflict.
#pragma once

#include "core/state/shard_state.h"
#include "wire/extension.h"

namespace starling {

// Marks the alive message just queued for `subject` to be announced to starling peers by id.
void announce_by_id(ShardState& shard, Subject subject);

// Whether a queued message was marked by announce_by_id().
bool is_announced_by_id(Bytes queued);
// Returns a queued message in its full wire form. The result is valid until the next call.
Bytes full_message(ShardState& shard, Bytes queued);

// Collects the member ids for one datagram to a starling peer. The caller fills in the cookies.
class MemberIdBatch {
 public:
  MemberIdBatch(ShardState& shard, CompoundBuilder& builder);
  // Adds the id of a message for which is_announced_by_id() is true. Returns the number of bytes to
  // charge to the datagram. If the cluster has Serf peers, the full message is charged, not just
  // its id. If only ids were charged, packets to starling peers would hold more updates and use up
  // their transmit counts faster, and Serf peers would get fewer copies.
  std::size_t add(Bytes queued);
  void finish();

 private:
  void begin();

  CompoundBuilder& builder_;
  bool has_serf_peers_;
  std::array<std::byte, extension_header_bytes + member_ids_bytes_max> buffer_;
  Writer out_;
};

}  // namespace starling
