// The private state of core/keys on one shard.
#pragma once

#include "core/keys/keys.h"
#include "core/keys/messages.h"
#include "core/sync/sync.h"

namespace starling {

enum class KeyTimer : std::uint32_t {
  digest_rekey,  // adds the next batch of rows to the digest under its new key
  count,
};

// A keyring change that is being distributed to the other shards.
struct KeyChange {
  std::uint64_t request_id = 0;  // of the waiting command; 0 if none
  std::uint64_t number = 0;      // keyring version
};

struct KeyState {
  KeyState(const ComponentSetup& setup, SyncState& its_sync);

  ShardState& shard;
  SyncState& sync;
  const ComponentTimers<KeyTimer> timer;

  Keyring keyring;  // the keys that ShardState::cipher uses
  KeyChange change;
  std::array<char, label_bytes_max> label;  // of ShardState::policy, after commands::SetLabel
};

// On the other shards: installs the keyring from shard 0 and acknowledges it.
void install_shard_keys(KeyState& keys, Instant now, ShardId from,
                        const key_messages::Keys& message);
// On shard 0: records that shard `from` uses the new keyring.
void on_shard_keys_installed(KeyState& keys, Instant now, ShardId from,
                             const key_messages::KeysApplied& message);
// Adds the next batch of rows to the digest for the new key. Rearms its timer while rows remain.
void rekey_digest_more(KeyState& keys, Instant now);

}  // namespace starling
