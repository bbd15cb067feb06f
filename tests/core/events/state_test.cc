#include "core/events/state.h"

#include <gtest/gtest.h>

#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(LogState, BurstDoesNotEvictTheEventsOfAQuietSender) {
  LogCluster cluster({.nodes = 4, .configure = [](int, EngineOptions& options) {
                        options.capacity.log_store_bytes = 2u << 20;
                      }});
  cluster.on_log_message = [](int, int to, const LogMessage&) { return to != 3; };
  cluster.send(1, std::string(600, 'q'));
  cluster.burst(0, 5'000, 1'300);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.accounted(2) == 5'001; }, 1s));
  cluster.on_log_message = {};
  ASSERT_TRUE(cluster.run_until_delivered(5'001, 3s));
  EXPECT_GT(cluster.missed(3), 0u);
  EXPECT_EQ(
      std::ranges::count(cluster.delivered(3), std::string(600, 'q'), &test::Delivered::payload),
      1);
}

TEST(LogState, AgeSaturatesAndIsNeverNegative) {
  EXPECT_EQ(age_ms_of(Instant{1s}, Instant{2s}), 0u);
  EXPECT_EQ(age_ms_of(Instant{2s}, Instant{1s}), 1'000u);
  EXPECT_EQ(age_ms_of(Instant{24h * 100}, Instant{}), LogRequest::any_age - 1);
}

}  // namespace
}  // namespace starling
