#include "node/fleet/mailbox.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

// Agent 5 sends, and agent 35 receives.
struct MailboxTest : FleetTest {
  static constexpr std::size_t bytes_max = 100'000;

  void SetUp() override {
    FleetTest::SetUp();
    for (const std::size_t agent : {5u, 35u}) open(agent, layout.name_of(agent));
  }
  void open(std::size_t agent, const std::string& name) {
    const auto deliver = [this](const events::Message& message) {
      EXPECT_EQ(message.from, layout.name_of(5));
      EXPECT_TRUE(message.at == address_of(5));
      if (accepts) received.emplace_back(as_text(message.payload));
      return accepts;
    };
    Node& node = cluster.fleet_node(agent);
    boxes.erase(agent);
    boxes.try_emplace(agent, node.channels, node.requests,
                      Mailbox::Options{name, bytes_max, deliver});
  }
  void start(const std::string& to, std::string_view text) {
    boxes.at(5).send(to, as_bytes(text),
                     [this](const Error& error) { results.push_back(error.code); });
  }
  ErrorCode send(const std::string& to, std::string_view text = "x") {
    results.clear();
    start(to, text);
    within(30s, [this] { return !results.empty(); });
    return results.at(0);
  }

  const std::string recipient = layout.name_of(35);
  bool accepts = true;
  std::vector<std::string> received;
  std::vector<ErrorCode> results;
  std::map<std::size_t, Mailbox> boxes;
};

TEST_F(MailboxTest, EachMessageOfABurstHasItsOwnResultDespiteLoss) {
  cluster.world().network().conditions().loss = 0.02;
  std::vector<std::string> texts{"", std::string(bytes_max + 1, 'a'), std::string(bytes_max, 'b'),
                                 "c"};
  for (const std::string& text : texts) start(recipient, text);
  ASSERT_TRUE(within(30s, [&] { return results.size() == texts.size(); }));
  using enum ErrorCode;
  EXPECT_EQ(results, (std::vector{ok, failed, ok, ok}));
  texts.erase(texts.begin() + 1);
  EXPECT_TRUE(received == texts);
}

TEST_F(MailboxTest, UndeliveredMessageFailsWithItsCause) {
  EXPECT_EQ(send("unknown"), ErrorCode::not_found);
  EXPECT_EQ(send(layout.name_of(36)), ErrorCode::failed) << "it has no mailbox";
  open(36, "successor at the same address");
  EXPECT_EQ(send(layout.name_of(36)), ErrorCode::failed);
  accepts = false;
  EXPECT_EQ(send(recipient), ErrorCode::failed);
  cluster.fleet_node(5).channels.relays = [] { return std::vector<Endpoint>(); };
  cut([](std::size_t one, std::size_t other) { return one == 5 && other == 35; });
  EXPECT_EQ(send(recipient), ErrorCode::timeout);
  boxes.erase(35);
  cluster.power_off(35);
  run_for(5s);
  EXPECT_EQ(send(recipient), ErrorCode::not_found);
  for (std::size_t i = 0; i < Mailbox::lookups_max; ++i) start(std::to_string(i), "");
  EXPECT_EQ(send("one more"), ErrorCode::busy);
  EXPECT_TRUE(received.empty());
}

TEST_F(MailboxTest, RecipientThatHasJustMovedIsLocatedAgain) {
  ASSERT_EQ(send(recipient), ErrorCode::ok);
  boxes.erase(35);
  cluster.power_off(35);
  run_for(2s);
  cluster.world().move(sim::node_id(35));
  cluster.start(35);
  open(35, recipient);
  run_for(1s);
  EXPECT_EQ(send(recipient), ErrorCode::ok);
  EXPECT_EQ(received.size(), 2u);
}

TEST_F(MailboxTest, CellsLocateTheRecipientIfNoDirectoryResponds) {
  for (const std::size_t directory : {0u, 10u, 20u}) cluster.power_off(directory);
  EXPECT_EQ(send(recipient), ErrorCode::ok);
  EXPECT_EQ(send("unknown"), ErrorCode::not_found);
  cut([](std::size_t one, std::size_t other) { return one == 5 && other / 10 == 2; });
  cluster.fleet_node(5).channels.relays = [] { return std::vector<Endpoint>(); };
  EXPECT_EQ(send("unknown"), ErrorCode::failed);
}

TEST_F(MailboxTest, IncompleteMessagesFillTheInboxOnlyUntilTheyExpire) {
  const std::string data(bytes_max / 20, 'x');
  std::array<std::shared_ptr<Channel>, 4> stalled;
  for (auto& channel : stalled) {
    channel = cluster.fleet_node(6).channels.open(address_of(35), ChannelKind::messages);
    for (int part = 0; part < 20; ++part)
      channel->send(encode_fields(MessagePart{recipient, "stalled", false, as_bytes(data)}));
  }
  run_for(Mailbox::timeout);
  EXPECT_EQ(send(recipient), ErrorCode::failed);
  run_for(2 * Mailbox::timeout);
  EXPECT_EQ(send(recipient), ErrorCode::ok);
}

TEST_F(MailboxTest, MemberThatOnlyTheDirectoriesHaveLostIsFound) {
  boxes.erase(35);
  cluster.power_off(35);
  run_for(5s);
  cut([this](std::size_t one, std::size_t other) {
    return layout.is_directory(one) && other >= 30;
  });
  cluster.start(35);
  open(35, recipient);
  run_for(30s);
  EXPECT_EQ(send(recipient), ErrorCode::ok);
}

TEST_F(MailboxTest, RecipientAtANewAddressIsLocatedAgain) {
  ASSERT_EQ(send(recipient), ErrorCode::ok);
  boxes.erase(35);
  cluster.power_off(35);
  run_for(2s);
  boxes.at(5).on_member(
      {.status = MemberStatus::alive, .endpoint = address_of(36), .name = recipient});
  EXPECT_EQ(send(recipient), ErrorCode::not_found);
}

}  // namespace
}  // namespace starling::fleet
