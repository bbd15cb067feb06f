#include "agent/base/background_call.h"

#include <mutex>

#include "io/thread/thread.h"

namespace starling::agent {

struct BackgroundCall::Shared {
  std::mutex mutex;
  EventLoop* loop = nullptr;  // null once the call is destroyed; guarded by `mutex`
};

BackgroundCall::BackgroundCall(EventLoop& loop) : shared_(std::make_shared<Shared>()) {
  shared_->loop = &loop;
}

BackgroundCall::~BackgroundCall() {
  const std::lock_guard guard(shared_->mutex);
  shared_->loop = nullptr;
}

std::expected<void, std::string> BackgroundCall::start(std::function<EventLoop::Callback()> work) {
  auto thread = io::Thread::start_without_signals([shared = shared_, work = std::move(work)] {
    const EventLoop::Callback then = work();
    const std::lock_guard guard(shared->mutex);
    // Only the control thread clears the pointer, so it reads it without the mutex.
    if (shared->loop != nullptr)
      shared->loop->post([shared, then] {
        if (shared->loop != nullptr) then();
      });
  });
  if (!thread) return std::unexpected(thread.error());
  thread->detach();
  return {};
}

}  // namespace starling::agent
