#include "agent/http/propagation.h"

#include <gtest/gtest.h>

#include "tests/agent/small_backend.h"
#include "tests/member/member_event.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// A backend in which the first queried member acks immediately and the others never do.
struct OneAcks : FakeBackend {
  std::vector<std::string> nodes;
  QueryTicket send_query(const QueryRequest& request, QueryCallbacks callbacks,
                         Done done) override {
    nodes = request.nodes;
    done("");
    callbacks.on_ack(nodes.front());
    callbacks.on_done();
    return 1;
  }
};

// Returns the metrics after one query in a cluster of 100 members.
std::string page_after_one_query() {
  EventLoop loop;
  OneAcks backend;
  for (int i = 0; i < 100; ++i) backend.mirror.apply(joined("m" + std::to_string(i)));
  const Propagation propagation(loop, backend, {.interval = 1s, .own_name = "m0", .seed = 1});
  while (backend.nodes.empty()) loop.run_once(100ms);
  EXPECT_EQ(backend.nodes.size(), Propagation::members_queried_max);
  EXPECT_EQ(std::ranges::count(backend.nodes, "m0"), 0);
  return propagation.metrics();
}

TEST(Propagation, CountsAckedAndMissedMembers) {
  constexpr std::string_view at_once = "starling_propagation_seconds_bucket{le=\"0.01\"} 1\n";
  std::string page = page_after_one_query();
  // Retry, because a busy machine may preempt the test between the query and its ack.
  for (int tries = 1; tries < 5 && !page.contains(at_once); ++tries) page = page_after_one_query();
  EXPECT_NE(page.find("starling_propagation_seconds_count 1\n"), std::string::npos) << page;
  EXPECT_NE(page.find(at_once), std::string::npos) << page;
  EXPECT_NE(page.find("starling_propagation_missed_total 31\n"), std::string::npos) << page;
}

TEST(Propagation, SampleIsLimitedByQuerySize) {
  EventLoop loop;
  OneAcks backend;
  for (int i = 0; i < 100; ++i) {
    backend.mirror.apply(joined(std::string(100, 'x') + std::to_string(i)));
  }
  const Propagation propagation(loop, backend, {.interval = 1s, .query_bytes_max = 1024});
  while (backend.nodes.empty()) loop.run_once(100ms);
  EXPECT_EQ(backend.nodes.size(), 7U);
}

TEST(Propagation, IsDisabledByDefault) {
  EventLoop loop;
  FakeBackend backend;
  EXPECT_EQ(Propagation(loop, backend, {}).metrics(), "");
}

}  // namespace
}  // namespace starling::agent
