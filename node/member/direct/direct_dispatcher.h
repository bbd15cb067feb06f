// Sends and dispatches direct messages (wire/direct_message.h) between members.
//
// Each received message goes to the reader registered for its kind. Delivery is best effort: a
// message can be lost in the network, or dropped locally while the engine is overloaded. Owned by
// Member; control thread only.
#pragma once

#include <functional>
#include <initializer_list>
#include <map>

#include "core/api/direct_sender.h"
#include "node/member/commands/context.h"

namespace starling::member {

class DirectDispatcher final : public DirectSender {
 public:
  // `message` begins with its kind and is valid only during the call.
  using Reader = std::function<void(const ReplyTo& from, Bytes message)>;

  // `context` must outlive the dispatcher.
  explicit DirectDispatcher(Context& context) : context_(context) {}

  // Registers `reader` for these kinds. An empty reader unregisters them.
  void read(std::initializer_list<DirectMessageKind> kinds, const Reader& reader);
  // Dispatches a message from the engine. Returns false for oversized messages and unregistered
  // kinds, which newer versions may send.
  bool take(const events::DirectMessage& message);

  void send(std::string_view member, Bytes message) override;
  void send_to_random_peer(Bytes message) override;
  void reply(const ReplyTo& requester, Bytes message) override;

 private:
  Context& context_;
  std::map<DirectMessageKind, Reader> readers_;
};

}  // namespace starling::member
