#include "core/query/answerable_queries.h"

#include <gtest/gtest.h>

#include "tests/core/serf/arena_memory.h"

namespace starling {
namespace {

struct AnswerableTable {
  explicit AnswerableTable(AnswerableQueryLimits limits)
      : memory(AnswerableQueries::footprint(limits)), queries(memory.arena(), limits) {}
  test::ArenaMemory memory;
  AnswerableQueries queries;
};

TEST(AnswerableQueries, FindsQueryByAssignedNumber) {
  AnswerableTable table({.queries_max = 4, .name_bytes_max = 8});
  EXPECT_EQ(table.queries.find(0), nullptr);
  EXPECT_EQ(table.queries.find(1), nullptr);
  const std::uint64_t first =
      table.queries.add({}, {.time = LamportTime{7}, .id = 9, .answered = true}, "one").number;
  const std::uint64_t second = table.queries.add({}, {.id = 10}, "a long name").number;
  EXPECT_NE(first, second);
  AnswerableQuery* const query = table.queries.find(first);
  ASSERT_NE(query, nullptr);
  EXPECT_EQ(query->id, 9u);
  EXPECT_EQ(to_number(query->time), 7u);
  EXPECT_FALSE(query->answered);
  EXPECT_EQ(table.queries.source(*query), "one");
  EXPECT_EQ(table.queries.source(*table.queries.find(second)), "a long n");
  EXPECT_EQ(table.queries.find(second + 1), nullptr);
}

TEST(AnswerableQueries, OverwritesOldestWhenFull) {
  AnswerableTable table({.queries_max = 2, .name_bytes_max = 8});
  const std::uint64_t first = table.queries.add({}, {.id = 1}, "a").number;
  const std::uint64_t second = table.queries.add({}, {.id = 2}, "b").number;
  const std::uint64_t third = table.queries.add({}, {.id = 3}, "c").number;
  EXPECT_EQ(table.queries.find(first), nullptr);
  EXPECT_EQ(table.queries.find(second)->id, 2u);
  EXPECT_EQ(table.queries.source(*table.queries.find(third)), "c");
}

TEST(AnswerableQueries, KeepsASlowQueryWhileOthersExpireOrAreAnswered) {
  using std::chrono::seconds;
  AnswerableTable table({.queries_max = 3, .name_bytes_max = 8});
  Instant now{};
  const Instant late = now + seconds(100);
  const std::uint64_t slow = table.queries.add(now, {.id = 1, .deadline = late}, "a").number;
  for (int i = 0; i < 10; ++i, now += seconds(1)) table.queries.add(now, {.deadline = now}, "b");
  EXPECT_FALSE(table.queries.may_be_evicted(now, slow));
  for (int i = 0; i < 10; ++i)
    table.queries.find(table.queries.add(now, {.deadline = late}, "c").number)->answered = true;
  ASSERT_NE(table.queries.find(slow), nullptr);
  EXPECT_EQ(table.queries.source(*table.queries.find(slow)), "a");

  for (int i = 0; i < 3; ++i) table.queries.add(now, {.deadline = late}, "d");
  EXPECT_EQ(table.queries.find(slow), nullptr);
  EXPECT_TRUE(table.queries.may_be_evicted(now, slow));
  EXPECT_FALSE(table.queries.may_be_evicted(late + seconds(1), slow));
}

}  // namespace
}  // namespace starling
