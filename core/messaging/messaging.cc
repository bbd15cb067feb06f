#include "core/messaging/messaging.h"
#include "core/messaging/delegate.h"
#include "core/messaging/inbox.h"
#include "core/messaging/sender.h"

namespace starling {

namespace {

template <class... Kinds>
bool is_one_of(const commands::Any& command) {
  return (std::holds_alternative<Kinds>(command) || ...);
}

}  // namespace

bool protocol_supports(ClusterProtocol protocol, const commands::Any& command) {
  if (protocol == ClusterProtocol::serf) {
    return !is_one_of<commands::Broadcast, commands::SetLocalState>(command);
  }
  return !is_one_of<commands::Announce, commands::ForceLeave, commands::UserEvent,
                    commands::Coordinate, commands::Query, commands::Respond, commands::Acknowledge,
                    commands::EndQuery, commands::OfferQuery, commands::TraceEvent,
                    commands::DirectMessage>(command);
}

struct MessagingState final : PayloadListener {
  MessagingState(const ComponentSetup& setup, SyncState& sync)
      : inbox(setup.arena, setup.shard),
        sender(setup.shard, sync),
        delegate(setup.arena, setup.shard) {
    setup.shard.payload_listener = this;
  }

  bool accepts_size(const PayloadStream& stream) const override {
    return inbox.accepts_size(stream);
  }
  void on_payload_part(const PayloadStream& stream, Bytes part) override {
    inbox.append(stream, part);
  }
  PayloadReceipt on_payload_end(Instant now, const PayloadStream& stream) override {
    return inbox.finish(now, stream);
  }
  void on_session_end(std::uint32_t session) override { inbox.discard(session); }
  Bytes application_state() const override { return delegate.state(); }

  MessageInbox inbox;
  MessageSender sender;
  MemberlistDelegate delegate;
};

ComponentNeeds messaging_needs(const EngineOptions& options) {
  return {.arena_bytes = MessageInbox::footprint(options) + MemberlistDelegate::footprint(options)};
}

Component<MessagingState> make_messaging(const ComponentSetup& setup, SyncState& sync) {
  return own_component(std::make_unique<MessagingState>(setup, sync));
}

void on_shard_message(MessagingState& messaging, Instant now, ShardId, Bytes record) {
  std::visit([&](const auto& message) { messaging.sender.send_reliable(now, message); },
             messaging_messages::Codec::read(record));
}

void send_application_message(MessagingState& messaging, Instant now, std::uint64_t request_id,
                              const commands::SendMessage& command) {
  messaging.sender.send(now, request_id, command);
}

void queue_broadcast(MessagingState& messaging, Instant now, std::uint64_t request_id,
                     const commands::Broadcast& command) {
  messaging.delegate.broadcast(now, request_id, command);
}

void set_application_state(MessagingState& messaging, Instant now, std::uint64_t request_id,
                           const commands::SetLocalState& command) {
  messaging.delegate.set_state(now, request_id, command);
}

bool apply_application_message(MessagingState& messaging, Instant now, Bytes message,
                               const Endpoint& from) {
  return messaging.inbox.on_datagram(now, message, from);
}

}  // namespace starling
