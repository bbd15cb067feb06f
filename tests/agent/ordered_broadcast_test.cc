#include "agent/ordered_broadcast.h"

#include "tests/agent/service_fixture.h"

namespace starling::agent {
namespace {

TEST(OrderedBroadcast, RoutesEachInputToItsComponent) {
  BackendFixture f("a");
  EXPECT_FALSE(f.ordered_broadcast.take(events::User{.name = "deploy"}))
      << "the event has no stamp";
  f.ordered_broadcast.take(events::DirectMessage{.content = as_bytes("?")});  // unknown kind
  std::string error;
  f.ordered_broadcast.publish({.name = "x", .order = "sorted"}, {},
                              [&](const Published&, const std::string& why) { error = why; });
  EXPECT_NE(error.find("unknown order"), std::string::npos);
  Tags numbers;
  f.ordered_broadcast.add_stats(numbers);
  EXPECT_FALSE(numbers.contains("sequencer"));
  f.ordered_broadcast.stop();
}

}  // namespace
}  // namespace starling::agent
