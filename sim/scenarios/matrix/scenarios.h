// The scenarios of the failure detector matrix. sim/README.md lists them.
#pragma once

#include <functional>
#include <string>
#include <vector>

namespace starling::sim::matrix {

class Cluster;

struct Scenario {
  std::string name;
  std::size_t size_min = 2;  // the scenario is skipped in smaller clusters
  // Runs on a cluster that has warmed up. The cluster must not run again afterwards.
  std::function<void(Cluster& cluster)> play;
  std::size_t hosted_members = 0;
};

std::vector<Scenario> all_scenarios();

}  // namespace starling::sim::matrix
