#include "agent/cluster/delivery.h"

#include <thread>

#include "tests/agent/service_fixture.h"

namespace starling::agent {
namespace {

struct OrderingFixture : BackendFixture {
  OrderingFixture() : BackendFixture("a") {
    on_event = [this](const Event& event) {
      const auto* const user = event.as<events::User>();
      if (user != nullptr) ordered_broadcast.take(*user);
    };
  }
  // Returns the response and the error.
  std::pair<Published, std::string> publish(const PublishRequest& request) {
    std::optional<std::pair<Published, std::string>> answer;
    service.publish(request, [&](const Published& published, const std::string& error) {
      answer = {published, error};
    });
    EXPECT_TRUE(run_until([&] { return answer.has_value(); }));
    return answer.value_or(std::pair<Published, std::string>{});
  }
};

PublishRequest deploy_to(std::string topic, std::string order = "fifo") {
  return {.name = "deploy", .payload = "v1", .topic = std::move(topic), .order = std::move(order)};
}

TEST(Ordering, DeliversOwnEventsInOrderAndRetainsThem) {
  OrderingFixture f;
  std::vector<std::uint64_t> ids;
  for (const char* const topic : {"web", "db", "web"}) {
    const auto [published, error] = f.publish(deploy_to(topic));
    EXPECT_EQ(error, "");
    EXPECT_EQ(published.order, "fifo");
    ids.push_back(published.id);
  }
  ASSERT_TRUE(f.run_until([&] { return f.ordered.size() == 3; }));
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(f.ordered[i].position->id, ids[i]);
  EXPECT_EQ(f.ordered[0].payload, "v1");
  EXPECT_EQ(f.ordered[0].position->sender, "a");
  EXPECT_GT(ids[0], 1'600'000'000'000'000u) << "an id is a timestamp";

  EXPECT_EQ(f.service.recent_events({.topic = "web", .after = ids[0]}).size(), 1u);
  EXPECT_EQ(f.service.recent_events({.topic = "", .after = ids[0]}).size(), 2u);
  EXPECT_EQ(f.service.recent_events({.topic = "web", .after = ids[0] - 1}).size(), 2u);
  EXPECT_TRUE(f.service.recent_events({.topic = "web"}).empty());
  // Events from before the agent started are not retained, which is reported as a gap.
  const auto all = f.service.recent_events({.topic = "web", .after = ids[0] - 1'000'000'000});
  ASSERT_EQ(all.size(), 3u);
  EXPECT_EQ(all[0].kind_text(), "gap");
  EXPECT_LT(all[0].position->id, ids[0]);
  EXPECT_EQ(f.service.recent_events({.topic = "web", .after = FollowRequest::all}).size(), 2u);

  Stats topics;
  f.service.topics({}, [&](const Stats& known, const std::string&) { topics = known; });
  EXPECT_EQ(topics["web"]["events"], "2");
  EXPECT_EQ(topics["web"]["last"], std::to_string(ids[2]));
}

TEST(Ordering, RejectsInvalidRequestsWithAnError) {
  OrderingFixture f;
  EXPECT_EQ(f.publish(deploy_to("web", "sorted")).second,
            "unknown order \"sorted\": must be fifo, causal, time or total");
  PublishRequest large = deploy_to("web");
  large.payload = std::string(600, 'x');
  EXPECT_EQ(f.publish(large).second,
            "user event exceeds configured limit of 512 bytes before encoding");
  // A sequencer would accept this event, but no engine would gossip it.
  large.order = "total";
  large.payload = std::string(490, 'x');
  EXPECT_EQ(f.publish(large).second,
            "encoded user event exceeds configured limit of 512 bytes after encoding");
  std::string error;
  f.service.topics({.skip = "web"}, [&](const Stats&, const std::string& why) { error = why; });
  EXPECT_EQ(error, "no events are missing in total order topic \"web\"");
}

TEST(Ordering, VerifiedTopicRejectsUnsequencedEvents) {
  OrderingFixture f;
  f.config.order_verified = {"web"};
  EXPECT_TRUE(f.publish(deploy_to("web")).second.contains("send it in total order"));
  PublishRequest total = deploy_to("web", "total");
  total.fallback = true;
  total.timeout_ns = 1'000'000;
  EXPECT_NE(f.publish(total).second, "") << "no member would deliver it";
  EXPECT_EQ(f.publish(deploy_to("db")).second, "");
  // Unsequenced events from other members are dropped too.
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  encode_stamp({.topic = "web", .sender = "b", .hlc = Hlc{9}, .first = Hlc{9}}, out);
  EXPECT_TRUE(f.ordered_broadcast.take(events::User{.name = "deploy", .stamp = out.written()}));
  EXPECT_TRUE(f.run_until([&] { return f.ordered.size() == 1; }));
  EXPECT_EQ(f.ordered[0].position->topic, "db");
}

// Receives a topic's first event with an invalid token. Returns whether the agent fetches it from
// the sequencer, which it does for events sent since it joined.
bool misses(OrderingFixture& f, Hlc hlc) {
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  encode_stamp(
      {.order = Order::total, .topic = "bill", .sender = "b", .hlc = hlc, .submitted = hlc}, out);
  EXPECT_TRUE(f.ordered_broadcast.take(events::User{.name = "charge", .stamp = out.written()}));
  Ordering& ordering = f.ordered_broadcast.ordering();
  ordering.begins("bill", wall_clock(), hlc);
  ordering.caught_up("bill", Hlc{}, hlc);
  return !ordering.missing().empty();
}

// Returns a wall clock time strictly between the preceding and following calls.
Hlc a_moment_between() {
  std::this_thread::sleep_for(std::chrono::milliseconds(5));
  const Hlc moment = wall_clock();
  std::this_thread::sleep_for(std::chrono::milliseconds(5));
  return moment;
}

TEST(Ordering, ExpectsEventsSentSinceFirstPeerJoined) {
  OrderingFixture f;
  f.ordered_broadcast.on_member({.status = MemberStatus::alive, .name = "b"});
  const Hlc sent = a_moment_between();
  f.ordered_broadcast.on_member({.status = MemberStatus::failed, .name = "b"});
  f.ordered_broadcast.on_member({.status = MemberStatus::alive, .name = "b"});
  EXPECT_TRUE(misses(f, sent));
}

TEST(Ordering, HostedMembersDoNotCountAsPeers) {
  OrderingFixture f;
  bool seen = false;
  f.on_event = [&](const Event& event) {
    const auto* const member = event.as<events::Member>();
    if (member == nullptr) return;
    f.ordered_broadcast.on_member(*member);
    seen |= member->name == "lamp";
  };
  f.service.host_member({.name = "lamp", .advertise = "127.0.0.99"}, [](const std::string&) {});
  ASSERT_TRUE(f.run_until([&] { return seen; }));
  const Hlc sent = a_moment_between();
  f.ordered_broadcast.on_member({.status = MemberStatus::alive, .name = "b"});
  EXPECT_FALSE(misses(f, sent));
}

TEST(Ordering, AtSignTopicBecomesSenderName) {
  OrderingFixture f;
  EXPECT_EQ(f.publish(deploy_to("@")).second, "");
  ASSERT_TRUE(f.run_until([&] { return f.ordered.size() == 1; }));
  EXPECT_EQ(f.ordered[0].position->topic, "a");
}

TEST(Ordering, EventRejectedByEngineLeavesNoGap) {
  OrderingFixture f;
  f.config.user_event_size_limit = 9'000;
  PublishRequest large = deploy_to("web");
  large.payload = std::string(1'300, 'x');
  EXPECT_NE(f.publish(large).second, "");
  EXPECT_EQ(f.publish(deploy_to("web")).second, "");
  EXPECT_TRUE(f.run_until([&] { return f.ordered.size() == 1; }));
  EXPECT_EQ(f.ordered[0].kind, HandlerEvent::Kind::user);
}

}  // namespace
}  // namespace starling::agent
