#include "agent/status/explain.h"
#include "agent/api/rpc/explain_messages.h"
#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

Outcome explained(const ExplainResponse& answer, const std::string& error,
                  const std::vector<std::string>& more) {
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  append(bytes, ResponseHeader{.error = error, .sequence = 2});
  append(bytes, answer);
  OneShotServer server(bytes, SIZE_MAX);
  std::vector<std::string> arguments{"-rpc-addr=" + server.address(), "x"};
  arguments.insert(arguments.begin(), more.begin(), more.end());
  return run_command(explain_command(), arguments);
}

const ExplainResponse suspect{.member = ExplainedMember{.name = "x",
                                                        .address = "127.0.0.1:7946",
                                                        .state = "suspect",
                                                        .status = "alive",
                                                        .incarnation = 3,
                                                        .changed_s = 2.5,
                                                        .in_node_list = true,
                                                        .supports_extensions = true,
                                                        .status_time = 4},
                              .suspicion = ExplainedSuspicion{2.5, 1, 1, 2, {"b", "c"}},
                              .probe = ExplainedProbe{0.1, "unanswered"},
                              .history = {{9, "joined"}, {2.5, "suspected by b"}}};

TEST(ExplainCommand, PrintsDetectionSection) {
  ExplainResponse observed = suspect;
  observed.detection = ExplainedDetection{1, true, {"a", "k"}, 0.1, 0.3, 180, 2, 16, 15};
  const std::string out = explained(observed, "", {}).out;
  EXPECT_NE(
      out.find(
          "  detection    within 1s (dry run), observers: a, k\n"
          "               last ack 0.100 s ago, RTT 0.300 ms, longest heartbeat gap 180.000 ms\n"
          "               decided 2.000 s ago by quorum probe: unreachable, 15 of 16 voters "
          "responded\n"),
      std::string::npos)
      << out;
}

TEST(ExplainCommand, PrintsStateProbeSuspicionAndHistory) {
  const Outcome outcome = explained(suspect, "", {});
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(outcome.out,
            "x is alive, status Lamport time 4\n"
            "  address      127.0.0.1:7946\n"
            "  state        suspect for 2.500 s, incarnation 3\n"
            "  last probe   0.100 s ago, unanswered\n"
            "  suspicion    for 2.500 s, accused by b, c, ends in 1.000 s, 1 of 2 confirmations\n"
            "  history\n"
            "       9.000 s ago  joined\n"
            "       2.500 s ago  suspected by b\n");
}

TEST(ExplainCommand, FlagsLiveMemberWithoutExtensions) {
  const std::string line =
      "  extensions   not supported: events are sent in full, as to Serf peers\n";
  ExplainResponse other = suspect;
  for (const bool supported : {true, false}) {
    other.member->supports_extensions = supported;
    const bool printed = explained(other, "", {}).out.find(line) != std::string::npos;
    EXPECT_EQ(printed, !supported);
    const auto shown = nlohmann::json::parse(explained(other, "", {"-format=json"}).out);
    EXPECT_EQ(shown["member"]["supports_extensions"], !printed);
  }
  other.member->status = "failed";
  EXPECT_EQ(explained(other, "", {}).out.find(line), std::string::npos)
      << "a failed member receives no events";
}

TEST(ExplainCommand, ReportsDroppedHistoryEntries) {
  ExplainResponse more = suspect;
  more.history_dropped = 12;
  EXPECT_NE(explained(more, "", {}).out.find("  history (older entries dropped: 12)\n"),
            std::string::npos);
  const auto shown = nlohmann::json::parse(explained(more, "", {"-format=json"}).out);
  EXPECT_EQ(shown["history_dropped"], 12);
}

TEST(ExplainCommand, JsonOutputHasTypedValues) {
  const Outcome outcome = explained(suspect, "", {"-format=json"});
  const nlohmann::json shown = nlohmann::json::parse(outcome.out);
  EXPECT_EQ(shown["member"]["name"], "x");
  EXPECT_EQ(shown["member"]["incarnation"], 3);
  EXPECT_EQ(shown["member"]["in_node_list"], true);
  EXPECT_EQ(shown["suspicion"]["ends_in_s"], 1.0);
  EXPECT_EQ(shown["history"][1]["message"], "suspected by b");
  EXPECT_EQ(shown["history"][1]["ago_s"], 2.5);
}

TEST(ExplainCommand, UnknownNameIsAnError) {
  const Outcome text = explained({}, "unknown member \"x\"", {});
  EXPECT_EQ(text.status, 1);
  EXPECT_EQ(text.err, "Error explaining x: unknown member \"x\"\n");
  const Outcome strict = explained({}, "no", {"-format=json"});
  EXPECT_EQ(strict.out, "");
  EXPECT_EQ(strict.err, "{\"error\":\"Error explaining x: no\"}\n");
  EXPECT_EQ(run_command(explain_command(), {}).status, 1);
}

TEST(ExplainCommand, PrintsDegradedMemberAndEachPath) {
  using namespace std::chrono_literals;
  ExplainResponse degraded{.member = suspect.member};
  const PathReport indirect{.observed = true,
                            .state = PathState::indirect,
                            .round_trip = 3ms,
                            .heartbeat_loss_percent = 100,
                            .relay = {IpAddress::v4(127, 0, 0, 3), 7946}};
  add_paths(degraded,
            {{.observer = "a", .report = indirect, .relay_name = "r"},
             {.observer = "b", .report = PathReport{.observed = true, .detect_in_effect = 1s}},
             {.observer = "c"}},
            6s);
  const std::string out = explained(degraded, "", {}).out;
  EXPECT_TRUE(out.starts_with("x is alive but degraded, status Lamport time 4\n")) << out;
  EXPECT_TRUE(out.ends_with(
      "  path         a -> x: indirect (the member acks only pings that another member relays)\n"
      "               relay r, heartbeat loss 100 %, RTT 3.000 ms, detection time in effect: "
      "SWIM, about 6 s\n"
      "  path         b -> x: healthy\n"
      "               heartbeat loss 0 %, RTT 0.000 ms, detection time in effect: 1s\n"
      "  path         c -> x: no-response (the observer did not respond; run explain on that "
      "agent)\n"))
      << out;
}

TEST(ExplainCommand, ExplainsTheAgentItself) {
  const AgentShell agent;
  EXPECT_TRUE(agent.out(explain_command(), {"a"}).contains(agent.bind));
  EXPECT_TRUE(agent.err(explain_command(), {"x"}).contains("unknown member"));
}

}  // namespace
}  // namespace starling::agent::cli
