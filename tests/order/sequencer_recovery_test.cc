// Sequencer startup: recovery from the journal and from the heads that peers report.
#include "tests/order/sequencer_fixture.h"

namespace starling::order {
namespace {

// A peer's Heads response for one topic.
std::vector<std::byte> heads_of(std::string_view topic, std::uint64_t last) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_heads(DirectMessageKind::heads, out);
  put(TopicHead{.topic = topic, .last = Hlc{last}}, out);
  return {out.written().begin(), out.written().end()};
}

// The disk is a stale copy, so peers have seen ids that it lacks.
TEST_F(Sequencers, AssignIdsAboveThosePeersHaveSeen) {
  poll(0s);
  EXPECT_EQ(sequencer->state(), Sequencer::State::recovering);
  ASSERT_EQ(recorder.asked.size(), 5u);
  EXPECT_EQ(recorder.asked[0].size(), direct_message_bytes_max)
      << "padded to allow a full response";
  ASSERT_TRUE(sequencer->on_direct_message(start, proven, submission("web", "a", {5})));
  EXPECT_EQ(recorder.refusals().at(0).first, Refusal::starting);

  const Hlc seen = after_start(1min);
  const Hlc nonsense = after_start(25h);
  for (std::uint8_t member = 1; member <= 5; ++member) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    begin_heads(DirectMessageKind::heads, out);
    put(TopicHead{.topic = "web", .last = member == 3 ? seen : Hlc{7}}, out);
    put(TopicHead{.topic = "db", .last = nonsense}, out);
    const ReplyTo requester{.at = {IpAddress::v4(10, 0, 0, member), 7946}, .proven = true};
    EXPECT_TRUE(sequencer->on_direct_message(start, requester, out.written()));
  }
  poll(1ms);
  EXPECT_EQ(sequencer->state(), Sequencer::State::serving) << "all queried peers have responded";
  submit(submission("web", "a", {5}));
  finish(Result::durable);
  const auto accepted = recorder.accepted();
  ASSERT_EQ(accepted.size(), 1u);
  EXPECT_EQ(to_number(accepted[0].hlc), to_number(seen) + 1);
  EXPECT_EQ(accepted[0].before, seen);
}

// Two sequencers were active at once. Members that saw the ids of the one that steps down would
// drop lower ones.
TEST_F(Sequencers, AssignIdsAboveThoseOfCompetitor) {
  begin_serving();
  recorder.asked.clear();
  sequencer->recover_from("rival", start + 1s);
  poll(1s);
  EXPECT_EQ(recorder.sent_to, std::vector<std::string>{"rival"});
  submit(submission("web", "a", {5}));
  EXPECT_TRUE(recorder.accepted().empty()) << "waits for the competitor's response";
  EXPECT_EQ(sequencer->next_due(), start + 1s + 200ms);
  const Hlc seen = after_start(1min);
  EXPECT_TRUE(sequencer->on_direct_message(start + 1s, proven, heads_of("web", to_number(seen))));
  poll(2s);
  finish(Result::durable, 2s);
  const auto accepted = recorder.accepted();
  ASSERT_EQ(accepted.size(), 1u);
  EXPECT_EQ(accepted[0].before, seen);
  // The competitor may continue until it learns of this sequencer.
  for (Duration time = 2s; time < 10s; time += 100ms) poll(time);
  EXPECT_GE(recorder.sent_to.size(), 10u);
  EXPECT_LE(recorder.sent_to.size(), 15u);
}
TEST_F(Sequencers, StopWaitingForUnresponsiveCompetitor) {
  begin_serving();
  sequencer->recover_from("rival", start + 1s);
  poll(1s);
  submit(submission("web", "a", {5}));
  poll(2s);
  finish(Result::durable, 2s);
  EXPECT_EQ(recorder.accepted().size(), 1u);
}

// Events were sequenced just before a restart. Serf peers would deliver them twice if they were
// gossiped again.
class RestartedSequencers : public Sequencers {
 protected:
  void SetUp() override {
    begin_serving();
    for (const std::uint64_t submitted : Numbers{5, 6}) {
      submit(submission("web", "a", {submitted}));
      finish(Result::durable);
      hlcs.push_back(to_number(recorder.accepted().at(0).hlc));
    }
    recorder.everything_arrives = false;
    recorder.asked.clear();
    restart();
    poll(2s);
  }
  // Advances until the sequencer serves and has checked which events were gossiped.
  void proceed() {
    poll(3s);
    ASSERT_EQ(sequencer->state(), Sequencer::State::serving);
    poll(4s);
  }
  Numbers hlcs;
};

