// What parts of this agent say to the same parts of others, as notes (wire/direct_message.h).
//
// The engine carries notes; here each kind goes to the part that reads it, and all of them write
// through the same Post. A note may be lost on its way, and here too, while the engine has too much
// to do. Owned by the agent, control thread only.
#pragma once

#include <functional>
#include <initializer_list>
#include <map>

#include "agent/cluster/engine_runner.h"
#include "order/direct_sender.h"

namespace starling::agent {

class DirectDispatcher final : public order::DirectSender {
 public:
  // `note` begins with its kind, and is gone when the call returns.
  using Reader = std::function<void(const order::ReplyTo& from, Bytes note)>;

  // The engine outlives the desk.
  explicit DirectDispatcher(EngineRunner& engine) : engine_(engine) {}

  // These kinds go to `reader` from now on.
  void read(std::initializer_list<DirectMessageKind> kinds, const Reader& reader);
  // From the engine. Of a kind that nobody reads: a newer member's. One that is longer than members
  // make them is dropped.
  void take(const events::DirectMessage& note) const;

  void send(std::string_view member, Bytes note) override;
  void send_to_anybody(Bytes note) override;
  void answer(const order::ReplyTo& asker, Bytes note) override;

 private:
  EngineRunner& engine_;
  std::map<DirectMessageKind, Reader> readers_;
};

}  // namespace starling::agent
