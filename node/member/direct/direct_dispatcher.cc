#include "node/member/direct/direct_dispatcher.h"

namespace starling::member {

void DirectDispatcher::read(std::initializer_list<DirectMessageKind> kinds, const Reader& reader) {
  for (const DirectMessageKind kind : kinds) readers_[kind] = reader;
}

bool DirectDispatcher::take(const events::DirectMessage& message) {
  // Readers limit a response to the length of its request, so an oversized request must not reach
  // them.
  if (message.content.empty() || message.content.size() > direct_message_bytes_max) return false;
  const auto reader =
      readers_.find(DirectMessageKind{std::to_integer<std::uint8_t>(message.content[0])});
  if (reader == readers_.end() || !reader->second) return false;
  reader->second({.at = message.at,
                  .cookie = message.cookie,
                  .proven = message.proven,
                  .fleet = message.fleet},
                 message.content);
  return true;
}

void DirectDispatcher::send(std::string_view member, Bytes message) {
  if (member.empty()) return;  // an empty name would select a random peer
  if (const auto remote = context_.fleet ? context_.fleet->address_of(member) : std::nullopt)
    return reply({.at = *remote, .fleet = true}, message);
  context_.commands.send_best_effort(
      commands::DirectMessage{.to = member, .at = {}, .content = message});
}

void DirectDispatcher::send_to_random_peer(Bytes message) {
  if (const auto remote = context_.fleet ? context_.fleet->random_remote_peer() : std::nullopt)
    return reply({.at = *remote, .fleet = true}, message);
  context_.commands.send_best_effort(
      commands::DirectMessage{.to = {}, .at = {}, .content = message});
}

void DirectDispatcher::reply(const ReplyTo& requester, Bytes message) {
  context_.commands.send_best_effort(commands::DirectMessage{.to = {},
                                                             .at = requester.at,
                                                             .echoed_cookie = requester.cookie,
                                                             .content = message,
                                                             .fleet = requester.fleet,
                                                             .narrow = requester.narrow,
                                                             .progress = requester.progress});
}

}  // namespace starling::member
