// Test helpers for an agent on its own thread, with an RPC client.
#pragma once

#include "agent/cli/rpc_client.h"
#include "tests/agent/agent_thread.h"

namespace starling::agent {

// An agent that leaves the cluster on destruction if it is still running.
struct RunningAgent : AgentThread {
  explicit RunningAgent(const std::string& name, std::vector<std::string> more = {})
      : AgentThread(arguments_of(name, std::move(more))) {}
  ~RunningAgent() {
    if (!running()) return;
    if (auto client = connect()) static_cast<void>(client->call(LeaveRequest{}));
    finish();
  }
  std::optional<cli::RpcClient> connect() {
    auto client = cli::RpcClient::connect(rpc, "");
    if (client) return std::move(*client);
    ADD_FAILURE() << "cannot connect to RPC at " << rpc << ": " << client.error();
    return std::nullopt;
  }

 private:
  static std::vector<std::string> arguments_of(const std::string& name,
                                               std::vector<std::string> more) {
    more.insert(more.begin(),
                {"-node", name, "-profile", "local", "-io", "sockets", "-log-level", "debug"});
    return more;
  }
};

inline std::string statuses(cli::RpcClient& client) {
  std::string text;
  EXPECT_TRUE(client.members_filtered({}, [&](const MemberInfo& member) {
    text += (text.empty() ? "" : " ") + member.name + ":" + member.status;
  }));
  return text;
}

inline bool await_statuses(cli::RpcClient& client, const std::string& expected) {
  const bool matched = eventually([&] { return statuses(client) == expected; });
  EXPECT_TRUE(matched) << "got " << statuses(client) << ", expected " << expected;
  return matched;
}

}  // namespace starling::agent
