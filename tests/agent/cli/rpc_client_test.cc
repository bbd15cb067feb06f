#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(RpcClient, QueuesRecordsThatArriveBeforeAResponse) {
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  append(responses, LogRecord{"first"});
  append(responses, ResponseHeader{.error = "", .sequence = 3});
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  append(responses, LogRecord{"second"});
  OneShotServer server(responses, 1000);
  auto client = RpcClient::connect(server.address(), "");
  ASSERT_TRUE(client);
  const auto logs = client->monitor({.log_level = "info"});
  ASSERT_TRUE(logs);
  ASSERT_TRUE(client->event({.name = "x", .payload = {}, .coalesce = true}));
  for (const std::string_view line : {"first", "second"}) {
    const auto record = client->next_record(-1);
    ASSERT_TRUE(record && *record);
    EXPECT_EQ((*record)->subscription, *logs);
    EXPECT_EQ(decode_as<LogRecord>(as_bytes((*record)->body))->line, line);
  }
}

TEST(RpcClient, AuthenticationErrorHasNoBody) {
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  append(responses, ResponseHeader{.error = "Authentication required", .sequence = 2});
  OneShotServer server(responses, 1000);
  auto client = RpcClient::connect(server.address(), "");
  ASSERT_TRUE(client);
  EXPECT_EQ(client->stats().error(), "Authentication required");
}

TEST(RpcClient, ReturnsHeaderErrorIfAgentThenDisconnects) {
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  append(responses, ResponseHeader{.error = "Unsupported command", .sequence = 2});
  const auto error_of = [&](auto&& call) {
    OneShotServer server(responses, 60);  // the server closes after reading 60 bytes
    auto client = RpcClient::connect(server.address(), "");
    EXPECT_TRUE(client);
    return client ? call(*client).error().text : "";
  };
  const auto trace = [](RpcClient& client) {
    return client.call(TraceEventRequest{.name = "deploy", .sample = 200});
  };
  const auto explain = [](RpcClient& client) {
    return client.call(ExplainRequest{.node = "a member with a name that is long enough"});
  };
  EXPECT_EQ(error_of(trace), "Unsupported command: the agent runs Serf or an older starling");
  EXPECT_EQ(error_of(explain), "Unsupported command: the agent runs Serf or an older starling");
}

TEST(RpcClient, GarbageAndEndOfStreamAreErrors) {
  {
    OneShotServer server("\xc1", 1000);
    EXPECT_EQ(RpcClient::connect(server.address(), "").error(), "invalid response from the agent");
  }
  OneShotServer server("\x82", 10);
  EXPECT_EQ(RpcClient::connect(server.address(), "").error(), "client closed");
}

}  // namespace
}  // namespace starling::agent::cli
