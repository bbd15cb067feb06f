#include "node/incidents/localize.h"

#include <gtest/gtest.h>

namespace starling::incidents {
namespace {

// Host i observes the next three.
struct LocalizeTest : testing::Test {
  LocalizeTest() {
    for (HostId id = 0; id < 12; ++id)
      hosts.push_back({.id = id, .zone = 1 + id % 2, .rack = 1 + id % 4});
  }
  void degrade_host(HostId id) {
    for (const HostId step : {1, 2, 3}) {
      paths.push_back({id, (id + step) % 12, PathState::lossy});
      paths.push_back({(id + 12 - step) % 12, id, PathState::lossy});
    }
  }
  using Result = std::vector<std::pair<Kind, std::uint32_t>>;
  Result result() const {
    Result all;
    for (const Finding& one : localize({hosts, paths})) all.emplace_back(one.kind, one.subject);
    return all;
  }
  std::vector<Host> hosts;
  std::vector<DegradedPath> paths;
};

TEST_F(LocalizeTest, TwoLossyHostsAreNamedInsteadOfTheNetwork) {
  degrade_host(1);
  degrade_host(6);
  EXPECT_EQ(result(), (Result{{Kind::host_lossy, 1}, {Kind::host_lossy, 6}}));
}

TEST_F(LocalizeTest, ThinEvidenceBlamesNoHost) {
  paths = {{1, 2, PathState::indirect}, {1, 3, PathState::lossy}, {1, 9, PathState::healthy}};
  EXPECT_EQ(result(), (Result{{Kind::paths, 0}, {Kind::large_packets, 0}}));
}

TEST_F(LocalizeTest, PathsOfFailedAndUnknownHostsAreIgnored) {
  degrade_host(1);
  paths.push_back({77, 2, PathState::lossy});
  hosts[1].failed = hosts[5].failed = true;
  EXPECT_EQ(result(), (Result{{Kind::host_down, 0}}));
  hosts[9].failed = true;
  EXPECT_EQ(result(), (Result{{Kind::rack_down, 2}}));
}

}  // namespace
}  // namespace starling::incidents
