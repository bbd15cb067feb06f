#include "node/member/commands/timers.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

TEST(Timers, RunInOrderAndDeferThoseAddedByCallbacks) {
  MemberFixture f("a");
  Timers timers(f);
  std::string ran;
  timers.after(1s, [&] { ran += "late"; });
  timers.after(0s, [&] { ran += 'b'; });
  timers.after(-1s, [&] {
    ran += 'a';
    timers.after(-1s, [&] { ran += 'c'; });
  });
  timers.cancel(timers.after(0s, [&] { ran += "canceled"; }));
  timers.run();
  EXPECT_EQ(ran, "ab");
  timers.run();
  EXPECT_EQ(ran, "abc");
  EXPECT_EQ(timers.next(), f.now() + 1s);
}

}  // namespace
}  // namespace starling::member
