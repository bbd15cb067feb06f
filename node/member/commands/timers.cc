#include "node/member/commands/timers.h"

#include <algorithm>

namespace starling::member {

Timers::Id Timers::at(Instant due, std::function<void()> callback) {
  const bool earliest = due < next();
  timers_.insert(std::ranges::upper_bound(timers_, due, {}, &Timer::due),
                 {due, ++last_id_, std::move(callback)});
  if (earliest) host_.request_poll(due);
  return last_id_;
}

Timers::Id Timers::after(Duration delay, std::function<void()> callback) {
  return at(host_.now() + delay, std::move(callback));
}

void Timers::cancel(Id timer) {
  const auto found = std::ranges::find(timers_, timer, &Timer::id);
  if (found != timers_.end()) timers_.erase(found);
}

void Timers::run() {
  if (timers_.empty()) return;
  const Instant now = host_.now();
  const auto existed = [newest = last_id_](const Timer& timer) { return timer.id <= newest; };
  for (;;) {
    const auto first = std::ranges::find_if(timers_, existed);
    if (first == timers_.end() || first->due > now) return;
    const std::function<void()> callback = std::move(first->callback);
    timers_.erase(first);
    callback();
  }
}

}  // namespace starling::member
