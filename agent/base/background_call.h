// BackgroundCall: runs one function that may block, such as a read from a frozen disk, on a thread
// of its own. Control thread only.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "agent/base/event_loop.h"

namespace starling::agent {

class BackgroundCall {
 public:
  // `loop` must outlive this object.
  explicit BackgroundCall(EventLoop& loop);
  // Leaves a running function behind, and discards its result.
  ~BackgroundCall();
  BackgroundCall(const BackgroundCall&) = delete;
  BackgroundCall& operator=(const BackgroundCall&) = delete;

  // Runs `work`, which must own all that it uses, and then on the loop the callback that it
  // returns. Fails if the system cannot create a thread.
  std::expected<void, std::string> start(std::function<EventLoop::Callback()> work);

 private:
  struct Shared;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace starling::agent
