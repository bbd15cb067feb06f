#include "agent/member_services.h"

#include "tests/agent/service_fixture.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

struct OutcomeErrors final : order::OutcomeListener {
  void on_outcome(std::uint64_t, const order::Outcome& outcome) override {
    errors.emplace_back(outcome.error);
  }
  std::vector<std::string> errors;
};

TEST(MemberServices, LeavesEventsWithoutStampToTheCaller) {
  BackendFixture f("a");
  bool received = false;
  f.on_event = [&](const Event&) { received = true; };
  f.engine->member().route({.what = events::User{.name = "deploy"}});
  EXPECT_TRUE(received);
  MetricSink sink;
  f.member_services.collect(sink);
  Tags numbers = sink.stats();
  EXPECT_FALSE(numbers.contains("sequencer"));
}

// The events exceed the command ring, and every tenth exceeds the size that the ring copies.
TEST(MemberServices, KeepsOrderAndPayloadsWhileTheEngineIsFull) {
  BackendFixture f("a");
  const auto outcomes = std::make_shared<OutcomeErrors>();
  const auto payload_of = [](std::size_t number) {
    return std::string(number % 10 == 9 ? 300'000 : 60'000, static_cast<char>(number));
  };
  constexpr std::size_t events = 150;
  std::size_t published = 0, waits = 0;
  std::function<void()> publish = [&] {
    for (; published < events; ++published) {
      if (!f.service.ordering().has_space()) {
        ++waits;
        return f.service.on_ordering_space(publish);
      }
      const std::string payload = payload_of(published);
      ASSERT_TRUE(f.service.ordering().publish(
          order_now(), {.topic = "web", .name = "e", .payload = as_bytes(payload)}, outcomes, 0));
    }
  };
  publish();
  ASSERT_TRUE(
      f.run_until([&] { return f.ordered.size() == events && outcomes->errors.size() == events; }));
  EXPECT_GT(waits, 0U);
  EXPECT_EQ(outcomes->errors, std::vector<std::string>(events));
  for (std::size_t i = 0; i < events; ++i) EXPECT_TRUE(f.ordered[i].payload == payload_of(i)) << i;
}

TEST(MemberServices, SequencerAdvertisesItselfAndDeliversTheLargestEvent) {
  const test::TemporaryDirectory directory;
  BackendFixture f("a", [&](Config& config) {
    config.sequencer = "all";
    config.journal = directory.path();
  });
  const std::string payload(sequenced_bytes_max - 1, 'x');
  const auto outcomes = std::make_shared<OutcomeErrors>();
  ASSERT_TRUE(f.service.ordering().publish(order_now(),
                                           {.order = Order::total,
                                            .name = "e",
                                            .payload = as_bytes(payload),
                                            .timeout = std::chrono::minutes(1)},
                                           outcomes, 0));
  ASSERT_TRUE(f.run_until([&] { return !f.ordered.empty() && !outcomes->errors.empty(); }));
  EXPECT_EQ(outcomes->errors[0], "");
  EXPECT_TRUE(f.ordered[0].payload == payload);
  EXPECT_TRUE(f.ordered[0].position->verified);
  EXPECT_EQ(f.service.tags().at(order::sequencer_tag), "all");
  EXPECT_TRUE(f.service.tags().contains(order::since_tag));
  MetricSink sink;
  f.member_services.collect(sink);
  Tags numbers = sink.stats();
  EXPECT_EQ(numbers["sequencer"], "serving");
}

}  // namespace
}  // namespace starling::agent
