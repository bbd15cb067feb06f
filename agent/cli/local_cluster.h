// A temporary, encrypted cluster on 127.0.0.1, whose agents are child processes of this program.
//
// The agents and their directory are removed by the destructor, and also if this process is killed.
// Create and use it on the main thread.
#pragma once

#include <sys/types.h>

#include "agent/cli/interrupt.h"
#include "agent/cli/rpc_client.h"

namespace starling::agent::cli {

class LocalCluster {
 public:
  struct Options {
    std::size_t agents = 1;
    bool sequencer = false;          // the last agent sequences all topics, with a file journal
    std::vector<std::string> flags;  // for every agent
  };
  explicit LocalCluster(const InterruptDescriptor& interrupt) : interrupt_(interrupt) {}
  ~LocalCluster();
  LocalCluster(const LocalCluster&) = delete;
  LocalCluster& operator=(const LocalCluster&) = delete;

  // Blocks until every agent lists all members and reaches the sequencer. Call once.
  std::expected<void, std::string> start(const Options& options);
  // The RPC address and token of the first agent, after a successful start().
  const std::string& address() const { return agents_.front().rpc; }
  const std::string& token() const { return key_; }

 private:
  struct Process {
    pid_t id = 0;
    std::string bind, rpc;
  };
  std::expected<void, std::string> create_directory();
  std::expected<void, std::string> add_agent(std::vector<std::string> flags);
  std::expected<void, std::string> await_ready(const Process& process, bool sequencer);

  const InterruptDescriptor& interrupt_;
  std::string directory_, key_;
  std::vector<Process> agents_;
  // The cleaner removes the directory once this process and all agents have closed the pipe.
  pid_t cleaner_ = -1;
  io::File pipe_;
};

}  // namespace starling::agent::cli
