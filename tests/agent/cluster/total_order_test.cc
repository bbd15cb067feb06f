#include "agent/cluster/total_order.h"

#include "agent/members/tag_text.h"
#include "tests/agent/cluster/total_order_fixture.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

TEST(TotalOrder, WithoutSequencerPublishFailsOrFallsBack) {
  TotalOrderFixture f;
  EXPECT_NE(f.publish(false, 50ms).second, "");
  const auto [published, error] = f.publish(true, 50ms);
  EXPECT_EQ(error, "");
  EXPECT_EQ(published.order, "fifo");
  EXPECT_FALSE(published.verified);
  EXPECT_TRUE(f.run_until([&] { return f.ordered.size() == 1; }));
}

TEST(TotalOrder, AgentCanBeItsOwnSequencer) {
  const test::TemporaryDirectory directory;
  TotalOrderFixture f(directory.path("journal"));
  std::uint64_t last = 0;
  for (int i = 0; i < 3; ++i) {
    const auto [published, error] = f.publish();
    ASSERT_EQ(error, "");
    EXPECT_EQ(published.order, "total");
    EXPECT_TRUE(published.verified);
    EXPECT_GT(published.id, last);
    last = published.id;
  }
  ASSERT_TRUE(f.run_until([&] { return f.ordered.size() == 3; }));
  EXPECT_EQ(f.ordered.back().position->id, last);
  EXPECT_TRUE(f.ordered.back().position->verified);
  Tags numbers;
  f.ordered_broadcast.add_stats(numbers);
  EXPECT_EQ(numbers["sequencer"], "serving");
}

// Each journal directory has its own order.
TEST(TotalOrder, OnlyOneSequencerIsActiveWithLocalJournals) {
  const test::TemporaryDirectory directory;
  const std::string all = *metadata_of({{"sequencer", "all"}}, 5);
  const auto state = [](TotalOrderFixture& f) {
    Tags numbers;
    f.ordered_broadcast.add_stats(numbers);
    return numbers["sequencer"];
  };
  // Another sequencer is already active.
  TotalOrderFixture late(directory.path("late"));
  late.ordered_broadcast.on_member(sequencer_called("z", all));
  EXPECT_FALSE(late.run_until([&] { return state(late) != ""; }, 1s));
  // Of two active sequencers, the younger one steps down.
  TotalOrderFixture first(directory.path("first"));
  ASSERT_TRUE(first.run_until([&] { return state(first) == "serving"; }));
  const auto since = [&](std::string topics, std::uint64_t time) {
    return *metadata_of({{"sequencer", std::move(topics)}, {since_tag, std::to_string(time)}}, 5);
  };
  first.ordered_broadcast.on_member(sequencer_called("0", since("all", to_number(wall_clock()))));
  EXPECT_EQ(state(first), "serving");
  first.ordered_broadcast.on_member(sequencer_called("0", since("db/", 5)));
  EXPECT_EQ(state(first), "serving") << "the other sequencer has different topics";
  const std::string older = since("all", 5);
  first.ordered_broadcast.on_member(sequencer_called("b", older));
  EXPECT_EQ(state(first), "");
  // The failed sequencer may only be partitioned.
  events::Member gone = sequencer_called("b", older);
  gone.status = MemberStatus::failed;
  first.ordered_broadcast.on_member(gone);
  EXPECT_FALSE(first.run_until([&] { return state(first) != ""; }, 1s));
}

TEST(TotalOrder, OnlyJournalHolderReplacesFailedSequencer) {
  const test::TemporaryDirectory directory;
  directory.write("lock", "b");
  const std::string since_5 = *metadata_of({{"sequencer", "all"}, {since_tag, "5"}}, 5);
  const auto state_at = [&](const std::string& journal, Duration time) {
    TotalOrderFixture f(journal);
    events::Member failed = sequencer_called("b", since_5);
    failed.status = MemberStatus::failed;
    f.ordered_broadcast.on_member(failed);
    f.ordered_broadcast.on_member({.status = MemberStatus::alive, .name = "c"});
    Tags numbers;
    f.run_until(
        [&] {
          f.ordered_broadcast.add_stats(numbers);
          return numbers["sequencer"] == "serving";
        },
        time);
    return numbers["sequencer"];
  };
  EXPECT_EQ(state_at(directory.path("other"), 3s), "");
  EXPECT_EQ(state_at(directory.path(), 60s), "serving");
}

// The sequencer started alone, and a peer knows of an older one.
TEST(TotalOrder, SequencerStepsDownForReportedFailedSequencer) {
  const test::TemporaryDirectory directory;
  TotalOrderFixture f(directory.path("journal"));
  const auto state = [&] {
    Tags numbers;
    f.ordered_broadcast.add_stats(numbers);
    return numbers["sequencer"];
  };
  ASSERT_TRUE(f.run_until([&] { return state() == "serving"; }));
  EXPECT_EQ(state(), "serving");
  f.ordered_broadcast.on_member({.status = MemberStatus::alive, .name = "c"});
  f.run_until([] { return false; }, 1s);  // the query is sent
  const auto report = [&](std::uint64_t since, bool proven) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    order::begin_failed(out);
    put(order::FailedSequencer{.name = "gone", .topics = "all", .since = Hlc{since}}, out);
    f.ordered_broadcast.take(events::DirectMessage{.proven = proven, .content = out.written()});
    return state();
  };
  EXPECT_EQ(report(to_number(wall_clock()), true), "serving")
      << "the reported sequencer is younger";
  EXPECT_EQ(report(5, false), "serving") << "the report is from an unverified address";
  EXPECT_EQ(report(5, true), "");
}

