#include "order/sequencer.h"

#include "tests/order/sequencer_fixture.h"

namespace starling::order {
namespace {

TEST_F(Sequencers, AcknowledgeOnlyAfterDurableAppend) {
  begin_serving();
  submit(submission("web", "a", {5, 6}));
  EXPECT_TRUE(handle.appending());
  EXPECT_TRUE(recorder.answers.empty());
  finish(Result::durable);
  const auto accepted = recorder.accepted();
  ASSERT_EQ(accepted.size(), 2u);
  EXPECT_EQ(accepted[0].submitted, Hlc{5});
  EXPECT_EQ(accepted[0].hlc, after_start(1s));
  EXPECT_EQ(accepted[0].before, Hlc{});
  EXPECT_EQ(accepted[1].hlc, after_start(1s + 1us));
  EXPECT_EQ(accepted[1].before, accepted[0].hlc);
}

TEST_F(Sequencers, GiveRetriedEventTheSameId) {
  begin_serving();
  submit(submission("web", "a", {5}));
  submit(submission("web", "a", {5, 6}));  // while the first is being written
  finish(Result::durable);
  const Hlc first = recorder.accepted().at(0).hlc;
  finish(Result::durable);
  const auto accepted = recorder.accepted();
  ASSERT_EQ(accepted.size(), 2u);
  EXPECT_EQ(accepted[0].hlc, first);
  EXPECT_EQ(accepted[1].before, first);
  submit(submission("web", "a", {5, 6}));
  EXPECT_FALSE(handle.appending());
  EXPECT_EQ(recorder.accepted().at(1).hlc, accepted[1].hlc);

  // A restarted sequencer recognizes them from the journal.
  sequencer.reset();
  restart();
  begin_serving();
  submit(submission("web", "a", {5, 6}));
  EXPECT_EQ(recorder.accepted().at(0).hlc, first);
}

TEST_F(Sequencers, RejectEventOvertakenByLaterOne) {
  begin_serving();
  submit(submission("web", "a", {6}));
  finish(Result::durable);
  recorder.answers.clear();
  submit(submission("web", "a", {5}));  // abandoned by its sender, and delayed
  EXPECT_FALSE(handle.appending());
  EXPECT_EQ(recorder.refusals().at(0).first, Refusal::forgotten);
}

// An impostor could also have used the sender's name with a future timestamp.
TEST_F(Sequencers, AcceptSenderWhoseClockWasAhead) {
  begin_serving();
  const std::uint64_t now = to_number(after_start(1s));
  submit(submission("web", "a", {now + 3'600'000'000, UINT64_MAX}));
  finish(Result::durable);
  EXPECT_EQ(recorder.accepted().size(), 2u);
  // Duplicates within one batch, and next to an old event.
  submit(submission("web", "b", {now}));
  submit(submission("web", "a", {now, now + 1}));
  submit(submission("web", "a", {now, now + 1}));
  submit(submission("web", "a", {now + 3'600'000'000}));
  finish(Result::durable);
  finish(Result::durable);
  EXPECT_FALSE(handle.appending());
  std::set<Hlc> hlcs;
  for (const AcceptedEvent& event : recorder.accepted()) hlcs.insert(event.hlc);
  EXPECT_EQ(hlcs.size(), 4u);
  EXPECT_EQ(sequencer->archive().topic("web")->events.size(), 5u);
}

TEST_F(Sequencers, BatchSubmissionsThatArriveDuringAWrite) {
  begin_serving();
  submit(submission("web", "a", {5}));
  for (std::uint64_t sender = 0; sender < 300; ++sender) {
    submit(submission("web", std::to_string(sender), {7}));
  }
  finish(Result::durable);
  finish(Result::durable);
  EXPECT_EQ(recorder.accepted().size(), 257u);
  finish(Result::durable);
  EXPECT_EQ(recorder.accepted().size(), 44u);
  EXPECT_FALSE(handle.appending());
  EXPECT_EQ(journal.batches().size(), 3u);
}

TEST_F(Sequencers, RejectAsBusyWhenQueueIsFull) {
  restart({.waiting_bytes_max = 10'000});
  begin_serving();
  submit(submission("web", "first", {5}));
  for (std::uint64_t sender = 0; sender < 100; ++sender) {
    submit(submission("web", std::to_string(sender), {7}, std::string(500, 'x')));
  }
  const auto refusals = recorder.refusals();
  EXPECT_GT(refusals.size(), 80u);
  EXPECT_EQ(refusals.back().first, Refusal::busy);
}

TEST_F(Sequencers, ResumeAfterFullDisk) {
  begin_serving();
  submit(submission("web", "a", {5}));
  recorder.states.clear();
  for (int i = 0; i < 3; ++i) {
    finish(Result::full);
    EXPECT_EQ(recorder.refusals().at(0).first, Refusal::full);
    submit(submission("web", "a", {5}));
  }
  EXPECT_EQ(recorder.states.size(), 1u) << "the full disk is reported once";
  finish(Result::durable);
  EXPECT_EQ(recorder.accepted().size(), 1u);
  EXPECT_EQ(recorder.states.size(), 2u) << "the recovery is reported";
}

TEST_F(Sequencers, StepDownWhenAnotherMemberWrites) {
  begin_serving();
  submit(submission("web", "a", {5}));
  journal.depose();
  sim::MemoryJournal::Handle other(journal, "s1");
  SequencerFixture other_recorder;
  Sequencer successor({}, other, other_recorder, other_recorder, keys, start);
  submit(submission("web", "b", {5}));
  finish(Result::durable);  // the journal rejects the append
  EXPECT_EQ(sequencer->state(), Sequencer::State::waiting);
  EXPECT_EQ(recorder.refusals().size(), 2u) << "one in flight and one queued";
  submit(submission("web", "a", {5}));
  EXPECT_EQ(recorder.refusals().at(0), std::pair(Refusal::elsewhere, std::string("s1")));
  EXPECT_TRUE(journal.batches().empty());
}

// The clock was an hour ahead for a while. Ids keep increasing, and new senders are accepted.
TEST_F(Sequencers, SurviveTemporarilyWrongClock) {
  restart({.archive = {.bytes_max = 4'000}});
  begin_serving();
  const auto sequence_at = [&](Duration clock, std::string_view sender, std::uint64_t submitted) {
    EXPECT_TRUE(
        sequencer->on_direct_message(start + 1s, proven, submission("web", sender, {submitted})));
    sequencer->poll(start + 1s, after_start(clock));
    handle.finish(Result::durable);
    sequencer->poll(start + 1s, after_start(clock));
    const auto accepted = recorder.accepted();
    return accepted.size() == 1 ? to_number(accepted[0].hlc) : 0;
  };
  std::uint64_t last = 0;
  for (std::uint64_t i = 0; i < 50; ++i) last = sequence_at(1h, "a", to_number(clock_start) + i);
  EXPECT_GT(last, to_number(after_start(1h)));
  EXPECT_EQ(sequence_at(1s, "b", to_number(after_start(1s))), last + 1);
}

TEST_F(Sequencers, BroadcastsEventItselfIfPublisherDoesNot) {
  begin_serving();
  submit(submission("web", "a", {5}));
  finish(Result::durable);
  const Hlc hlc = recorder.accepted().at(0).hlc;
  recorder.everything_arrives = false;
  EXPECT_EQ(sequencer->next_due(), start + 2s);
  poll(1'999ms);
  EXPECT_TRUE(recorder.gossiped.empty());
  poll(2s);
  EXPECT_EQ(recorder.gossiped, (Numbers{to_number(hlc)}));
  poll(10s);
  EXPECT_EQ(recorder.gossiped.size(), 1u);
}

TEST_F(Sequencers, SequenceOnlyTheirTopics) {
  restart({.topics = {"billing/", "orders/"}});
  begin_serving();
  submit(submission("web", "a", {5}));
  EXPECT_EQ(recorder.refusals().at(0).first, Refusal::elsewhere);
  submit(submission("orders/eu", "a", {5}));
  EXPECT_TRUE(handle.appending());
}

class Repairs : public Sequencers {
 protected:
  // Fifty events of 200 bytes, every second one in another topic.
  void fill() {
    begin_serving();
    for (std::uint64_t i = 0; i < 50; ++i) {
      submit(submission(i % 2 == 0 ? "web" : "db", "a", {5 + i}, std::string(200, 'x')));
      finish(Result::durable);
      hlcs.push_back(to_number(recorder.accepted().at(0).hlc));
    }
  }
  struct Answer {
    Numbers hlcs;
    Hlc until{}, last{};
  };
  // Fetches events and checks that the response messages are contiguous.
  Answer ask(Hlc after, const ReplyTo& requester = proven, std::size_t bytes = 0) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    put_after({.topic = "web", .hlc = after}, out);
    pad_to(bytes, out);
    recorder.answers.clear();
    EXPECT_TRUE(sequencer->on_direct_message(start + 1s, requester, out.written()));
    Answer all{.until = after};
    std::size_t received_bytes = 0;
    for (const auto& message : recorder.answers) {
      const auto read = decode_order_message(message);
      const auto& events = std::get<Events>(*read);
      EXPECT_EQ(events.after, all.until);
      for (const StampedEvent& event : events.events) {
        const auto stamp = decode_stamp(event.stamp);
        EXPECT_TRUE(keys.check(*stamp, event.name, event.payload));
        EXPECT_GT(stamp->hlc, events.after);
        EXPECT_LE(stamp->hlc, events.until);
        all.hlcs.push_back(to_number(stamp->hlc));
      }
      all.until = events.until;
      all.last = events.last;
      received_bytes += message.size();
    }
    EXPECT_TRUE(requester.proven || received_bytes <= out.size());
    return all;
  }
  Numbers hlcs;
};

TEST_F(Repairs, ReturnEventsAfterAnId) {
  fill();
  const Answer all = ask(Hlc{});
  EXPECT_EQ(all.hlcs.size(), 25u);
  EXPECT_EQ(all.last, Hlc{hlcs[48]});
  EXPECT_EQ(all.until, Hlc{hlcs[48]});
  EXPECT_EQ(ask(Hlc{hlcs[44]}).hlcs, (Numbers{hlcs[46], hlcs[48]}));
  EXPECT_TRUE(ask(Hlc{hlcs[48]}).hlcs.empty());
}

TEST_F(Repairs, UnverifiedSenderGetsNoMoreBytesThanItSent) {
  fill();
  const Answer first = ask(Hlc{}, unproven);
  EXPECT_TRUE(first.hlcs.empty());
  EXPECT_EQ(first.until, Hlc{}) << "no events are declared lost";
  EXPECT_EQ(first.last, Hlc{hlcs[48]}) << "more events exist";
  const Answer second = ask(Hlc{}, unproven, direct_message_bytes_max);
  EXPECT_GE(second.hlcs.size(), 3u);
  EXPECT_EQ(second.until, Hlc{second.hlcs.back()});
}

TEST_F(Repairs, DeclareEvictedEventsLost) {
  restart({.archive = {.bytes_max = 4'000}});
  fill();
  const Answer all = ask(Hlc{hlcs[0]});
  EXPECT_LT(all.hlcs.size(), 10u);
  EXPECT_GT(all.hlcs.size(), 2u);
  EXPECT_GT(all.hlcs.front(), hlcs[2]);
  EXPECT_EQ(all.until, Hlc{hlcs[48]}) << "omitted events are no longer retained";
}

// Another member has taken over the journal, and this sequencer has not noticed.
TEST_F(Repairs, DoNotDeclareLostWhatAnotherMayHaveSequenced) {
  fill();
  sequencer.reset();
  restart();
  poll(0s);
  const std::uint64_t last = hlcs[48] + 100;
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer heads(buffer);
  begin_heads(DirectMessageKind::heads, heads);
  put(TopicHead{.topic = "web", .last = Hlc{last}}, heads);
  EXPECT_TRUE(sequencer->on_direct_message(start, proven, heads.written()));
  poll(1s);
  EXPECT_EQ(sequencer->state(), Sequencer::State::serving);

  const Answer known = ask(Hlc{hlcs[44]});
  EXPECT_EQ(known.until, Hlc{hlcs[48]});
  EXPECT_EQ(known.last, Hlc{last});
  ask(Hlc{hlcs[48]});
  EXPECT_TRUE(recorder.answers.empty()) << "the retry goes to another sequencer";
  EXPECT_EQ(ask(Hlc{last}).last, Hlc{last});
  // The append succeeds, so there is no other writer: the disk is a stale copy.
  submit(submission("db", "a", {100}));
  finish(Result::durable);
  EXPECT_EQ(ask(Hlc{hlcs[48]}).until, Hlc{last});
}

TEST_F(Sequencers, HaveNamesForTheirStates) {
  EXPECT_EQ(to_text(Sequencer::State::waiting), "standby");
  EXPECT_EQ(to_text(Sequencer::State::recovering), "recovering");
  EXPECT_EQ(to_text(Sequencer::State::serving), "serving");
}

}  // namespace
}  // namespace starling::order
