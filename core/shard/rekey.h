// Keyring changes at run time.
//
// See protocol/serf section 11 and protocol/memberlist section 18. Shard 0 validates a change and
// sends its whole keyring to the other shards, so a lost shard message only needs a retry. The
// command completes when every shard uses the new keys. A packet is decrypted with the keys in use
// when it is processed, and a stream frame with those in use when it is complete, so a change loses
// neither. Key schedules are preallocated.
//
// A new primary key also changes the digest (core/digest/symbol.h), which is rebuilt in batches of
// rows. Until the rebuild ends, the node exchanges full states. It also starts no digest exchange
// for one push/pull interval, because its peers change their keys at about the same time.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_state.h"

namespace starling {

// Executes commands::ChangeKeys on shard 0, one change at a time. Errors use Serf's messages.
void change_keys(ShardState& shard, Instant now, std::uint64_t request_id,
                 const commands::ChangeKeys& command);
// On the other shards: installs the keyring from shard 0 and acknowledges it.
void install_shard_keys(ShardState& shard, Instant now, ShardId from,
                        const shard_messages::Keys& message);
// On shard 0: records that shard `from` uses the new keyring.
void on_shard_keys_installed(ShardState& shard, Instant now, ShardId from,
                             const shard_messages::KeysApplied& message);

// Adds the next batch of rows to the digest for the new key. Rearms its timer while rows remain.
void rekey_digest_more(ShardState& shard, Instant now);

}  // namespace starling
