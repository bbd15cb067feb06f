#include "order/anti_entropy.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

using namespace std::chrono_literals;
using Positions = AntiEntropy::Positions;

struct Comparing : testing::Test, DirectSender {
  void send(std::string_view, Bytes) override { ADD_FAILURE(); }
  void reply(const ReplyTo&, Bytes) override { ADD_FAILURE(); }
  void send_to_random_peer(Bytes message) override {
    sent.emplace_back(message.begin(), message.end());
  }

  // Runs one exchange from an unverified member at `here` to a peer at `there`. Returns the overdue
  // heads.
  Positions further(const Positions& here, const Positions& there) {
    for (sent.clear(); sent.empty();) rounds.poll(now += 15s, [&] { return here; });
    std::vector<std::byte> buffer(sent.back().size());
    Writer out(buffer);
    put_heads(std::get<HeadsRequest>(*decode_order_message(sent.back())), there, out);
    const auto has = [&](std::string_view topic, Hlc hlc) {
      return std::ranges::any_of(
          here, [&](const auto& head) { return head.first == topic && head.second >= hlc; });
    };
    rounds.take(now, std::get<Heads>(*decode_order_message(out.written())), 2s, 0, has);
    EXPECT_EQ(rounds.poll(now += 4s, [&] { return here; }), Positions{})
        << "gossip may still deliver it";
    return rounds.poll(now += 1s, [&] { return here; });
  }

  AntiEntropy rounds{*this, 1};
  std::vector<std::vector<std::byte>> sent;
  Instant now{};
};

TEST_F(Comparing, RunsAboutEveryTenSeconds) {
  EXPECT_EQ(rounds.next_due(), Instant::max());
  for (; now < Instant{1'000s}; now += 100ms) rounds.poll(now, [] { return Positions{}; });
  EXPECT_NEAR(static_cast<double>(sent.size()), 100, 10);
  EXPECT_LT(sent.back().size(), 200u);
}

TEST_F(Comparing, ReportsHeadsThatGossipMissed) {
  const std::string unknown(topic_bytes_max, 'u');
  const Positions here{{"ahead", Hlc{9}}, {"behind", Hlc{5}}};
  const Positions there{{"ahead", Hlc{8}}, {"behind", Hlc{7}}, {unknown, Hlc{6}}};
  EXPECT_EQ(further(here, there), (Positions{{"behind", Hlc{7}}, {unknown, Hlc{6}}}));
}

TEST_F(Comparing, FindsOldTopicAmongThousands) {
  Positions here;
  for (int i = 0; i < 4'096; ++i) here.emplace_back("t" + std::to_string(i), Hlc{9});
  Positions there = here;
  here[4'000].second = Hlc{1};
  there[4'000].second = Hlc{2};
  Positions found;
  for (int round = 0; round < 130 && found.empty(); ++round) found = further(here, there);
  EXPECT_EQ(found, Positions{there[4'000]});
}

TEST_F(Comparing, DeliveredHeadDoesNotBlockNewerOne) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  // The first head is still awaited when the second is reported.
  for (const Hlc head : {Hlc{8}, Hlc{9}}) {
    for (sent.clear(); sent.empty();) rounds.poll(now += 15s, [] { return Positions{}; });
    Writer out(buffer);
    begin_heads(DirectMessageKind::heads, out);
    put(TopicHead{.topic = "bill", .last = head}, out);
    rounds.take(now, std::get<Heads>(*decode_order_message(out.written())), 1min, 0,
                [&](std::string_view, Hlc hlc) { return hlc < head; });
  }
  EXPECT_EQ(rounds.poll(now + 2min, [] { return Positions{}; }), (Positions{{"bill", Hlc{9}}}));
}

TEST_F(Comparing, IgnoresUnsolicitedResponse) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_heads(DirectMessageKind::heads, out);
  put(TopicHead{.topic = "bill", .last = Hlc{9}}, out);
  rounds.take(now, std::get<Heads>(*decode_order_message(out.written())), 2s, 0,
              [](std::string_view, Hlc) { return false; });
  EXPECT_EQ(rounds.next_due(), Instant::max());
}

}  // namespace
}  // namespace starling::order
