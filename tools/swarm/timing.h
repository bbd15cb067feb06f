// Timing: the protocol intervals of a swarm and the time bounds that follow from them.
//
// A real cluster has one machine per member, but a swarm shares a few cores among all members. The
// probe interval is therefore lengthened until all probes fit, and the profile's other timings
// scale with it. Pure functions.
#pragma once

#include <string>

#include "core/api/options.h"

namespace starling::agent::swarm {

struct Size {
  std::uint32_t members = 0;
  std::uint32_t engines = 0;
};

struct ProbeIntervalChoice {
  Duration interval{};
  std::string reason;
};
// Returns the shortest interval in which one probe per member uses at most 60 % of `threads` cores,
// but at least the profile's interval. `cost` is the CPU time per probe; see probe_cost().
ProbeIntervalChoice choose_probe_interval(Profile profile, std::uint32_t members, unsigned threads,
                                          Duration cost);

// Estimates the CPU time of one probe (ping and ack, both sides). Returns the cost on a fast
// machine, unless `measured_cost`, from a small swarm, shows that this machine is slower.
Duration probe_cost(std::uint32_t members, bool encrypted, Duration measured_cost = {});

// Returns the profile with its timings scaled to the given probe interval. Also lowers the
// retransmit count to the number needed to reach the swarm's few engines.
SwimOptions swim_options(Profile profile, Duration probe_interval, const Size& size);
SerfOptions serf_options(Profile profile, Duration probe_interval);

// Time bounds for a crash, an update or a repair, assuming no further faults. The formulas are also
// in docs/reference/swarm-json.md.
struct Bounds {
  Bounds(const SwimOptions& swim, const SerfOptions& serf, const Size& size);

  // The longest time until a member is probed. An engine probes every remote member once per cycle
  // of `engines` probe intervals and shuffles between cycles. The bound is two cycles, plus one
  // interval multiplied by the worst health score.
  Duration sweep{};
  // memberlist's maximum suspicion timeout, which applies without confirmations.
  Duration suspicion{};
  // The time for gossip to carry one update from one engine to all others.
  Duration gossip{};
  // The time for two engines to exchange their tables and for the result to spread.
  Duration exchange{};

  // The time to drain that many updates from the gossip queues, including all retransmissions.
  Duration drain(std::uint32_t updates) const;
  // From a crash until every engine has reported it.
  Duration detection(std::uint32_t victims) const;
  // From a change until every engine has reported it.
  Duration spread(std::uint32_t changes) const;
  // From the end of a partition until all tables are equal. Each engine tries to reconnect to one
  // failed member per reconnect interval. The resulting push/pull starts suspicions, which must
  // also end.
  Duration repair(std::uint32_t members) const;

 private:
  SwimOptions swim_;
  SerfOptions serf_;
  Size size_;
};

}  // namespace starling::agent::swarm
