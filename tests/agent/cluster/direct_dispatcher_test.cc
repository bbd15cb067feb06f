#include "agent/cluster/direct_dispatcher.h"

#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

struct ReceivedDirectMessage {
  ReplyTo from;
  std::string message;
};

// An engine with a dispatcher that records the messages it receives.
struct DispatcherFixture : EngineFixture {
  DirectDispatcher dispatcher;
  std::vector<ReceivedDirectMessage> received;

  explicit DispatcherFixture(const std::string& name) : EngineFixture(name), dispatcher(*engine) {
    dispatcher.read({DirectMessageKind::head_notice}, [this](const ReplyTo& from, Bytes message) {
      received.push_back({from, std::string(as_text(message))});
    });
    on_event = [this](const Event& event) {
      if (const auto* message = event.as<events::DirectMessage>()) dispatcher.take(*message);
    };
  }
};

const std::string hello = "\x0ehello";  // 14: head_notice

TEST(DirectDispatcher, CarriesMessagesBetweenAgents) {
  DispatcherFixture a("a"), b("b");
  a.engine->send(commands::Join{.at = b.engine->transport().bound()}, [](const events::Done&) {});
  const auto both_until = [&](auto done) {
    return a.run_until([&] {
      b.loop.run_once(std::chrono::milliseconds(5));
      return done();
    });
  };
  ASSERT_TRUE(both_until([&] { return a.joined.size() == 2 && b.joined.size() == 2; }));
  a.dispatcher.send("b", as_bytes(hello));
  ASSERT_TRUE(both_until([&] { return b.received.size() == 1; }));
  EXPECT_EQ(b.received[0].message, hello);
  EXPECT_EQ(b.received[0].from.at, a.engine->transport().bound());
  EXPECT_FALSE(b.received[0].from.proven);
  b.dispatcher.reply(b.received[0].from, as_bytes(hello));
  ASSERT_TRUE(both_until([&] { return a.received.size() == 1; }));
  EXPECT_TRUE(a.received[0].from.proven) << "the response echoed the cookie";
  a.dispatcher.send_to_random_peer(as_bytes(hello));
  ASSERT_TRUE(both_until([&] { return b.received.size() == 2; }));
}

TEST(DirectDispatcher, DropsUnknownEmptyAndOversizedMessages) {
  DispatcherFixture a("a");
  a.dispatcher.take({.content = as_bytes(hello)});
  a.dispatcher.take({.content = as_bytes("\x63 of a newer member")});
  a.dispatcher.take({.content = {}});
  std::string longest = hello + std::string(direct_message_bytes_max - hello.size(), 'x');
  a.dispatcher.take({.content = as_bytes(longest)});
  EXPECT_EQ(a.received.size(), 2U);
  longest += 'x';
  a.dispatcher.take({.content = as_bytes(longest)});
  a.dispatcher.send("", as_bytes(hello));
  EXPECT_EQ(a.received.size(), 2U);
}

}  // namespace
}  // namespace starling::agent
