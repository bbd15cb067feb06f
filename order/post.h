// Post: how the machines of this folder talk to those of other nodes.
//
// A port. The agent sends notes with commands::Note and hands over what events::Note brings; tests
// and the simulator lose, repeat and swap them as they like. Owner's thread.
#pragma once

#include <string_view>

#include "wire/base/types.h"
#include "wire/notes.h"
#include "wire/standing.h"

namespace starling::order {

// Who has sent a note, as far as an answer is concerned.
struct Asker {
  Endpoint at;
  SyncCookie cookie{};
  // It has received something at its address. Whoever has not must not be sent more than came.
  bool proven = false;
};

class Post {
 public:
  virtual ~Post() = default;
  // Each takes at most note_bytes_max, and may lose it.
  virtual void send(std::string_view member, Bytes note) = 0;
  virtual void send_to_anybody(Bytes note) = 0;  // a random starling
  virtual void answer(const Asker& asker, Bytes note) = 0;
};

}  // namespace starling::order
