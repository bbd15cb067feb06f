// Executes one run of `starling bench` against an agent: opens it, sends the load, polls the
// sampled members, and waits for events in transit. Blocks the calling thread.
#pragma once

#include <expected>
#include <functional>
#include <ostream>
#include <string>

#include "agent/bench/result.h"
#include "agent/cli/rpc_client.h"

namespace starling::agent::cli {

struct BenchRunOptions {
  BenchLoad load;  // valid; the run sets start_ns
  std::size_t sample = 1, senders = 1;
  std::function<bool()> interrupted;
  bool may_reach_serf = false;  // otherwise a load that Serf members would receive does not start
};

struct BenchRun {
  BenchResult result;
  std::uint64_t cluster_members = 0;
  std::string refusal;  // the agent's error for the first refused event
  std::string stopped;  // why the run ended early; empty if it did not
};

// Two connections to the same agent. Backpressure blocks `load`, so `control` carries the polls.
struct BenchClients {
  RpcClient& control;
  RpcClient& load;
};

// Writes one line per second to `progress`. Fails if the run cannot start or a connection fails.
std::expected<BenchRun, std::string> run_benchmark(BenchClients clients, BenchRunOptions options,
                                                   std::ostream& progress);

}  // namespace starling::agent::cli
