#include "agent/api/single_event.h"

#include "tests/agent/service_fixture.h"

namespace starling::agent {
namespace {

// The second event has to wait, because the first uses all the space for large payloads.
TEST(SingleEvent, EveryEventGetsOneResultEvenIfItHasToWait) {
  BackendFixture f("a");
  std::vector<std::string> errors;
  const auto done = [&](const Error& error, std::string_view) { errors.push_back(error.text); };
  send_single_event(f.service, {.name = "e", .payload = {}, .gossip = "nonsense"}, done);
  ASSERT_EQ(errors.size(), 1U);
  EXPECT_TRUE(errors[0].starts_with("Unknown gossip rule"));
  errors.clear();
  for (int i = 0; i < 2; ++i) {
    send_single_event(f.service, {.name = "e", .payload = std::string(16U << 20, 'x')}, done);
  }
  ASSERT_TRUE(f.run_until([&] { return errors.size() == 2; }));
  EXPECT_EQ(errors, (std::vector<std::string>{"", ""}));
}

}  // namespace
}  // namespace starling::agent
