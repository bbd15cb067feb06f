// The private state of core/keys on one shard.
#pragma once

#include "core/keys/keys.h"
#include "core/keys/messages.h"

namespace starling {

// A keyring change that is being distributed to the other shards.
struct KeyChange {
  std::uint64_t request_id = 0;  // of the waiting command; 0 if none
  std::uint64_t number = 0;      // keyring version
};

struct KeyState {
  explicit KeyState(const ComponentSetup& setup);

  ShardState& shard;

  Keyring keyring;  // the keys that ShardState::cipher uses
  KeyChange change;
  std::array<char, label_bytes_max> label;  // of ShardState::policy, after commands::SetLabel
};

// On the other shards: installs the keyring from shard 0 and acknowledges it.
void install_shard_keys(KeyState& keys, ShardId from, const key_messages::Keys& message);
// On shard 0: records that shard `from` uses the new keyring.
void on_shard_keys_installed(KeyState& keys, Instant now, ShardId from,
                             const key_messages::KeysApplied& message);

}  // namespace starling
