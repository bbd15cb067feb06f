// A list of callbacks. Each stays registered for the lifetime of its CallbackHandle.
//
// Not thread-safe. A running callback may add callbacks and destroy other handles, but not its own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

namespace starling::member {

// Unregisters a callback when destroyed. May outlive the CallbackList. Move-only.
class CallbackHandle {
 public:
  CallbackHandle() = default;
  explicit CallbackHandle(std::function<void()> unregister) : unregister_(std::move(unregister)) {}
  CallbackHandle(CallbackHandle&& other) noexcept
      : unregister_(std::exchange(other.unregister_, nullptr)) {}
  CallbackHandle& operator=(CallbackHandle&& other) noexcept {
    std::swap(unregister_, other.unregister_);
    return *this;
  }
  ~CallbackHandle() {
    if (unregister_) unregister_();
  }

 private:
  std::function<void()> unregister_;
};

template <class... Args>
class CallbackList {
 public:
  using Callback = std::function<void(Args...)>;

  [[nodiscard]] CallbackHandle add(Callback callback) {
    const std::uint64_t number = ++last_;
    callbacks_->emplace(number, std::move(callback));
    return CallbackHandle([number, weak = std::weak_ptr(callbacks_)] {
      if (const auto alive = weak.lock()) alive->erase(number);
    });
  }
  bool empty() const { return callbacks_->empty(); }
  void notify(Args... args) const {
    for (auto at = callbacks_->begin(); at != callbacks_->end();
         at = callbacks_->upper_bound(at->first)) {
      at->second(args...);
    }
  }

 private:
  std::shared_ptr<std::map<std::uint64_t, Callback>> callbacks_ =
      std::make_shared<std::map<std::uint64_t, Callback>>();
  std::uint64_t last_ = 0;
};

}  // namespace starling::member
