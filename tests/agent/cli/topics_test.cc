#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

Outcome topics_shown(const Stats& topics, std::vector<std::string> more) {
  std::string answers;
  for (const std::uint64_t sequence : {1, 2}) {
    append(answers, ResponseHeader{.error = "", .sequence = sequence});
  }
  append_stats(answers, topics);
  OneShotServer server(answers, SIZE_MAX);
  more.insert(more.begin(), "-rpc-addr=" + server.address());
  return run_command(topics_command(), more);
}

const Stats two_topics{
    {"", {{"last", "7"}, {"events", "2"}, {"gaps", "0"}, {"held_back", "0"}, {"waiting_for", ""}}},
    {"web",
     {{"last", "19"},
      {"events", "12"},
      {"gaps", "1"},
      {"held_back", "3"},
      {"sequencer", "b"},
      {"waiting_for", "events of a before 25"}}}};

TEST(TopicsCommand, ShowsHeldBackEventsAndSequencer) {
  EXPECT_EQ(
      topics_shown(two_topics, {}).out,
      "(no name)  last 7   2 events   0 gaps  \n"
      "web        last 19  12 events  1 gaps  3 held back, waiting for events of a before 25; "
      "ordered by b\n");
  EXPECT_EQ(topics_shown({}, {}).out, "No ordered events yet.\n");
}

TEST(TopicsCommand, PrintsJson) {
  EXPECT_EQ(
      topics_shown(two_topics, {"-format=json"}).out,
      "[{\"topic\":\"\",\"last\":7,\"events\":2,\"gaps\":0,\"held_back\":0,\"sequencer\":\"\","
      "\"waiting_for\":\"\"},"
      "{\"topic\":\"web\",\"last\":19,\"events\":12,\"gaps\":1,\"held_back\":3,\"sequencer\":\"b\","
      "\"waiting_for\":\"events of a before 25\"}]\n");
}

}  // namespace
}  // namespace starling::agent::cli
