#include "node/member/direct/direct_dispatcher.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

struct ReceivedDirectMessage {
  ReplyTo from;
  std::string message;
};

// An engine with a dispatcher that records the messages it receives.
struct DispatcherFixture : MemberFixture {
  DirectDispatcher& dispatcher = member().direct();
  std::vector<ReceivedDirectMessage> received;

  explicit DispatcherFixture(const std::string& name) : MemberFixture(name) {
    dispatcher.read({DirectMessageKind::head_notice}, [this](const ReplyTo& from, Bytes message) {
      received.push_back({from, std::string(as_text(message))});
    });
  }
};

const std::string hello = "\x0ehello";  // 14: head_notice

TEST(DirectDispatcher, CarriesMessagesBetweenMembers) {
  DispatcherFixture a("a"), b("b");
  ASSERT_EQ(a.join(b), "");
  ASSERT_TRUE(a.run_until([&] { return a.mirror.size() == 2 && b.mirror.size() == 2; }));
  a.dispatcher.send("b", as_bytes(hello));
  ASSERT_TRUE(a.run_until([&] { return b.received.size() == 1; }));
  EXPECT_EQ(b.received[0].message, hello);
  EXPECT_EQ(b.received[0].from.at, a.endpoint());
  EXPECT_FALSE(b.received[0].from.proven);
  b.dispatcher.reply(b.received[0].from, as_bytes(hello));
  ASSERT_TRUE(a.run_until([&] { return a.received.size() == 1; }));
  EXPECT_TRUE(a.received[0].from.proven) << "the response echoed the cookie";
  a.dispatcher.send_to_random_peer(as_bytes(hello));
  ASSERT_TRUE(a.run_until([&] { return b.received.size() == 2; }));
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
}  // namespace starling::member
