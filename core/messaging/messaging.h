// Messaging carries the application's own data: messages to one member (sender.h, inbox.h) and,
// with ClusterProtocol::memberlist, broadcasts and push/pull state (delegate.h). Its arena memory
// stays untouched until a payload is sent or received.
//
// This is the only header that other directories use; see state/component.h.
#pragma once

#include "core/api/commands.h"
#include "core/state/component.h"

namespace starling {

struct SyncState;
struct MessagingState;

ComponentNeeds messaging_needs(const EngineOptions& options);
Component<MessagingState> make_messaging(const ComponentSetup& setup, SyncState& sync);
void on_shard_message(MessagingState& messaging, Instant now, ShardId from, Bytes record);

// Returns whether `command` is available with `protocol`.
bool protocol_supports(ClusterProtocol protocol, const commands::Any& command);

// Handlers for commands that have passed protocol_supports(). SendMessage runs on the shard that
// owns the recipient, and the others on shard 0.
void send_application_message(MessagingState& messaging, Instant now, std::uint64_t request_id,
                              const commands::SendMessage& command);
void queue_broadcast(MessagingState& messaging, Instant now, std::uint64_t request_id,
                     const commands::Broadcast& command);
void set_application_state(MessagingState& messaging, Instant now, std::uint64_t request_id,
                           const commands::SetLocalState& command);

// Handles the body of a user message from a datagram. Returns false if it belongs to Serf.
bool apply_application_message(MessagingState& messaging, Instant now, Bytes message,
                               const Endpoint& from);

}  // namespace starling
