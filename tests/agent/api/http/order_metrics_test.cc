#include "agent/api/http/order_metrics.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(OrderMetrics, ReportsStatusWithEscapedLabels) {
  order::OrderStatus status;
  status.sequencer = order::SequencerState::failing;
  status.groups = {{.topics = "all", .leader = "a", .head = {3, 42}},
                   {.topics = "bill,web", .leader = "", .head = {}}};
  status.named_consumers = {{.name = "x\xff", .position = {}, .lag = 7}};
  status.counters.gaps = 2;
  status.counters.appends = 4;
  status.counters.append_nanoseconds = 2'000'000'000;
  MetricSink sink;
  collect_ordering(sink, status, {{"ordered:web", 5}});
  const std::string& page = sink.page();
  for (const std::string line :
       {R"(sequencer_state{state="failing"} 1)", R"(sequencer_state{state="serving"} 0)",
        R"(order_leader_known{group="all"} 1)", R"(order_leader_known{group="bill,web"} 0)",
        R"(order_head_epoch{group="all"} 3)", R"(order_head_position{group="all"} 42)",
        R"(named_consumer_lag_events{consumer="x\\xff"} 7)",
        R"(handler_lag_events{filter="ordered:web"} 5)", "order_gaps_total 2",
        "journal_append_seconds_sum 2", "journal_append_seconds_count 4"}) {
    EXPECT_TRUE(page.contains("\nstarling_" + line + "\n")) << line;
  }
}

}  // namespace
}  // namespace starling::agent
