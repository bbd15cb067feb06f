// The request and the response of the RPC command `bench` (docs/reference/bench.md).
//
// All instants are nanoseconds on the monotonic clock of the coordinator, which is the agent that
// receives the RPC requests.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace starling::agent {

// The load of one run. Event k is due at start_ns + k / rate, at sender k % senders.
struct BenchLoad {
  std::int64_t start_ns = 0;
  std::uint64_t rate = 0;    // events per second, of all senders together
  std::uint64_t events = 0;  // of all senders together
  std::uint64_t payload_bytes = 0;
  // A stop rule other than `auto`, or an order. If both are empty, the load uses the sender log.
  std::string gossip = {}, order = {};

  bool plain() const { return gossip.empty() && order.empty(); }
};

struct BenchRequest {
  using Response = struct BenchResponse;
  std::string operation;      // clock, open, start, report or close
  std::uint64_t run = 0;      // start, report and close: BenchResponse::run of `open`
  std::uint64_t sample = 0;   // open: the number of members to measure, including the coordinator
  std::uint64_t senders = 0;  // open: the number of senders, including the RPC client
  BenchLoad load;             // start
};

// The state of one sampled member. Event counts start at zero with the run.
struct BenchReport {
  std::string member;
  bool responded = false;            // if false, the other fields are from an earlier response
  std::uint64_t uncertainty_ns = 0;  // bound on the error of the member's clock offset

  // The member as a receiver.
  std::uint64_t received = 0;  // distinct events, including reordered ones
  std::uint64_t in_gaps = 0;   // events that gap records reported as missing
  std::uint64_t duplicates = 0;
  std::uint64_t reordered = 0;
  std::int64_t last_received_ns = 0;
  // The lowest latency in the last tenth of the run, minus the lowest latency of the whole run.
  std::uint64_t backlog_us = 0;
  std::vector<std::uint64_t> latency_us;  // one value per bench_quantiles entry; empty if no events

  // The member as a sender. The RPC client counts the coordinator's load itself.
  bool sending = false;  // events remain to be sent or completed
  std::uint64_t accepted = 0;
  std::uint64_t refused = 0;

  // The engine's counters, which start at zero with the agent.
  std::uint64_t disruptions = 0;  // suspicions, failures and leaves
  std::uint64_t wait_peers_ns = 0;
  std::uint64_t wait_local_ns = 0;
  std::uint64_t wait_rate_ns = 0;
  std::string slowest_reporter;                       // set only by `close`; empty if not known
  std::uint64_t gossip_copies = 0;                    // transmissions of gossiped events
  std::uint64_t log_packets = 0, log_duplicates = 0;  // received packets of sender logs
  std::uint64_t bytes_out = 0;                        // in datagrams and streams

  std::uint64_t gossip_rate_max = 0;  // the option event_gossip_rate
  std::uint64_t serf_members = 0;     // live peers without sender logs
};

struct BenchResponse {
  std::int64_t now_ns = 0;
  std::uint64_t run = 0;
  std::uint64_t members = 0;  // live members of the cluster
  // The coordinator comes first, and the other senders follow it. Empty for `clock`.
  std::vector<BenchReport> reports;
};

}  // namespace starling::agent
