#include "agent/base/callback_list.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(CallbackList, CallsCallbackWhileHandleExists) {
  std::string heard;
  std::optional<CallbackHandle> late;
  {
    CallbackList<int> listeners;
    EXPECT_TRUE(listeners.empty());
    CallbackHandle first =
        listeners.add([&](int number) { heard += "a" + std::to_string(number); });
    CallbackHandle second =
        listeners.add([&](int number) { heard += "b" + std::to_string(number); });
    listeners.notify(1);
    first = CallbackHandle();
    listeners.notify(2);
    late = std::move(second);
    listeners.notify(3);
  }
  late.reset();  // the list is already destroyed
  EXPECT_EQ(heard, "a1b1b2b3");
}

TEST(CallbackList, CallbacksMayAddAndRemoveOthers) {
  CallbackList<> listeners;
  int heard = 0;
  std::optional<CallbackHandle> next, added;
  const CallbackHandle first = listeners.add([&] {
    next.reset();
    if (!added) added = listeners.add([&] { heard += 100; });
    ++heard;
  });
  next = listeners.add([&] { heard += 10; });
  listeners.notify();
  EXPECT_EQ(heard, 101);
}

}  // namespace
}  // namespace starling::agent
