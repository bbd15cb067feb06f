#include "core/serf/query_buffer.h"

#include <gtest/gtest.h>

#include "tests/core/serf/arena_memory.h"
#include "tests/support/alloc_counter.h"
#include "tests/support/vectors.h"

namespace starling {
namespace {

using QueryVerdict = QueryBuffer::Verdict;

struct SeenQueries {
  explicit SeenQueries(QueryBufferLimits limits)
      : memory(QueryBuffer::footprint(limits)), queries(memory.arena(), limits, HashKey{1}) {}
  QueryVerdict accept(std::uint64_t time, std::uint32_t id) {
    return queries.accept(LamportTime{time}, id);
  }
  test::ArenaMemory memory;
  QueryBuffer queries;
};

TEST(QueryBuffer, MatchesSerfRecording) {
  SeenQueries buffer({.slots = 8});
  for (const auto& step : test::load_vectors("serf.json")["query_dedup_buffer8"]) {
    SCOPED_TRACE(step.dump());
    const QueryVerdict verdict = buffer.accept(step["ltime"].get<std::uint64_t>(), step["id"]);
    // Flag 2 forbids rebroadcasting a fresh query. Filters only prevent delivery.
    const bool may_rebroadcast = (step["flags"].get<std::uint32_t>() & 2) == 0;
    EXPECT_EQ(verdict == QueryVerdict::fresh && may_rebroadcast, step["rebroadcast"].get<bool>());
    if (step["filter"].get<std::string>().empty()) {
      EXPECT_EQ(verdict == QueryVerdict::fresh, step["delivered"].get<bool>());
    }
    EXPECT_EQ(to_number(buffer.queries.time()), step["query_clock_after"].get<std::uint64_t>());
  }
}

TEST(QueryBuffer, ReturnsReasonForEachRejection) {
  SeenQueries buffer({.slots = 8});
  EXPECT_EQ(buffer.accept(20, 1), QueryVerdict::fresh);
  EXPECT_EQ(buffer.accept(20, 1), QueryVerdict::duplicate);
  EXPECT_EQ(buffer.accept(12, 1), QueryVerdict::too_old);
  buffer.queries.raise_minimum(LamportTime{20});
  buffer.queries.raise_minimum(LamportTime{4});
  EXPECT_EQ(buffer.accept(19, 1), QueryVerdict::too_old);
  EXPECT_EQ(buffer.queries.accept(LamportTime{3}, 1, true), QueryVerdict::fresh);
  EXPECT_EQ(buffer.queries.accept(LamportTime{3}, 1, true), QueryVerdict::duplicate);
}

TEST(QueryBuffer, QueriesOfOneTimeMayFillTheBuffer) {
  const QueryBufferLimits limits;
  SeenQueries buffer(limits);
  for (const QueryVerdict expected : {QueryVerdict::fresh, QueryVerdict::duplicate}) {
    for (std::uint32_t id = 0; id < limits.queries_max; ++id)
      ASSERT_EQ(buffer.accept(1, id), expected) << id;
  }
}

TEST(QueryBuffer, ReplacedQueryIsNeverAcceptedAgain) {
  SeenQueries buffer({.queries_max = 16});
  for (std::uint32_t id = 0; id < 1000; ++id) {
    ASSERT_EQ(buffer.accept(id / 4, id), QueryVerdict::fresh);
    for (std::uint32_t earlier = 0; earlier <= id; ++earlier) {
      ASSERT_EQ(buffer.queries.accept(LamportTime{earlier / 4}, earlier, true),
                id - earlier < 16 ? QueryVerdict::duplicate : QueryVerdict::forgotten);
    }
  }
}

TEST(QueryBuffer, AcceptsTimeZeroInEmptyRing) {
  SeenQueries buffer({.slots = 8});
  EXPECT_EQ(buffer.accept(0, 0), QueryVerdict::fresh);
  EXPECT_EQ(buffer.accept(0, 0), QueryVerdict::duplicate);
  EXPECT_EQ(to_number(buffer.queries.time()), 1u);
}

TEST(QueryBuffer, IgnoresImplausibleTime) {
  SeenQueries buffer({.slots = 8});
  EXPECT_EQ(buffer.accept(5, 1), QueryVerdict::fresh);
  EXPECT_EQ(buffer.accept(UINT64_MAX, 1), QueryVerdict::implausible);
  buffer.queries.raise_minimum(LamportTime{UINT64_MAX});
  buffer.queries.witness_clock(LamportTime{UINT64_MAX});
  EXPECT_EQ(to_number(buffer.queries.time()), 6u);
  EXPECT_EQ(buffer.accept(6, 1), QueryVerdict::fresh);
}

TEST(QueryBuffer, AllocatesNothingAfterConstruction) {
  SeenQueries buffer({.slots = 8});
  const test::AllocationCounter allocations;
  for (std::uint32_t step = 0; step < 1000; ++step) buffer.accept(step / 7, step);
  EXPECT_EQ(allocations.count(), 0u);
}

}  // namespace
}  // namespace starling