// One list's order would otherwise continue where the other's stopped.
TEST(TotalOrder, WarnsOfOverlappingTopicLists) {
  TotalOrderFixture f;
  f.config.journal = "etcd:http://127.0.0.1:1";
  f.config.sequencer = "bi,db";
  const auto warned = [&] {
    return std::ranges::any_of(f.log.ring(),
                               [](const LogLine& line) { return line.text.contains("bi,db"); });
  };
  f.ordered_broadcast.on_member(sequencer_called("b", *metadata_of({{"sequencer", "db,bi"}}, 5)));
  f.ordered_broadcast.on_member(sequencer_called("c", *metadata_of({{"sequencer", "all"}}, 5)));
  EXPECT_FALSE(warned());
  f.ordered_broadcast.on_member(sequencer_called("d", *metadata_of({{"sequencer", "bi"}}, 5)));
  EXPECT_TRUE(warned());
}

// A takeover would start a second order while the first is only paused.
TEST(TotalOrder, TopicsOfFailedSequencerAreNotTakenOver) {
  const test::TemporaryDirectory directory;
  TotalOrderFixture f(directory.path("journal"));
  const std::string bills = *metadata_of({{"sequencer", "bi"}}, 5);
  EXPECT_EQ(f.publish().second, "");
  events::Member other = sequencer_called("b", bills);
  f.ordered_broadcast.on_member(other);
  other.status = MemberStatus::failed;
  f.ordered_broadcast.on_member(other);
  EXPECT_NE(f.publish(false, 500ms).second, "");
  other.status = MemberStatus::alive;
  other.meta = {};
  f.ordered_broadcast.on_member(other);
  const Instant back = EventLoop::now();
  const std::string error = f.publish(false, 500ms).second;
  EXPECT_TRUE(error != "" || EventLoop::now() - back >= Sequencers::tag_grace_time)
      << "its journal is not open yet";
  other.status = MemberStatus::left;
  f.ordered_broadcast.on_member(other);
  EXPECT_EQ(f.publish().second, "");
}

TEST(TotalOrder, OptimisticEventIsTentativeThenConfirmed) {
  const test::TemporaryDirectory directory;
  TotalOrderFixture f(directory.path("journal"));
  ASSERT_EQ(f.publish(false, 30s, true).second, "");
  ASSERT_TRUE(f.run_until([&] { return f.ordered.size() == 2; }));
  EXPECT_EQ(f.ordered[0].kind_text(), "tentative");
  EXPECT_EQ(f.ordered[0].payload, "42");
  EXPECT_EQ(f.ordered[1].kind_text(), "user");
  EXPECT_EQ(f.ordered[1].position->tentative_id, f.ordered[0].position->id);
}

TEST(TotalOrder, OptimisticEventWithoutSequencerBecomesVoid) {
  TotalOrderFixture f;
  EXPECT_NE(f.publish(false, 50ms, true).second, "");
  ASSERT_EQ(f.ordered.size(), 2u);
  EXPECT_EQ(f.ordered[0].kind_text(), "tentative");
  EXPECT_EQ(f.ordered[1].kind_text(), "void");
  // With fallback, the event is delivered in FIFO order.
  EXPECT_EQ(f.publish(true, 50ms, true).second, "");
  ASSERT_TRUE(f.run_until([&] { return f.ordered.size() == 4; }));
  EXPECT_EQ(f.ordered[3].position->order, "fifo");
  EXPECT_EQ(f.ordered[3].position->tentative_id, f.ordered[2].position->id);
}

TEST(TotalOrder, VerifiedTopicRejectsOptimisticEvents) {
  TotalOrderFixture f;
  f.config.order_verified = {"bill"};
  EXPECT_TRUE(f.publish(false, 50ms, true).second.contains("order_verified"));
  EXPECT_TRUE(f.ordered.empty());
}

// A sequenced event cannot be forged without the key.
TEST(TotalOrder, DropsEventWithInvalidToken) {
  TotalOrderFixture f;
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  const std::array<std::byte, order::token_bytes> token{};
  encode_stamp({.order = Order::total,
                .topic = "bill",
                .sender = "b",
                .hlc = Hlc{9},
                .submitted = Hlc{8},
                .token = token},
               out);
  EXPECT_TRUE(f.ordered_broadcast.take(events::User{.name = "charge", .stamp = out.written()}));
  EXPECT_TRUE(f.ordered.empty());
}

}  // namespace
}  // namespace starling::agent
