#include "agent/status/path_query.h"

#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

PathReportMessage indirect_report() {
  const std::string address(16, '\x20');
  return {.id = 0x0102030405060708,
          .report = {.observed = true,
                     .state = PathState::indirect,
                     .detect_in_effect = 1500ms,
                     .round_trip = 3ms,
                     .heartbeat_loss_percent = 100,
                     .relay = {IpAddress(as_bytes(address)), 7946}}};
}

struct PathQueryNode : EngineFixture {
  DirectDispatcher dispatcher;
  PathResponder responder{engine->member().context(), dispatcher};
  PathQuery query;
  int requests_to_drop = 0;
  std::vector<std::string> received;
  std::optional<std::vector<ObserverPath>> result;

  PathQueryNode(const std::string& name, Duration timeout)
      : EngineFixture(name),
        dispatcher(engine->member().context()),
        query(*engine, dispatcher, timeout) {
    // Requests then reach on_event, which can drop them.
    engine->member().direct().read({DirectMessageKind::path_request}, {});
    on_event = [this](const Event& event) {
      const auto* const message = event.as<events::DirectMessage>();
      if (message == nullptr) return;
      received.emplace_back(as_text(message->content));
      if (requests_to_drop-- <= 0) dispatcher.take(*message);
    };
  }
  void ask(std::vector<ObserverPath> paths) {
    query.ask("x", std::move(paths), [this](std::vector<ObserverPath> got) { result = got; });
  }
};

// The timeout is longer than the wait, so a call completes only through its reports.
class TwoWithPathQuery : public testing::Test {
 protected:
  void SetUp() override {
    a_.engine->commands().send(commands::Join{.at = b_.engine->transport().bound()},
                               [](const events::Done&) {});
    ASSERT_TRUE(run_until([&] { return a_.joined.size() == 2 && b_.joined.size() == 2; }));
  }
  bool run_until(const std::function<bool()>& done) {
    return a_.run_until([&] {
      b_.loop.run_once(5ms);
      return done();
    });
  }
  PathQueryNode a_{"a", 1h}, b_{"b", 1h};
};

TEST_F(TwoWithPathQuery, LostRequestIsRepeatedAndLastReportCompletesCall) {
  b_.requests_to_drop = 1;
  a_.ask({{.observer = "a", .report = indirect_report().report}, {.observer = "b"}});
  ASSERT_TRUE(run_until([&] { return a_.result.has_value(); }));
  EXPECT_EQ(a_.result->at(0).report, indirect_report().report);
  EXPECT_EQ(a_.result->at(1).report, PathReport{}) << "b does not observe x";
  ASSERT_GE(b_.received.size(), 2U);
  EXPECT_GE(b_.received[0].size(), encode_fields(indirect_report()).size());
}

TEST_F(TwoWithPathQuery, UnpaddedRequestGetsNoReport) {
  const auto request = [](std::uint64_t id) {
    return encode_fields(PathRequestMessage{.id = id, .member = "x"});
  };
  std::string unpadded = request(1);
  unpadded.pop_back();
  const Endpoint from = a_.engine->transport().bound();
  b_.dispatcher.take({.at = from, .content = as_bytes(unpadded)});
  b_.dispatcher.take({.at = from, .content = as_bytes(request(2))});
  ASSERT_TRUE(run_until([&] { return !a_.received.empty(); }));
  EXPECT_EQ(read_message<PathReportMessage>(as_bytes(a_.received[0]))->id, 2U);
}

TEST(PathQuery, SilentObserverHasNoReportAfterTimeoutDespiteForgedReport) {
  PathQueryNode a("a", 20ms);
  a.ask({{.observer = "b"}});
  a.dispatcher.take({.content = as_bytes(encode_fields(indirect_report()))});
  ASSERT_TRUE(a.run_until([&] { return a.result.has_value(); }));
  EXPECT_FALSE(a.result->at(0).report);
}

TEST(PathQuery, CompletesAtOnceWithoutMissingReportOrAboveLimit) {
  PathQueryNode a("a", 1h);
  a.ask({});
  EXPECT_TRUE(std::exchange(a.result, std::nullopt));
  for (std::size_t i = 0; i < PathQuery::open_max; ++i) a.ask({{.observer = "b"}});
  EXPECT_FALSE(a.result);
  a.ask({{.observer = "b"}});
  EXPECT_TRUE(a.result);
}

}  // namespace
}  // namespace starling::agent
