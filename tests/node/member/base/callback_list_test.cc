#include "node/member/base/callback_list.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(CallbackList, CallsCallbackWhileHandleExists) {
  std::string calls;
  std::optional<CallbackHandle> late;
  {
    CallbackList<int> callbacks;
    EXPECT_TRUE(callbacks.empty());
    CallbackHandle first =
        callbacks.add([&](int number) { calls += "a" + std::to_string(number); });
    CallbackHandle second =
        callbacks.add([&](int number) { calls += "b" + std::to_string(number); });
    callbacks.notify(1);
    first = CallbackHandle();
    callbacks.notify(2);
    late = std::move(second);
    callbacks.notify(3);
  }
  late.reset();  // the list is already destroyed
  EXPECT_EQ(calls, "a1b1b2b3");
}

TEST(CallbackList, CallbacksMayAddAndRemoveOthers) {
  CallbackList<> callbacks;
  int calls = 0;
  std::optional<CallbackHandle> next, added;
  const CallbackHandle first = callbacks.add([&] {
    next.reset();
    if (!added) added = callbacks.add([&] { calls += 100; });
    ++calls;
  });
  next = callbacks.add([&] { calls += 10; });
  callbacks.notify();
  EXPECT_EQ(calls, 101);
}

}  // namespace
}  // namespace starling::member
