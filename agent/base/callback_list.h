// A list of callbacks. Each stays registered for the lifetime of its CallbackHandle.
//
// Not thread-safe. A running callback may add callbacks and destroy other handles, but not its own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

namespace starling::agent {

// Unregisters a callback when destroyed. May outlive the CallbackList. Move-only.
class CallbackHandle {
 public:
  CallbackHandle() = default;
  explicit CallbackHandle(std::function<void()> leave) : leave_(std::move(leave)) {}
  CallbackHandle(CallbackHandle&& other) noexcept : leave_(std::exchange(other.leave_, nullptr)) {}
  CallbackHandle& operator=(CallbackHandle&& other) noexcept {
    std::swap(leave_, other.leave_);
    return *this;
  }
  ~CallbackHandle() {
    if (leave_) leave_();
  }

 private:
  std::function<void()> leave_;
};

template <class... What>
class CallbackList {
 public:
  using Listener = std::function<void(What...)>;

  [[nodiscard]] CallbackHandle add(Listener listener) {
    const std::uint64_t number = ++last_;
    listeners_->emplace(number, std::move(listener));
    return CallbackHandle([number, weak = std::weak_ptr(listeners_)] {
      if (const auto there = weak.lock()) there->erase(number);
    });
  }
  bool empty() const { return listeners_->empty(); }
  void notify(What... what) const {
    for (auto at = listeners_->begin(); at != listeners_->end();
         at = listeners_->upper_bound(at->first)) {
      at->second(what...);
    }
  }

 private:
  std::shared_ptr<std::map<std::uint64_t, Listener>> listeners_ =
      std::make_shared<std::map<std::uint64_t, Listener>>();
  std::uint64_t last_ = 0;
};

}  // namespace starling::agent
