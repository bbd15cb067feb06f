#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(MonitorCommand, UnknownLevelMatchesSerfRecording) {
  expect_as_recorded("cli:monitor_bad", monitor_command());
}

// The session is assembled from recorded pieces: the agent accepts both subscriptions, sends one
// event and one log line, and disconnects.
TEST(MonitorCommand, PrintsLogsAndEventsUntilAgentDisconnects) {
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  append(responses, UserEventRecord{.time = 2, .name = "nn", .payload = "yy", .coalesce = false});
  append(responses, ResponseHeader{.error = "", .sequence = 3});
  append(responses, ResponseHeader{.error = "", .sequence = 3});
  append(responses, LogRecord{"2026/11/23 18:23:27 [INFO] agent: Received event: user-event: nn"});
  OneShotServer server(responses, 90);
  const Outcome outcome = run_command(monitor_command(), {"-rpc-addr=" + server.address()});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out + outcome.err,
            "Event Info:\n\tCoalesce: false\n\tEvent: \"user\"\n\tLTime: 2\n\tName: \"nn\"\n"
            "\tPayload: []byte{0x79, 0x79}\n"
            "2026/11/23 18:23:27 [INFO] agent: Received event: user-event: nn\n"
            "\nRemote side ended the monitor! This usually means that the\n"
            "remote side has exited or crashed.\n");
}

TEST(MonitorCommand, PrintsJson) {
  std::string responses, requests;
  for (const std::uint64_t sequence : {1, 2, 3}) {
    append(responses, ResponseHeader{.error = "", .sequence = sequence});
  }
  append(responses, ResponseHeader{.error = "", .sequence = 3});
  append(responses, LogRecord{"[INFO] a line"});
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  append(responses, UserEventRecord{.time = 4, .name = "x", .payload = "what", .coalesce = true});
  append(requests, RequestHeader{.command = "handshake", .sequence = 1});
  append(requests, HandshakeRequest{.version = 1});
  append(requests, RequestHeader{.command = "stream", .sequence = 2});
  append(requests, StreamRequest{.type = "*"});
  append(requests, RequestHeader{.command = "monitor", .sequence = 3});
  append(requests, MonitorRequest{.log_level = "INFO"});
  OneShotServer server(responses, requests.size());
  const Outcome outcome =
      run_command(monitor_command(), {"-rpc-addr=" + server.address(), "-format=json"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out + outcome.err,
            "{\"log\":\"[INFO] a line\"}\n"
            "{\"event\":{\"Coalesce\":true,\"Event\":\"user\",\"LTime\":4,\"Name\":\"x\","
            "\"Payload\":\"what\"}}\n"
            "{\"error\":\"the agent has exited or crashed\"}\n");
}

}  // namespace
}  // namespace starling::agent::cli
