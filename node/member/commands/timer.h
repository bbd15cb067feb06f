// Timer: a member's timer with a fixed callback, canceled at destruction. Control thread only.
#pragma once

#include "node/member/commands/context.h"

namespace starling::member {

class Timer {
 public:
  // `context` must outlive the timer.
  Timer(Context& context, std::function<void()> callback)
      : context_(context), callback_(std::move(callback)) {}
  ~Timer() { context_.timers.cancel(id_); }
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;

  // Schedule one call, unless an earlier one is scheduled.
  void at(Instant due) {
    if (due >= due_) return;
    context_.timers.cancel(id_);
    due_ = due;
    id_ = context_.timers.at(due, [this] {
      due_ = Instant::max();
      std::function<void()>{callback_}();  // a copy, because the call may destroy this timer
    });
  }
  void after(Duration delay) { at(context_.host.now() + delay); }

 private:
  Context& context_;
  const std::function<void()> callback_;
  Timers::Id id_ = 0;
  Instant due_ = Instant::max();
};

}  // namespace starling::member
