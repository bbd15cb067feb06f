// Decides which streams get a session when many come: so that a peer that opens streams and asks
// for nothing keeps nobody else out, neither from a session nor in the backlog of a port without a
// free row.
//
// An honest request is whole within milliseconds, and who sends a large one sends on. So each
// source has a share of the sessions (CapacityOptions::source_streams, which several sources divide
// when sessions get scarce). A stream beyond it ends soon after it falls silent, and each one that
// comes then ends the one that was silent for longest. Of a source within its share, a stream has
// an eighth of the usual time while no more than an eighth of the sessions is left. What comes in
// one burst may be more than the share for a moment: a cluster that starts behind one address is no
// flood.
//
// Decisions only; streams.cc carries them out. All of them look at every session once.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// The stream that ends before one of `source` is taken; nullptr: none has to.
Session* in_the_way(ShardState& shard, Instant now, const IpAddress& source);
// When a stream that waits for the rest of its request is to be looked at again.
Instant next_look(const ShardState& shard, Instant now, const Session& session);
// True: such a stream has to end although it is not due.
bool overdue(const ShardState& shard, Instant now, const Session& session);
// Frames that are not whole yet share CapacityOptions::stream_frames_bytes_max. When `bytes` more
// of `session` would go beyond it: the stream that ends, which may be the session itself; the
// silent first, then the slowest. nullptr: there is room, or nobody but streams that we dialled.
Session* in_the_way_of_frame(ShardState& shard, Instant now, const Session& session,
                             std::size_t bytes);
// Whether one of the few images of our state is free for this session. The last one is for a source
// that has none: who asks and does not read cannot hold them all.
bool has_local_state_for(ShardState& shard, const Session& session);
// When a session that waits for one asks again: after 5 ms with the usual time-out, and no later
// than it is due.
Instant next_local_state_attempt(const ShardState& shard, Instant now, const Session& session);
// Some bytes came. Those that drip are as good as none.
void note_heard(Session& session, Instant now, Bytes bytes);

}  // namespace starling
