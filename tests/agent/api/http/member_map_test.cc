#include "agent/api/http/member_map.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "node/member/base/go_text.h"
#include "tests/node/member/member_event.h"

namespace starling::agent {
namespace {

using nlohmann::json;
using namespace std::chrono_literals;

// Provides a stream client and a member mirror without an engine.
class MemberMapTest : public testing::Test {
 protected:
  MemberMapTest() {
    streams_.add("map", [this](const HttpRequest& request, StreamOutput& out) {
      return std::make_unique<MemberMap>(MemberMap::Parts{loop_, members_, suspected_in(history_)},
                                         request, out);
    });
  }

  // `zone` is the one-letter value of the tag "zone", or 0 for no tag.
  void apply(const std::string& name, char zone, MemberStatus status,
             MemberEventKind change = MemberEventKind::join) {
    events::Member event = member_event(name, status, change);
    const std::string meta = std::string("\xff\x81\xa4zone\xa1") + zone;
    if (zone != 0) event.meta = as_bytes(meta);
    members_.apply(event);
  }

  void open(std::vector<std::pair<std::string, std::string>> arguments = {}) {
    arguments.emplace_back("topics", "map");
    streams_.open({.method = "GET", .path = "/v1/stream", .arguments = std::move(arguments)},
                  [this](HttpResponse answer) {
                    ASSERT_EQ(answer.status, 200u) << answer.body;
                    body_ = std::move(answer.rest);
                  });
  }

  // Returns the events received since the last call, as (name, data) pairs.
  std::vector<std::pair<std::string, json>> read() {
    std::string text;
    for (;;) {
      std::string chunk;
      const HttpBody::Then then = body_->read(chunk);
      text += chunk;
      if (then != HttpBody::Then::more && chunk.empty()) break;
    }
    std::vector<std::pair<std::string, json>> events;
    for (std::size_t at = text.find("event: "); at != std::string::npos;
         at = text.find("event: ", at + 1)) {
      const std::size_t data = text.find("\ndata: ", at);
      events.emplace_back(text.substr(at + 7, data - at - 7),
                          json::parse(text.substr(data + 7, text.find("\n\n", data) - data - 7)));
    }
    return events;
  }
  // Runs the loop until pending changes have been sent, then calls read().
  std::vector<std::pair<std::string, json>> wait_and_read() {
    const Instant until = EventLoop::now() + 2 * MemberMap::interval;
    while (EventLoop::now() < until) loop_.run_once(10ms);
    return read();
  }

  EventLoop loop_;
  MembersMirror members_;
  MemberHistory history_;
  Log log_{LogLevel::err, [](std::string_view) {}};
  BacklogPool backlogs_{log_, 32U << 20, [](bool) {}};
  EventStreams streams_{loop_, backlogs_};
  std::unique_ptr<HttpBody> body_;
};

TEST_F(MemberMapTest, SendsOneBytePerRowThenChanges) {
  apply("a", 'x', MemberStatus::alive);
  apply("b", 'y', MemberStatus::failed, MemberEventKind::failed);
  apply("c", 'y', MemberStatus::alive);
  open({{"by", "zone"}});
  const auto initial = read();
  ASSERT_EQ(initial.size(), 2u);
  EXPECT_EQ(initial[0].first, "map");
  EXPECT_EQ(initial[0].second, json::parse(R"({"rows": 3, "by": "zone", "tags": ["zone"],
      "groups": ["y", "x"], "names": ["a", "b", "c"]})"));
  EXPECT_EQ(initial[1].first, "map-rows");
  EXPECT_EQ(initial[1].second, base64_encode(std::string{1 << 3 | 1, 4, 1}));
  EXPECT_TRUE(wait_and_read().empty()) << "no member has changed";

  apply("c", 'y', MemberStatus::failed, MemberEventKind::failed);
  apply("d", 'z', MemberStatus::alive);
  members_.apply(reaped("b"));
  auto updates = wait_and_read();
  ASSERT_EQ(updates.size(), 1u);
  EXPECT_EQ(updates[0].first, "map-changes");
  std::sort(updates[0].second.begin(), updates[0].second.end());
  EXPECT_EQ(updates[0].second, json::parse(R"([[1, 0], [2, 4, "c"], [3, 17, "d"]])"))
      << "a new zone belongs to the catch-all group";
}

TEST_F(MemberMapTest, SuspectedMemberHasDistinctStatus) {
  apply("a", 0, MemberStatus::alive);
  open();
  read();
  events::Trace trace;
  trace.kind = TraceKind::suspect_started;
  trace.name = "a";
  trace.from = "b";
  history_.apply({.at = EventLoop::now(), .what = trace});
  const auto updates = wait_and_read();
  ASSERT_EQ(updates.size(), 1u);
  EXPECT_EQ(updates[0].second, json::parse(R"([[0, 5, "a"]])"));
}

TEST_F(MemberMapTest, PicksDefaultTagOnlyForLargerClusters) {
  for (int i = 0; i < 3; ++i)
    apply("m" + std::to_string(i), i % 2 == 0 ? 'x' : 'y', MemberStatus::alive);
  open();
  EXPECT_EQ(read()[0].second["by"], "") << "three members are too few to group";
  for (int i = 3; i < 40; ++i)
    apply("m" + std::to_string(i), i % 2 == 0 ? 'x' : 'y', MemberStatus::alive);
  open();
  EXPECT_EQ(read()[0].second["by"], "zone");
  open({{"by", ""}});
  EXPECT_EQ(read()[0].second["by"], "") << "an explicit empty tag disables grouping";
}

TEST_F(MemberMapTest, ListsOnlyLargestGroups) {
  for (int value = 0; value < 60; ++value) {
    for (int i = 0; i <= value; ++i) {
      apply(std::to_string(value) + "-" + std::to_string(i), static_cast<char>('A' + value),
            MemberStatus::alive);
    }
  }
  open({{"by", "zone"}});
  const auto initial = read();
  const json& head = initial[0].second;
  ASSERT_EQ(head["groups"].size(), MemberMap::groups_max);
  EXPECT_EQ(head["groups"][0], std::string(1, 'A' + 59));
  EXPECT_FALSE(head.contains("names")) << "too many rows to include names";
  std::size_t received = 0;
  for (std::size_t i = 1; i < initial.size(); ++i)
    received += initial[i].second.get<std::string>().size();
  EXPECT_GE(received, members_.size());
}

TEST_F(MemberMapTest, SendsManyChangesInBatchesWithoutLoss) {
  constexpr int count = 10'000;
  for (int i = 0; i < count; ++i) apply("m" + std::to_string(i), 0, MemberStatus::alive);
  open();
  read();
  for (int i = 0; i < count; ++i) {
    apply("m" + std::to_string(i), 0, MemberStatus::failed, MemberEventKind::failed);
  }
  std::size_t received = 0;
  for (int round = 0; round < 20 && received < std::size_t{count}; ++round) {
    for (const auto& [name, changes] : wait_and_read()) {
      for (const json& change : changes) received += change[1] == 4 ? 1 : 0;
    }
  }
  EXPECT_EQ(received, count);
}

}  // namespace
}  // namespace starling::agent
