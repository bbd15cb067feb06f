#include "core/query/open_queries.h"

#include <gtest/gtest.h>

#include <random>
#include <set>
#include <string>
#include <vector>

#include "tests/core/serf/arena_memory.h"

namespace starling {
namespace {

using OpenVerdict = OpenQueries::Verdict;

struct OpenTable {
  explicit OpenTable(OpenQueryLimits limits)
      : memory(OpenQueries::footprint(limits)), queries(memory.arena(), limits, HashKey(1)) {}
  OpenQuery* open(std::uint64_t time) { return queries.open({.time = LamportTime{time}}); }
  OpenVerdict add_reply(OpenQuery* query, ReplyKind kind, std::string_view from) {
    return queries.add_reply(*query, kind, hash_name(from));
  }
  test::ArenaMemory memory;
  OpenQueries queries;
};

TEST(OpenQueries, FindsQueryByTimeUntilClosed) {
  OpenTable table({.queries_max = 2, .answers_max = 4});
  EXPECT_EQ(table.queries.find(LamportTime{0}), nullptr);
  OpenQuery* const one = table.open(5);
  OpenQuery* const two = table.open(6);
  EXPECT_EQ(table.open(7), nullptr);
  EXPECT_EQ(table.queries.find(LamportTime{6}), two);
  EXPECT_EQ(&table.queries.at(one->index), one);
  table.queries.close(*one);
  EXPECT_EQ(table.queries.find(LamportTime{5}), nullptr);
  EXPECT_EQ(table.queries.size(), 1u);
  EXPECT_NE(table.open(7), nullptr);
}

TEST(OpenQueries, AcceptsOneAckAndOneResponsePerMember) {
  OpenTable table({.queries_max = 2, .answers_max = 8});
  OpenQuery* const one = table.open(5);
  OpenQuery* const two = table.open(6);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "a"), OpenVerdict::fresh);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "a"), OpenVerdict::duplicate);
  EXPECT_EQ(table.add_reply(one, ReplyKind::response, "a"), OpenVerdict::fresh);
  EXPECT_EQ(table.add_reply(one, ReplyKind::response, "a"), OpenVerdict::duplicate);
  EXPECT_EQ(table.add_reply(two, ReplyKind::ack, "a"), OpenVerdict::fresh);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "b"), OpenVerdict::fresh);
}

TEST(OpenQueries, RejectsRepliesWhenFullUntilQueryIsClosed) {
  OpenTable table({.queries_max = 2, .answers_max = 2});
  OpenQuery* const one = table.open(5);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "a"), OpenVerdict::fresh);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "b"), OpenVerdict::fresh);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "c"), OpenVerdict::no_space);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "a"), OpenVerdict::duplicate);
  table.queries.close(*one);
  OpenQuery* const two = table.open(6);
  EXPECT_EQ(table.add_reply(two, ReplyKind::ack, "a"), OpenVerdict::fresh);
  EXPECT_EQ(table.add_reply(two, ReplyKind::ack, "c"), OpenVerdict::fresh);
  EXPECT_EQ(table.add_reply(two, ReplyKind::ack, "d"), OpenVerdict::no_space);
}

TEST(OpenQueries, ClosesEndedQueryWhenSpaceIsNeeded) {
  OpenTable table({.queries_max = 2, .answers_max = 2});
  OpenQuery* const one = table.open(5);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "a"), OpenVerdict::fresh);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "b"), OpenVerdict::fresh);
  one->ended = true;
  EXPECT_EQ(table.queries.find(LamportTime{5}), one);
  EXPECT_EQ(table.add_reply(one, ReplyKind::ack, "c"), OpenVerdict::no_space)
      << "an ended query evicts nothing";
  OpenQuery* const two = table.open(6);
  EXPECT_EQ(table.add_reply(two, ReplyKind::ack, "a"), OpenVerdict::fresh);
  EXPECT_EQ(table.queries.find(LamportTime{5}), nullptr) << "closed to store a reply";
  two->ended = true;
  table.open(7);
  OpenQuery* const four = table.open(8);
  ASSERT_NE(four, nullptr) << "an ended query is closed to store a new one";
  EXPECT_EQ(table.queries.find(LamportTime{6}), nullptr);
  EXPECT_EQ(table.open(9), nullptr);
}

// The table is nearly full throughout.
TEST(OpenQueries, RandomOperationsMatchSetModel) {
  constexpr std::size_t answers_max = 32;
  OpenTable table({.queries_max = 4, .answers_max = answers_max});
  std::mt19937 random(5);
  std::vector<std::pair<OpenQuery*, std::set<std::string>>> open;
  std::uint64_t time = 0;
  std::size_t held = 0;
  for (int step = 0; step < 20'000; ++step) {
    if (open.size() < 4 && random() % 8 == 0)
      open.emplace_back(table.open(++time), std::set<std::string>());
    if (open.empty()) continue;
    auto& [query, seen] = open[random() % open.size()];
    if (random() % 40 == 0) {
      held -= seen.size();
      table.queries.close(*query);
      std::erase_if(open, [&](const auto& entry) { return !entry.first->used; });
      continue;
    }
    const bool ack = random() % 2 == 0;
    const std::string name = "m" + std::to_string(random() % 12);
    const std::string key = name + (ack ? "?" : "!");
    const OpenVerdict verdict =
        table.add_reply(query, ack ? ReplyKind::ack : ReplyKind::response, name);
    if (seen.contains(key)) {
      ASSERT_EQ(verdict, OpenVerdict::duplicate) << step;
    } else if (held == answers_max) {
      ASSERT_EQ(verdict, OpenVerdict::no_space) << step;
    } else {
      ASSERT_EQ(verdict, OpenVerdict::fresh) << step;
      seen.insert(key);
      ++held;
    }
  }
}

}  // namespace
}  // namespace starling
