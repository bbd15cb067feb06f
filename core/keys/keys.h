// Changes of the keyring and of the label at run time.
//
// See protocol/serf section 11 and protocol/memberlist section 18. Shard 0 validates a change and
// sends its whole keyring to the other shards, so a lost shard message only needs a retry. The
// command completes when every shard uses the new keys. A packet is decrypted with the keys in use
// when it is processed, and a stream frame with those in use when it is complete, so a change loses
// neither. Key schedules are preallocated.
//
// This is the only header that other directories use; see state/component.h.
#pragma once

#include "core/api/commands.h"
#include "core/state/component.h"

namespace starling {

struct KeyState;

Component<KeyState> make_keys(const ComponentSetup& setup);
void on_shard_message(KeyState& keys, Instant now, ShardId from, Bytes record);

// Executes commands::ChangeKeys on shard 0, one change at a time. Errors use Serf's messages.
void change_keys(KeyState& keys, Instant now, std::uint64_t request_id,
                 const commands::ChangeKeys& command);
// Executes commands::SetLabel on shard 0.
void set_label(KeyState& keys, Instant now, std::uint64_t request_id,
               const commands::SetLabel& command);

}  // namespace starling
