#include "agent/cluster/direct_dispatcher.h"

namespace starling::agent {

void DirectDispatcher::read(std::initializer_list<DirectMessageKind> kinds, const Reader& reader) {
  for (const DirectMessageKind kind : kinds) readers_[kind] = reader;
}

void DirectDispatcher::take(const events::DirectMessage& note) const {
  // Readers use the request's length to bound their response.
  if (note.content.empty() || note.content.size() > direct_message_bytes_max) return;
  const auto reader =
      readers_.find(DirectMessageKind{std::to_integer<std::uint8_t>(note.content[0])});
  if (reader == readers_.end()) return;
  reader->second({.at = note.at, .cookie = note.cookie, .proven = note.proven}, note.content);
}

void DirectDispatcher::send(std::string_view member, Bytes note) {
  if (member.empty()) return;  // an empty name would select a random peer
  engine_.send_best_effort(commands::DirectMessage{.to = member, .at = {}, .content = note});
}

void DirectDispatcher::send_to_anybody(Bytes note) {
  engine_.send_best_effort(commands::DirectMessage{.to = {}, .at = {}, .content = note});
}

void DirectDispatcher::answer(const order::ReplyTo& asker, Bytes note) {
  engine_.send_best_effort(
      commands::DirectMessage{.to = {}, .at = asker.at, .shown = asker.cookie, .content = note});
}

}  // namespace starling::agent
