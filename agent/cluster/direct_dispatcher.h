// Sends and dispatches direct messages (wire/direct_message.h) between agents.
//
// Each received message goes to the reader registered for its kind. Delivery is best effort: a
// message can be lost in the network, or dropped locally while the engine is overloaded. Owned by
// the agent; control thread only.
#pragma once

#include <functional>
#include <initializer_list>
#include <map>

#include "agent/cluster/engine_runner.h"
#include "core/api/direct_sender.h"

namespace starling::agent {

class DirectDispatcher final : public DirectSender {
 public:
  // `message` begins with its kind and is valid only during the call.
  using Reader = std::function<void(const ReplyTo& from, Bytes message)>;

  // The engine must outlive the dispatcher.
  explicit DirectDispatcher(EngineRunner& engine) : engine_(engine) {}

  // Registers `reader` for these kinds.
  void read(std::initializer_list<DirectMessageKind> kinds, const Reader& reader);
  // Dispatches a message from the engine. Drops oversized messages and unregistered kinds, which
  // newer versions may send.
  void take(const events::DirectMessage& message) const;

  void send(std::string_view member, Bytes message) override;
  void send_to_random_peer(Bytes message) override;
  void reply(const ReplyTo& requester, Bytes message) override;

 private:
  EngineRunner& engine_;
  std::map<DirectMessageKind, Reader> readers_;
};

}  // namespace starling::agent
