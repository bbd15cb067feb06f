// Post: how the machines of this directory talk to those of other nodes.
//
// A port. The agent sends notes with commands::Note and hands over what events::Note brings; tests
// and the simulator lose, repeat and swap them as they like. Owner's thread.
#pragma once

#include <string_view>

#include "wire/base/types.h"
#include "wire/digest_summary.h"
#include "wire/direct_message.h"

namespace starling::order {

// Who has sent a note, as far as an answer is concerned.
struct ReplyTo {
  Endpoint at;
  SyncCookie cookie{};
  // It has received something at its address. Whoever has not must not be sent more than came.
  bool proven = false;
};

class DirectSender {
 public:
  virtual ~DirectSender() = default;
  // Each takes at most direct_message_bytes_max, and may lose it.
  virtual void send(std::string_view member, Bytes note) = 0;
  virtual void send_to_anybody(Bytes note) = 0;  // a random starling
  virtual void answer(const ReplyTo& asker, Bytes note) = 0;
};

}  // namespace starling::order