TEST_F(RestartedSequencers, DoNotRegossipEventsThatPeersHave) {
  // The request understates the heads, so that peers with these events respond.
  ASSERT_FALSE(recorder.asked.empty());
  const auto asked = decode_order_message(recorder.asked[0]);
  ASSERT_TRUE(asked);
  for (const TopicHead& head : std::get<HeadsRequest>(*asked).heads) {
    EXPECT_LT(head.last, Hlc{hlcs[0]}) << head.topic;
  }
  EXPECT_TRUE(sequencer->on_direct_message(start + 1s, proven, heads_of("web", hlcs[1])));
  proceed();
  EXPECT_EQ(recorder.gossiped, Numbers());
}
// The sequencer has just joined and does not know any peer yet.
TEST_F(RestartedSequencers, KeepQueryingUntilGossipCheckIsDue) {
  poll(3s);
  ASSERT_EQ(sequencer->state(), Sequencer::State::serving);
  recorder.asked.clear();
  EXPECT_EQ(sequencer->next_due(), start + 3s + 200ms);
  poll(3s + 200ms);
  EXPECT_FALSE(recorder.asked.empty());
  EXPECT_TRUE(sequencer->on_direct_message(start + 3s, proven, heads_of("web", hlcs[1])));
  EXPECT_EQ(sequencer->next_due(), start + 4s) << "one response is enough";
  poll(4s);
  EXPECT_EQ(recorder.gossiped, Numbers());
}
// Members fetch when a sequencer returns, which reveals their positions.
TEST_F(RestartedSequencers, LearnPeerPositionsFromFetchRequests) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer request(buffer);
  put_after({.topic = "web", .hlc = Hlc{hlcs[1]}}, request);
  EXPECT_TRUE(sequencer->on_direct_message(start + 2s, unproven, request.written()));
  proceed();
  EXPECT_EQ(recorder.gossiped, Numbers());
}
TEST_F(RestartedSequencers, GossipEventsThatNoPeerHas) {
  EXPECT_TRUE(sequencer->on_direct_message(start + 1s, proven, heads_of("web", hlcs[0])));
  proceed();
  EXPECT_EQ(recorder.gossiped, (Numbers{hlcs[1]}));
}
// A standby that ran throughout knows exactly which events it has not received.
TEST_F(Sequencers, GossipWhatTheyLackAfterATakeover) {
  begin_serving();
  sim::MemoryJournal::Handle neighbor(journal, "s1");
  SequencerFixture next_recorder;
  Sequencer next({}, neighbor, next_recorder, next_recorder, keys, start);
  next.poll(start, after_start(0s));
  Numbers hlcs;
  for (const std::uint64_t submitted : Numbers{5, 6}) {
    submit(submission("web", "a", {submitted}));
    finish(Result::durable);
    hlcs.push_back(to_number(recorder.accepted().at(0).hlc));
  }
  next_recorder.everything_arrives = false;
  next_recorder.arrived = {hlcs[1]};
  journal.depose();
  neighbor.try_to_open();
  next.poll(start + 2s, after_start(2s));
  EXPECT_TRUE(next.on_direct_message(start + 2s, proven, heads_of("web", hlcs[1])));
  next.poll(start + 3s, after_start(3s));
  EXPECT_EQ(next.state(), Sequencer::State::serving);
  next.poll(start + 4s, after_start(4s));
  EXPECT_EQ(next_recorder.gossiped, (Numbers{hlcs[0]}));
}

// A newer release wrote the journal, and another sequencer of that release must be able to
// continue.
TEST_F(Sequencers, ReleaseUnreadableJournal) {
  sequencer.reset();
  journal.depose();
  sim::MemoryJournal::Handle newer(journal, "s1");
  SequencerFixture other;
  Sequencer writer({}, newer, other, other, keys, start);
  const auto strange = std::make_shared<const std::vector<std::byte>>(20, std::byte{0xee});
  newer.append({.first = Hlc{1}, .last = Hlc{1}, .content = strange});
  newer.finish(Result::durable);
  journal.depose();

  recorder.states.clear();
  restart();
  poll(0s);
  EXPECT_EQ(sequencer->state(), Sequencer::State::waiting);
  ASSERT_EQ(recorder.states.size(), 1u);
  EXPECT_EQ(recorder.states[0].second, "the journal holds a batch that cannot be read");
  EXPECT_FALSE(journal.has_writer());
  poll(1min);
  submit(submission("web", "a", {5}));
  EXPECT_EQ(recorder.refusals().at(0).first, Refusal::failed);
}

TEST_F(Sequencers, ReportClockAndJournalHeads) {
  begin_serving();
  submit(submission("web", "a", {1}));
  finish(Result::durable);
  const Hlc last = recorder.accepted().at(0).hlc;
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  put_after({.topic = "web", .hlc = clock_request_hlc}, out);
  sequencer->on_direct_message(start + 60s, unproven, out.written());
  ASSERT_EQ(recorder.answers.size(), 1u);
  EXPECT_LE(recorder.answers[0].size(), out.size());
  const auto answer = std::get<Events>(*decode_order_message(recorder.answers[0]));
  EXPECT_EQ(answer.after, after_start(60s));
  EXPECT_EQ(answer.last, last);
  EXPECT_TRUE(answer.events.empty());
  using Positions = std::vector<std::pair<std::string, Hlc>>;
  EXPECT_EQ(sequencer->with_journal({{"db", Hlc{3}}}), (Positions{{"db", Hlc{3}}, {"web", last}}));
}

// Otherwise a sequencer of all topics would adopt the heads of more specific sequencers.
TEST_F(Sequencers, IgnoreUnsolicitedHeads) {
  begin_serving();
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_heads(DirectMessageKind::heads, out);
  put(TopicHead{.topic = "billing/eu", .last = clock_start}, out);
  sequencer->on_direct_message(start + 10s, proven, out.written());
  EXPECT_TRUE(sequencer->archive().topics().empty());
}

}  // namespace
}  // namespace starling::order
