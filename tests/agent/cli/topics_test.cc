#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

Outcome topics_shown(const TopicsResponse& topics, std::vector<std::string> more) {
  std::string answers;
  for (const std::uint64_t sequence : {1, 2}) {
    append(answers, ResponseHeader{.error = "", .sequence = sequence});
  }
  append(answers, topics);
  OneShotServer server(answers, SIZE_MAX);
  more.insert(more.begin(), "-rpc-addr=" + server.address());
  return run_command(topics_command(), more);
}

TopicsResponse sample_topics() {
  return {.groups = {{"all", "b", "1-12"}},
          .topics = {{"", "7", "", 2}, {"web", "1-12", "b", 12}},
          .consumers = {{"audit", "1-9", 3}},
          .held_back = 4,
          .waiting = 1,
          .gaps = 5,
          .local_consumers = 2,
          .local_lag = 6};
}

TEST(TopicsCommand, ShowsGroupsTopicsAndConsumers) {
  EXPECT_EQ(topics_shown(sample_topics(), {}).out,
            "group     all        head 1-12  leader b\n"
            "topic     (no name)  last 7     2 events\n"
            "topic     web        last 1-12  12 events, sequencer b\n"
            "consumer  audit      at 1-9     lag 3\n"
            "This agent: 2 consumers, largest lag 6, 1 waiting for a journal, 4 events held back, "
            "5 gaps\n");
  EXPECT_TRUE(topics_shown({}, {}).out.starts_with("No ordered events yet.\n"));
}

TEST(TopicsCommand, PrintsJson) {
  EXPECT_EQ(topics_shown(sample_topics(), {"-format=json"}).out,
            R"({"groups":[{"topics":"all","leader":"b","head":"1-12"}],)"
            R"("topics":[{"topic":"","last":"7","events":2,"sequencer":""},)"
            R"({"topic":"web","last":"1-12","events":12,"sequencer":"b"}],)"
            R"("consumers":[{"name":"audit","position":"1-9","lag":3}],)"
            R"("held_back":4,"waiting":1,"gaps":5,"local_consumers":2,"local_lag":6})"
            "\n");
}

}  // namespace
}  // namespace starling::agent::cli
