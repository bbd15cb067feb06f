// An experiment, in which one user event spreads through a converged cluster, and its outcome.
//
// The model and the engines take the same Experiment and return the same Outcome, so that they can
// be compared. Value types.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "core/serf/stop_rule.h"
#include "sim/lab/latency.h"

namespace starling::sim::lab {

// Protocol intervals. of() returns the values that agents use.
struct Timing {
  Duration gossip_interval{};  // memberlist's gossip tick
  std::uint32_t gossip_nodes = 3;
  Duration event_interval{};  // between two rounds of an event
  Duration probe_interval{};
  Duration ask_again{};  // timeout before an IWANT is repeated

  static Timing of(Profile profile);
};

struct Experiment {
  StopRule rule;
  std::uint32_t members = 1'000;
  double loss = 0;  // probability per message, 0 to 1
  Latency latency = Latency::of(Profile::lan);
  Timing timing = Timing::of(Profile::lan);
  double serf_share = 0;  // share of Serf peers
  double churn = 0;       // members that stop per second; as many return
  double dead_share = 0;  // share of members that are down, but still listed as alive; at most 0.5
  std::uint32_t event_bytes = 100;  // name and payload
  bool repair = true;               // probes repair what gossip missed
  bool busy = false;                // events wait for the next round, as under high load
  // The textbook model: rounds are synchronous, and a message arrives in the round it was sent.
  bool in_step = false;
  // The rule `auto` announces the event's id by gossip instead of using the tree, as it does for
  // ordered events and for events from Serf members.
  bool id_gossip = false;

  bool uses_tree() const { return rule.kind == StopKind::automatic && !id_gossip; }
  std::uint32_t dead_members() const {
    return static_cast<std::uint32_t>(dead_share * members + 1e-6);
  }

  // Returns an experiment with gossip in synchronous rounds; see round_of().
  static Experiment in_rounds(StopRule rule, std::uint32_t members, double loss);
};

struct Outcome {
  // Number of members that were up throughout, including the sender. Only they are evaluated.
  std::uint32_t eligible = 0;
  // Their delivery times in microseconds since the send, sorted. Members that never received the
  // event have no entry.
  std::vector<std::uint32_t> arrivals_us;
  std::uint32_t repaired = 0;  // members that received the event through a probe
  // Totals sent by all members, including lost messages.
  // messages sent without a request; the input of the formulas in theory.h
  std::uint64_t pushed = 0;
  std::uint64_t copies = 0;   // copies of the event
  std::uint64_t ids = 0;      // ids and checksums, excluding requests, responses and lists
  std::uint64_t packets = 0;  // all packets except probes, which are sent anyway
  std::uint64_t bytes = 0;    // includes IP and UDP headers, and data piggybacked on probes

  double reached() const { return static_cast<double>(arrivals_us.size()) / eligible; }
  // Returns the time until `share` of the eligible members had the event, or nullopt if they never
  // did. Requires 0 < share <= 1.
  std::optional<Duration> time_until(double share) const;
};

// Converts an arrival time under Experiment::in_rounds to a round. The sender's first round is 1.
std::uint32_t round_of(Duration arrival);

}  // namespace starling::sim::lab
