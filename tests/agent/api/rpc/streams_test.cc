#include "agent/api/rpc/streams.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/agent/lone_member.h"

namespace starling::agent {
namespace {

struct StreamsFixture : RpcStreams::Output {
  std::vector<std::string> shown;  // the stream's number and the event
  LoneMember member;
  RpcStreams streams{*this, member.ordering};
  bool has_space = true;

  bool admits(std::size_t) override { return has_space; }
  bool admits_essential(std::size_t) override { return has_space; }
  void add_record(std::uint64_t stream,
                  const std::function<void(std::string&)>& append_body) override {
    std::string body;
    append_body(body);
    const nlohmann::json record = nlohmann::json::from_msgpack(body);
    const std::string kind = record.value("Event", "");
    show(stream,
         kind != "gap" ? kind : "gap " + record.value("Sender", "") + " " + record["Count"].dump());
  }
  void add_user_event(std::uint64_t stream, const UserEventView&) override { show(stream, "user"); }
  void hold_fetched(std::size_t) override {}
  bool has_room() const override { return has_space; }
  void add_ordered(std::uint64_t stream, const HandlerEvent& event, bool) override {
    EXPECT_TRUE(show(stream, "ordered " + event.position->topic));
  }
  // Passes an ordered event to the streams and to their consumers, as the agent does.
  void publish_ordered(const std::string& topic) {
    struct Ignored final : order::OutcomeListener {
      void on_outcome(std::uint64_t, const order::Outcome&) override {}
    };
    streams.pull();
    streams.publish({.kind = HandlerEvent::Kind::user, .position = EventPosition{.topic = topic}},
                    false);
    EXPECT_TRUE(member.ordering.publish(order_now(), {.topic = topic, .name = "deploy"},
                                        std::make_shared<Ignored>(), 0));
    member.settle();
  }
  bool show(std::uint64_t stream, const std::string& text) {
    if (has_space) shown.push_back(std::to_string(stream) + " " + text);
    return has_space;
  }
};

TEST(RpcStreams, RecordFormatDependsOnFilter) {
  StreamsFixture f;
  EXPECT_EQ(f.streams.open(1, parse_event_filters("user")), "");
  EXPECT_EQ(f.streams.open(2, parse_event_filters("ordered:web")), "");
  EXPECT_EQ(f.streams.open(3, parse_event_filters("user,ordered")), "");
  EXPECT_EQ(f.streams.open(4, parse_event_filters("user,ordered:db,ordered:dns,optimistic")), "");
  using Shown = std::vector<std::string>;
  f.publish_ordered("web");
  std::ranges::sort(f.shown);
  EXPECT_EQ(std::exchange(f.shown, {}),
            (Shown{"1 user", "2 ordered web", "3 ordered web", "4 user"}));
  f.streams.close(3);
  f.publish_ordered("db");
  EXPECT_EQ(f.shown, (Shown{"1 user", "4 ordered db"}));
}

TEST(RpcStreams, DeliverKvChangesUnderPrefix) {
  StreamsFixture f;
  EXPECT_EQ(f.streams.open(1, parse_event_filters("kv:web/")), "");
  EXPECT_EQ(f.streams.open(2, parse_event_filters("kv")), "");
  EXPECT_EQ(f.streams.open(3, parse_event_filters("*")), "") << "matches only Serf's events";
  f.streams.publish(KvChange{.key = "web/limit", .value = "20", .writer = "a", .id = 5});
  EXPECT_EQ(f.shown, (std::vector<std::string>{"1 kv", "2 kv"}));
  f.shown.clear();
  f.streams.publish(KvChange{.key = "cache", .writer = "a", .id = 6, .deleted = true});
  EXPECT_EQ(f.shown, std::vector<std::string>{"2 kv"});
  f.shown.clear();
  f.streams.publish(KvChange{.live = true});
  f.streams.publish(KvChange{.key = "web/limit"}, 2);
  EXPECT_EQ(f.shown, (std::vector<std::string>{"1 kv", "2 kv", "2 kv"}));
}

TEST(RpcStreams, OrderedEventsWaitForRoomAndStreamsTakeTurns) {
  StreamsFixture f;
  f.streams.open(1, parse_event_filters("ordered"));
  f.streams.open(2, parse_event_filters("ordered"));
  f.streams.pull();
  f.has_space = false;
  f.publish_ordered("a");
  f.publish_ordered("b");
  f.has_space = true;
  f.streams.pull();
  ASSERT_EQ(f.shown.size(), 4U);
  EXPECT_TRUE(f.shown[0].ends_with("ordered a") && f.shown[1].ends_with("ordered a"));
}

TEST(RpcStreams, RejectWithSerfErrorTexts) {
  StreamsFixture f;
  EXPECT_EQ(f.streams.open(1, parse_event_filters("nonsense")), "Invalid event filter");
  EXPECT_EQ(f.streams.open(1, parse_event_filters("*")), "");
  EXPECT_EQ(f.streams.open(1, parse_event_filters("*")), "Stream with given sequence exists");
}

TEST(RpcStreams, MapStreamedQueryIds) {
  StreamsFixture f;
  f.streams.open(1, parse_event_filters("query"));
  HandlerEvent query;
  query.kind = HandlerEvent::Kind::query;
  query.query = 77;
  query.deadline = Instant::max();
  f.streams.publish(query, false);
  EXPECT_EQ(f.streams.query(1), 77u);
  EXPECT_EQ(f.streams.query(2), std::nullopt);
}

TEST(RpcStreams, ViewIsFilteredByNameAndCountedIfRefused) {
  StreamsFixture f;
  std::uint64_t number = 0;
  for (const char* filter : {"*", "user", "user:a", "user:b", "query:a", "ordered:a", "gap"}) {
    EXPECT_EQ(f.streams.open(++number, parse_event_filters(filter)), "");
  }
  f.streams.publish(UserEventView{.name = "a"});
  f.has_space = false;
  f.streams.publish(UserEventView{.name = ""});
  f.has_space = true;
  f.streams.report_missed();
  EXPECT_EQ(f.shown,
            (std::vector<std::string>{"1 user", "2 user", "3 user", "1 gap  1", "2 gap  1"}));
}

TEST(RpcStreams, GapsReachEveryStreamThatSelectsUserEvents) {
  StreamsFixture f;
  std::uint64_t number = 0;
  for (const char* filter : {"*", "user:deploy", "gap", "member-join", "ordered", "query"}) {
    EXPECT_EQ(f.streams.open(++number, parse_event_filters(filter)), "");
  }
  const HandlerEvent gap{.kind = HandlerEvent::Kind::gap, .name = "b", .missed = 3};
  f.streams.publish(gap, false);
  EXPECT_EQ(f.shown, (std::vector<std::string>{"1 gap b 3", "2 gap b 3", "3 gap b 3"}));
  f.shown.clear();
  f.has_space = false;
  f.streams.publish(gap, false);
  f.streams.publish({.kind = HandlerEvent::Kind::user, .name = "other"}, false);
  f.has_space = true;
  f.streams.report_missed();
  f.streams.report_missed();
  EXPECT_EQ(f.shown, (std::vector<std::string>{"1 gap  4", "2 gap  3", "3 gap  3"}));
}

}  // namespace
}  // namespace starling::agent
