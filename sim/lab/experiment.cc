#include "sim/lab/experiment.h"

#include <algorithm>
#include <cmath>

namespace starling::sim::lab {
namespace {

// A round is long enough for a full comparison: probe, checksums, request and page.
constexpr Duration message_in_step = std::chrono::milliseconds(1);
constexpr Duration round_in_step = 8 * message_in_step;

}  // namespace

Timing Timing::of(Profile profile) {
  const SwimOptions swim = SwimOptions::of(profile);
  return {.gossip_interval = swim.gossip_interval,
          .gossip_nodes = swim.gossip_nodes,
          .event_interval = swim.gossip_interval / 2,
          .probe_interval = swim.probe_interval,
          .ask_again = swim.probe_timeout / 10};
}

Experiment Experiment::in_rounds(StopRule rule, std::uint32_t members, double loss) {
  Experiment experiment{.rule = rule, .members = members, .loss = loss};
  experiment.latency = Latency::between(message_in_step, message_in_step);
  experiment.timing.gossip_interval = round_in_step;
  experiment.timing.event_interval = round_in_step;
  experiment.timing.ask_again = round_in_step;
  experiment.repair = false;
  experiment.in_step = true;
  experiment.id_gossip = true;
  return experiment;
}

std::uint32_t round_of(Duration arrival) {
  return static_cast<std::uint32_t>(arrival / round_in_step);
}

std::optional<Duration> Outcome::time_until(double share) const {
  // The epsilon keeps 99.9 % of 1000 at 999 despite floating-point error.
  const auto needed = static_cast<std::size_t>(std::ceil(share * eligible - 1e-6));
  if (needed > arrivals_us.size() || arrivals_us.empty()) return std::nullopt;
  return std::chrono::microseconds(arrivals_us[std::max<std::size_t>(needed, 1) - 1]);
}

}  // namespace starling::sim::lab
