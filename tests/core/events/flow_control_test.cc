#include "core/events/flow_control.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

using namespace std::chrono_literals;

void report_positions(FlowControl& flow, Instant now) {
  flow.on_report(now, {.member = 1, .delivered = 100, .sampled = true});
  flow.on_report(now, {.member = 2, .delivered = 1'000, .sampled = true});
  flow.on_report(now, {.member = 3, .delivered = 1'010, .sampled = true});
}

TEST(FlowControl, FollowsTheSlowestAndTheMedianReporterInAlternatePhases) {
  FlowControl flow;
  report_positions(flow, Instant{200ms});
  const FlowControl::Limit limit = flow.limit(Instant{200ms}, 1'010, 300);
  EXPECT_EQ(limit.end, 400u);
  EXPECT_EQ(limit.slowest_member, 1u);
  EXPECT_EQ(flow.limit(Instant{300ms}, 1'010, 300).end, 1'100u);
}

TEST(FlowControl, LaggingConsumerOfTheOnlyReporterHoldsTheSenderInEverySecondPhase) {
  FlowControl flow;
  flow.on_report(Instant{200ms}, {.member = 1, .delivered = 1'000, .sampled = true, .lag = 900});
  EXPECT_EQ(flow.limit(Instant{200ms}, 1'000, 300).end, 400u);
  EXPECT_EQ(flow.limit(Instant{300ms}, 1'000, 300).end, 1'300u);
}

TEST(FlowControl, WithoutReportsAllowsOneWindowPerInterval) {
  FlowControl flow;
  report_positions(flow, Instant{0ms});
  EXPECT_EQ(flow.limit(Instant{251ms}, 2'000, 300).end, 2'300u);
  EXPECT_EQ(flow.limit(Instant{300ms}, 2'300, 300).end, 2'300u);
  EXPECT_EQ(flow.limit(Instant{301ms}, 2'300, 300).end, 2'600u);
}

TEST(FlowControl, FullTableAdmitsASlowerReporter) {
  FlowControl flow;
  report_positions(flow, Instant{});
  for (std::uint64_t i = 0; i < 200; ++i)
    flow.on_report(Instant{}, {.member = 10 + i, .delivered = 500});
  flow.on_report(Instant{}, {.member = 4, .delivered = 50});
  EXPECT_EQ(flow.limit(Instant{}, 1'010, 300).slowest_member, 4u);
  EXPECT_EQ(flow.limit(Instant{250ms}, 1'010, 300).end, 1'100u);
}

}  // namespace
}  // namespace starling
