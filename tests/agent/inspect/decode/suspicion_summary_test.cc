#include "agent/inspect/decode/suspicion_summary.h"

#include <gtest/gtest.h>

namespace starling::agent::decode {
namespace {

Json gossip_line(const char* type, const std::string& member, int incarnation, const char* from) {
  const Json message{
      {"type", type}, {"Incarnation", incarnation}, {"Node", text_value(member)}, {"From", from}};
  return {{"time", "T"}, {"messages", Json::array({message})}};
}

TEST(SuspicionSummary, MergesRepeatsAndSeparatesIncarnations) {
  SuspicionSummary summary;
  for (const char* from : {"c", "a", "c"}) summary.add(gossip_line("suspect", "b", 1, from));
  summary.add(gossip_line("alive", "b", 2, ""));
  summary.add(gossip_line("dead", "b", 2, "a"));
  summary.add(gossip_line("alive", "b", 2, ""));
  EXPECT_EQ(summary.text(),
            "T \"b\" at incarnation 1; suspected by \"a\", \"c\"; alive again\n"
            "T \"b\" at incarnation 2; declared dead by \"a\"\n");
  EXPECT_EQ(summary.json()[0]["suspected_by"], Json::array({"a", "c"}));
}

TEST(SuspicionSummary, IgnoresLeavesAndUndecodedPackets) {
  SuspicionSummary summary;
  summary.add(gossip_line("dead", "b", 1, "b"));
  summary.add(Json::parse(R"({"messages": [{"type": "dead", "complete": false}]})"));
  summary.add(Json::parse(R"({"error": {}})"));
  EXPECT_EQ(summary.text(), "");
}

TEST(SuspicionSummary, EscapesControlCharacters) {
  SuspicionSummary summary;
  summary.add(gossip_line("suspect", "\x1b[2J", 1, "a"));
  EXPECT_EQ(summary.text(), "T {\"hex\":\"1b5b324a\"} at incarnation 1; suspected by \"a\"\n");
}

TEST(SuspicionSummary, CountsMessagesBeyondItsLimit) {
  SuspicionSummary summary;
  Json line = gossip_line("suspect", std::string(1u << 20, 'x'), 0, "a");
  for (int incarnation = 0; incarnation < 25; ++incarnation) {
    line["messages"][0]["Incarnation"] = incarnation;
    summary.add(line);
  }
  EXPECT_EQ(summary.omitted(), 3U);
}

}  // namespace
}  // namespace starling::agent::decode
