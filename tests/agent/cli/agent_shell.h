// Runs commands against a real agent with the name "a".
//
// OneShotServer remains for Serf's recordings, broken connections, and the layout of states that
// one agent cannot have.
#pragma once

#include "tests/agent/cli/replay.h"
#include "tests/agent/running_agent.h"

namespace starling::agent::cli {

struct AgentShell : RunningAgent {
  explicit AgentShell(std::vector<std::string> flags = {}) : RunningAgent("a", std::move(flags)) {}

  Outcome run(const Command& command, std::vector<std::string> arguments = {}) const {
    arguments.insert(arguments.begin(), "-rpc-addr=" + rpc);
    return run_command(command, arguments);
  }
  // Returns the output of a command that must succeed.
  std::string out(const Command& command, std::vector<std::string> arguments = {}) const {
    const Outcome outcome = run(command, std::move(arguments));
    EXPECT_EQ(outcome.status, 0) << outcome.err;
    return outcome.out;
  }
  nlohmann::json json(const Command& command, std::vector<std::string> arguments = {}) const {
    arguments.emplace_back("-format=json");
    return nlohmann::json::parse(out(command, std::move(arguments)));
  }
  // Returns the error of a command that must fail without other output.
  std::string err(const Command& command, std::vector<std::string> arguments = {}) const {
    const Outcome outcome = run(command, std::move(arguments));
    EXPECT_EQ(outcome.status, 1);
    EXPECT_EQ(outcome.out, "");
    return outcome.err;
  }
  // Repeats a command without arguments until it prints `text`.
  bool shows(const Command& command, const std::string& text) const {
    return eventually([&] { return out(command).contains(text); });
  }
};

}  // namespace starling::agent::cli
