#include "order/anti_entropy.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

using namespace std::chrono_literals;
using Positions = std::vector<std::pair<std::string, Mark>>;

struct Comparing : testing::Test, Post {
  void send(std::string_view, Bytes) override { ADD_FAILURE(); }
  void answer(const Asker&, Bytes) override { ADD_FAILURE(); }
  void send_to_anybody(Bytes note) override { sent.emplace_back(note.begin(), note.end()); }

  // What a member that has come so far says to one that has not proven its address.
  Positions further(const Positions& here, const Positions& there) {
    for (sent.clear(); sent.empty();) rounds.turn(now += 15s, [&] { return here; });
    std::vector<std::byte> room(sent.back().size());
    Writer out(room);
    put_heads(std::get<HeadsWanted>(*decode_order_note(sent.back())), there, out);
    Positions told;
    const auto answer = std::get<Heads>(*decode_order_note(out.written()));
    for (const TopicHead& head : AntiEntropy::overdue(answer, Mark{60'000'000}, 2s)) {
      told.emplace_back(head.topic, head.last);
    }
    return told;
  }

  AntiEntropy rounds{*this, 1};
  std::vector<std::vector<std::byte>> sent;
  Instant now{};
};

TEST_F(Comparing, GoesOnEveryTenSecondsOrSo) {
  EXPECT_EQ(rounds.next_due(), Instant::max());
  for (; now < Instant{1'000s}; now += 100ms) rounds.turn(now, [] { return Positions{}; });
  EXPECT_NEAR(static_cast<double>(sent.size()), 100, 10);
  EXPECT_LT(sent.back().size(), 200u);
}

TEST_F(Comparing, ShowsWhatGossipShouldHaveBrought) {
  const std::string unknown(topic_bytes_max, 'u');
  const Positions here{{"ahead", Mark{9}}, {"behind", Mark{5}}, {"busy", Mark{5}}};
  const Positions there{
      {"ahead", Mark{8}}, {"behind", Mark{7}}, {"busy", Mark{59'000'000}}, {unknown, Mark{6}}};
  EXPECT_EQ(further(here, there), (Positions{{"behind", Mark{7}}, {unknown, Mark{6}}}));
}

TEST_F(Comparing, ComesToAQuietTopicAmongThousandsOfBusyOnes) {
  Positions here;
  for (int i = 0; i < 4'096; ++i) here.emplace_back("t" + std::to_string(i), Mark{58'000'000});
  Positions there = here;
  for (auto& [topic, last] : there) last = Mark{59'000'000};
  here[4'000].second = Mark{1};
  there[4'000].second = Mark{2};
  Positions found;
  for (int round = 0; round < 130 && found.empty(); ++round) found = further(here, there);
  EXPECT_EQ(found, Positions{there[4'000]});
}

}  // namespace
}  // namespace starling::order
