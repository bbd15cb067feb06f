// Changes of the keyring while the engine runs.
//
// protocol/serf section 11, protocol/memberlist section 18. shard 0 decides and hands its
// whole keyring on, so that a record that is lost costs nothing but another try; the command ends
// when every shard works with the new keys. A packet is opened with the keys of the moment it is
// taken, a stream frame with those of the moment it is complete, so a change loses neither. Key
// schedules have their room since the start; nothing is allocated.
//
// Another primary key makes other digests, too (core/digest/symbol.h). They are made anew, a
// portion of the rows at a time; until that is done the node exchanges full states, and for one
// push/pull interval it starts no exchange by digests, because its peers change their key at about
// the same time.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_state.h"

namespace starling {

// Refused with Serf's words; one change at a time.
void change_keys(ShardState& shard, Instant now, std::uint64_t request_id,
                 const commands::ChangeKeys& command);
// Another shard: takes shard 0's keyring and says so.
void take_keys(ShardState& shard, Instant now, ShardId from, const shard_messages::Keys& mail);
// shard 0: `from` works with it.
void keys_taken(ShardState& shard, Instant now, ShardId from,
                const shard_messages::KeysTaken& mail);

// Takes a portion of the rows into the digest of the new key; arms its own timer while more are
// left.
void rekey_digest_more(ShardState& shard, Instant now);

}  // namespace starling
