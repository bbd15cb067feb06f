#include "agent/cluster/direct_dispatcher.h"

namespace starling::agent {

void DirectDispatcher::read(std::initializer_list<DirectMessageKind> kinds, const Reader& reader) {
  for (const DirectMessageKind kind : kinds) readers_[kind] = reader;
}

void DirectDispatcher::take(const events::DirectMessage& message) const {
  // Readers limit a response to the length of its request, so an oversized request must not reach
  // them.
  if (message.content.empty() || message.content.size() > direct_message_bytes_max) return;
  const auto reader =
      readers_.find(DirectMessageKind{std::to_integer<std::uint8_t>(message.content[0])});
  if (reader == readers_.end()) return;
  reader->second({.at = message.at, .cookie = message.cookie, .proven = message.proven},
                 message.content);
}

void DirectDispatcher::send(std::string_view member, Bytes message) {
  if (member.empty()) return;  // an empty name would select a random peer
  engine_.send_best_effort(commands::DirectMessage{.to = member, .at = {}, .content = message});
}

void DirectDispatcher::send_to_random_peer(Bytes message) {
  engine_.send_best_effort(commands::DirectMessage{.to = {}, .at = {}, .content = message});
}

void DirectDispatcher::reply(const ReplyTo& requester, Bytes message) {
  engine_.send_best_effort(commands::DirectMessage{
      .to = {}, .at = requester.at, .echoed_cookie = requester.cookie, .content = message});
}

}  // namespace starling::agent
