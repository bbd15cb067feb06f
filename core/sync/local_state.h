// Serializes the local push/pull state: the header, every listed node, and Serf's state.
//
// protocol/memberlist section 6.11, protocol/serf section 7. The state is built at one instant, so
// counts and contents agree however long sending takes. Every shard writes a part with its own
// members, and shard 0 combines the parts. If the state would exceed the size that peers accept
// (EngineOptions::state_limits), it contains the local members and a random sample of the others.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Selects the contents of a push/pull state.
struct LocalStateOptions {
  bool join = false;
  bool events_only = false;  // no members
  bool partial = false;      // a sample of a large table suffices: the peer continues with digests
  bool without_digests = false;  // the requester cannot use digests and needs the whole table
  Instant now{};                 // for the ages of Serf copies
  bool response = false;
  Slot requester = no_slot;  // a sample includes this member, as evidence that its join succeeded
};
// A table up to this size is sent in full even to peers that need only a sample.
inline constexpr std::uint32_t partial_nodes_max = 1'024;

// Builds the push/pull message in `buffer`, starting with the type byte. Returns an empty span if
// it does not fit. It contains this shard's part, which is first written to `part_buffer`, and the
// gathered parts of the other shards.
Bytes build_push_pull(SyncState& sync, const LocalStateOptions& contents, MutableBytes part_buffer,
                      MutableBytes buffer);
// Writes this shard's part of the message. The part is limited to a share of the size that peers
// accept, proportional to the shard's members. See LocalStateOptions for `partial`.
LocalStatePart write_local_state_part(ShardState& shard, bool partial, MutableBytes buffer,
                                      Slot requester = no_slot);

}  // namespace starling
