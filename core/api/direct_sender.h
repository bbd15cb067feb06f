// The interface through which the state machines in node/order/ and node/kv/ send direct messages.
//
// The agent implements it with commands::DirectMessage. Tests and the simulator drop, duplicate and
// reorder messages. Called on the application's thread.
#pragma once

#include <string_view>

#include "wire/base/types.h"
#include "wire/digest_summary.h"
#include "wire/direct_message.h"

namespace starling {

// The return address of a received message.
struct ReplyTo {
  Endpoint at;
  SyncCookie cookie{};
  // True if the sender has proved, by echoing a cookie, that it receives packets at this address.
  // If false, a response must not be larger than the request.
  bool proven = false;
  bool fleet = false, narrow = false, progress = false;  // see commands::DirectMessage
};

class DirectSender {
 public:
  virtual ~DirectSender() = default;
  // Messages have at most direct_message_bytes_max bytes. Delivery is best effort.
  virtual void send(std::string_view member, Bytes message) = 0;
  virtual void send_to_random_peer(Bytes message) = 0;  // a random starling peer
  virtual void reply(const ReplyTo& requester, Bytes message) = 0;
};

}  // namespace starling
