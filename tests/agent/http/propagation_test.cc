#include "agent/http/propagation.h"

#include <gtest/gtest.h>

#include "tests/agent/member_event.h"
#include "tests/agent/small_backend.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// Of those that are asked, the first acks at once, and nobody else ever.
struct OneAcks : SmallBackend {
  std::vector<std::string> nodes;
  QueryTicket ask(const QueryRequest& request, QueryCallbacks callbacks, Done done) override {
    nodes = request.nodes;
    done("");
    callbacks.on_ack(nodes.front());
    callbacks.on_done();
    return 1;
  }
};

// The metrics after one query among a hundred members.
std::string page_after_one_query() {
  EventLoop loop;
  OneAcks backend;
  for (int i = 0; i < 100; ++i) backend.mirror.apply(joined("m" + std::to_string(i)));
  const Propagation propagation(loop, backend, {.interval = 1s, .own_name = "m0", .seed = 1});
  while (backend.nodes.empty()) loop.turn(100ms);
  EXPECT_EQ(backend.nodes.size(), Propagation::members_asked_max);
  EXPECT_EQ(std::ranges::count(backend.nodes, "m0"), 0);
  return propagation.metrics();
}

TEST(Propagation, CountsWhoHearsInTimeAndWhoDoesNot) {
  constexpr std::string_view at_once = "starling_propagation_seconds_bucket{le=\"0.01\"} 1\n";
  std::string page = page_after_one_query();
  // A busy machine may take the processor away between the query and its ack.
  for (int tries = 1; tries < 5 && !page.contains(at_once); ++tries) page = page_after_one_query();
  EXPECT_NE(page.find("starling_propagation_seconds_count 1\n"), std::string::npos) << page;
  EXPECT_NE(page.find(at_once), std::string::npos) << page;
  EXPECT_NE(page.find("starling_propagation_missed_total 31\n"), std::string::npos) << page;
}

TEST(Propagation, AsksAsManyAsFitIntoAQuery) {
  EventLoop loop;
  OneAcks backend;
  for (int i = 0; i < 100; ++i) {
    backend.mirror.apply(joined(std::string(100, 'x') + std::to_string(i)));
  }
  const Propagation propagation(loop, backend, {.interval = 1s, .query_bytes_max = 1024});
  while (backend.nodes.empty()) loop.turn(100ms);
  EXPECT_EQ(backend.nodes.size(), 7U);
}

TEST(Propagation, IsOffUnlessWanted) {
  EventLoop loop;
  SmallBackend backend;
  EXPECT_EQ(Propagation(loop, backend, {}).metrics(), "");
}

}  // namespace
}  // namespace starling::agent
