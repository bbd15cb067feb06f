// Pulls the member table of a starling peer (core/digest/pull.h), and serves such pulls.
//
// Each shard pulls its own range of keys, and shard 0 collects the outcomes. A request is routed to
// the owner of its first key, and a response to the shard in the top byte of its id. A message that
// a full shard queue drops is therefore like a lost datagram.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Starts a pull on all shards. None may be running. Calls on_pull_ended() (digest_sync.h) after the
// last has ended. Shard 0 only.
void begin_pull(SyncState& sync, Instant now, const PullSource& source);
// Sends the requests that are due. This is the handler of SyncTimer::pull.
void continue_pull(SyncState& sync, Instant now);
void on_pull_start(SyncState& sync, Instant now, const sync_messages::PullStart& start);
void on_pull_end(SyncState& sync, Instant now, ShardId from, const sync_messages::PullEnd& end);

// Asks a peer which of up to 64 failed members of this shard have left. Digests cover only live
// members, so a node that has missed a leave would otherwise show a failure for a day.
void request_left_members(SyncState& sync, const sync_messages::AskLeft& ask);
void serve_left_members(SyncState& sync, Instant now, const sync_messages::ServeLeft& request);

void send_sync(ShardState& shard, const Endpoint& to, const SyncMessage& message);

}  // namespace starling
