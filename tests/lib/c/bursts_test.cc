#include "lib/c/node.h"
#include "node/member/services/order_policy.h"
#include "node/order/token.h"
#include "tests/lib/c/cluster.h"
#include "tests/node/member/policy/signing.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using Bursts = Cluster;

TEST_F(Bursts, LargeOneIsAcceptedInPartsAndArrivesInOrder) {
  Program &a = start("a", 1), &b = start("b", 2);
  finish(b, join(b, 1));
  run(1'000);
  std::vector<std::string> texts;
  for (int i = 0; i < 5'000; ++i) texts.push_back(std::to_string(i));
  std::vector<starling_user_event> events;
  for (const std::string& text : texts) events.push_back({"e", text.data(), text.size()});
  long requests = 0;
  for (std::size_t sent = 0, count = 0; sent < events.size(); sent += count, ++requests) {
    count = events.size() - sent;
    ASSERT_EQ(finish(a, starling_broadcast_burst(a.node, &events[sent], &count, nullptr)).result,
              STARLING_OK);
  }
  run(1'000);
  EXPECT_GT(requests, 1);
  EXPECT_EQ(completed(a), requests);
  EXPECT_TRUE(std::ranges::equal(all(b, STARLING_USER_EVENT), texts, {}, &ReportedEvent::text));
}

TEST_F(Bursts, CompletionNamesTheEventsThatHaveFailed) {
  Program& a = start("a", 1);
  const std::string long_name(70'000, 'n');
  const starling_user_event events[] = {{"first"}, {long_name.c_str()}, {"third"}, {nullptr}};
  std::size_t count = 4;
  const ReportedEvent done = finish(a, starling_broadcast_burst(a.node, events, &count, nullptr));
  EXPECT_EQ(count, 3u);
  EXPECT_EQ(done.result, STARLING_ETOOLARGE);
  EXPECT_TRUE(done.pairs.size() == 1 && done.pairs.contains("1"));
  run(100);
  EXPECT_EQ(names(a, STARLING_USER_EVENT), (std::set<std::string>{"first", "third"}));
  count = 1;
  EXPECT_EQ(starling_broadcast_burst(a.node, events + 3, &count, nullptr), STARLING_EINVAL);
  EXPECT_EQ(count, 0u);
}

TEST_F(Bursts, LargeSendThatFindsTheHeapFullKeepsItsCopyButNoQuota) {
  capi::LargeSends& sends = start("a", 1).node->large_sends;
  const std::string text(member::EventQueue::held_bytes_max, 'x');
  Bytes lent;
  const auto fails = [&](const capi::LargeSends::Prepared& copy) -> int {
    lent = copy.payload;
    throw std::bad_alloc();
  };
  EXPECT_THROW(sends.start({1, as_bytes(text), false, fails}), std::bad_alloc);
  EXPECT_EQ(sends.start({2, as_bytes("x"), false, [](const auto&) { return 0; }}), STARLING_OK);
  sends.release(1);
  EXPECT_TRUE(as_text(lent) == text);
}

TEST_F(Bursts, FillTheArrayOfAnotherVersion) {
  Program& a = start("a", 1);
  run(100);
  starling_request ids[3];
  for (starling_request& id : ids) id = starling_keys(a.node, STARLING_KEYS_LOCAL, nullptr);
  struct Older {
    std::size_t size;
    int kind, result;
    starling_request request_id;
  } events[3] = {{sizeof(Older)}};
  ASSERT_EQ(starling_next_events(a.node, reinterpret_cast<starling_event*>(events), 3, 0), 3);
  EXPECT_TRUE(std::ranges::equal(events, ids, {}, &Older::request_id));
}

TEST_F(Bursts, NeedNoAllocation) {
  Program& a = start("a", 1);
  run(100);
  const std::vector<starling_user_event> sent(8, {"a name that needs the heap", first_key, 20});
  long received = 0;
  const auto exchange = [&] {
    for (int round = 0; round < 200; ++round) {
      std::size_t count = sent.size();
      starling_broadcast_burst(a.node, sent.data(), &count, nullptr);
      starling_poll_result result;
      starling_poll(a.node, 0, now_ += 100'000, nullptr, 0, a.tx.data(), a.tx.size(), &result);
      starling_event events[32] = {{.size = sizeof(starling_event)}};
      for (int read = 0; (read = starling_next_events(a.node, events, 32, 0)) > 0;)
        received +=
            std::ranges::count(events, events + read, STARLING_USER_EVENT, &starling_event::kind);
    }
  };
  exchange();
  const AllocationCounter allocations;
  exchange();
  EXPECT_EQ(allocations.count(), 0u);
  EXPECT_GT(received, 3'000);
}

class SteadyEvents : public Cluster {
 protected:
  static constexpr const char* name = "a name that needs the heap";
  static constexpr int rounds = 300;

  // Starts two members that subscribe to all topics.
  void start_pair(Options options) {
    options.emplace_back("order_retention", "65536");
    for (std::uint16_t port = 1; port <= 2; ++port) {
      const Config settings = config(std::to_string(port), port, options);
      starling_config_enable_ordering(settings.get());
      const starling_subscription topics{.size = sizeof topics};
      starling_subscribe(start(port, settings).node, &topics);
    }
    finish(programs_[2], join(programs_[2], 1));
    run(10'000);
  }
  // Each member sends one event per round. Returns the allocations after a warm-up.
  std::size_t allocations_for(starling_order order, std::size_t bytes = 20) {
    const std::string text(bytes, 'x');
    const starling_publish_options options{.size = sizeof options, .topic = name, .order = order};
    for (int round = -2 * rounds; round < rounds; ++round, run(1)) {
      if (round == 0) control_allocations_ = 0;
      for (auto& [port, program] : programs_) {
        if (round == 0) program.reported.clear();
        const AllocationCounter allocations;
        order == STARLING_ORDER_NONE
            ? starling_broadcast(program.node, name, text.data(), bytes, nullptr)
            : starling_publish(program.node, name, text.data(), bytes, &options);
        control_allocations_ += allocations.count();
        poll(port, program);
      }
    }
    EXPECT_GT(all(programs_[1], STARLING_USER_EVENT).size(), programs_.size() * (rounds - 10));
    return control_allocations_;
  }
};

TEST_F(SteadyEvents, OrderedOnesNeedNoAllocation) {
  start_pair({});
  EXPECT_EQ(allocations_for(STARLING_ORDER_FIFO), 0u);
  EXPECT_EQ(allocations_for(STARLING_ORDER_CAUSAL), 0u);
}

TEST_F(SteadyEvents, SignedOnesOnlyGrowTheSetOfIds) {
  start_pair({{"policy", member::test_policy_text("allow ci event *\nallow ci topic *")},
              {"sign_key", member::base64_encode(std::string(32, 'a'))}});
  EXPECT_LE(allocations_for(STARLING_ORDER_NONE, 3'000), 4u);
  EXPECT_LE(allocations_for(STARLING_ORDER_FIFO, 3'000), 4u);
}

TEST_F(SteadyEvents, WarningsAboutSerfMembersNeedNoAllocation) {
  Program& a = start("a", 1);
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  encode(Peer{.name = "serf"}.alive(1), out);
  wire_[1].push_back({9, std::string(as_text(out.written()))});
  EXPECT_EQ(allocations_for(STARLING_ORDER_NONE), 0u);
  EXPECT_GT(std::ranges::count(all(a, STARLING_COMPLETE), 1u, &ReportedEvent::count), rounds / 2);
}

TEST_F(SteadyEvents, LargeOrderedOneIsBorrowedAndItsDeliveriesShareOneBuffer) {
  start_pair({});
  Program &a = programs_[1], &b = programs_[2];
  std::string text(2 << 20, 'a');
  const starling_publish_options options{
      .size = sizeof options, .order = STARLING_ORDER_CAUSAL, .borrow_payload = 1};
  const starling_request id = starling_publish(a.node, "e", text.data(), text.size(), &options);
  std::ranges::fill(text, 'b');  // the shard has not been polled
  EXPECT_EQ(finish(a, id).result, STARLING_OK);
  std::ranges::fill(text, 'c');
  run(2'000);
  const ReportedEvent event = all(b, STARLING_ORDERED_EVENT).at(0);
  EXPECT_TRUE(event.text == std::string(text.size(), 'b'));
  EXPECT_TRUE(event.payload == all(b, STARLING_USER_EVENT).at(0).payload) << "the addresses differ";
}

class HashedEvents : public SteadyEvents {
 protected:
  void SetUp() override {
    after_read_ = [this](Program& program) {
      if (&program != &b_) return;
      const std::uint64_t before = std::exchange(hashed_, large().hashed_bytes());
      EXPECT_LE(hashed_ - before, 96u << 10);
    };
  }
  member::LargeEvents& large() { return b_.node->member().large_events(); }
  // Bypasses the sender's policy.
  void inject(const commands::UserEvent& event) {
    finish(a_,
           capi::request(a_.node, [&](starling_request id) { return a_.node->send(id, event); }));
  }
  // Sends a batch of equal events, as a sequencer does.
  void sequence(std::string_view payload, bool damaged = false, std::uint32_t count = 1) {
    std::vector<std::byte> batch(count * (payload.size() + 256)), encoded;
    Writer out(batch);
    put_batch_header({.epoch = 1, .count = count}, out);
    for (std::uint32_t i = 0; i < count; ++i)
      put_entry({.sender = "1",
                 .topic = "t",
                 .name = "e",
                 .client_id = "c",
                 .payload = as_bytes(payload)},
                out);
    BatchStamp stamp{.leader = "1", .topics = "all"};
    const order::Token token =
        order::TokenKeys(a_.node->member().keys().keyring())
            .make(order::TokenKeys::Purpose::broadcast, stamp, out.written());
    stamp.key = token.key;
    stamp.token = token.view();
    append_fields(stamp, encoded);
    // Without a cursor, a subscription asks the sequencer for its start.
    const starling_subscription topics{.size = sizeof topics, .after = "0-0"};
    if (!damaged) starling_subscribe(b_.node, &topics);
    if (damaged) batch[out.size() - 1] ^= std::byte{1};
    inject({.stamp = encoded,
            .borrowed_payload = out.written(),
            .starling_only = true,
            .auxiliary = true});
    run(2'000);
  }
  void expect_one_shared_delivery() {
    const std::vector<ReportedEvent> events = all(b_, STARLING_ORDERED_EVENT);
    ASSERT_EQ(events.size(), 1u);
    EXPECT_TRUE(events[0].text == text_);
    EXPECT_TRUE(events[0].payload == all(b_, STARLING_USER_EVENT).at(0).payload);
  }
  void run_until_held() {
    for (int i = 0; i < 2'000 && hashed_ == 0; ++i) run(1);
    ASSERT_TRUE(large().holds());
  }

  const Options signing_{
      {"policy",
       member::test_policy_text("allow ci event *\nallow ci topic *\nallow unsigned sequencer *")},
      {"sign_key", member::base64_encode(std::string(32, 'a'))}};
  const std::string text_ = std::string(1 << 20, 'x');
  Program &a_ = programs_[1], &b_ = programs_[2];
  std::uint64_t hashed_ = 0;
};

TEST_F(HashedEvents, SignedOneIsHashedInStepsAndKeepsItsPlace) {
  start_pair(signing_);
  const std::vector<std::string> texts{"first", text_, "last"};
  for (const std::string& text : texts) broadcast(a_, "e", text);
  run(2'000);
  EXPECT_TRUE(std::ranges::equal(all(b_, STARLING_USER_EVENT), texts, {}, &ReportedEvent::text));
  EXPECT_EQ(hashed_, text_.size());
}

TEST_F(HashedEvents, SignedOneThatWaitsForItsOrderIsHashedOnce) {
  start_pair(signing_);
  const starling_publish_options options{.size = sizeof options, .order = STARLING_ORDER_TIME};
  starling_publish(a_.node, "e", text_.data(), text_.size(), &options);
  run(4'000);
  expect_one_shared_delivery();
  EXPECT_EQ(hashed_, text_.size());
}

TEST_F(HashedEvents, BatchIsHashedInStepsAndDroppedIfDamaged) {
  start_pair({});
  sequence(text_, true);
  sequence(text_);
  expect_one_shared_delivery();
  EXPECT_EQ(hashed_ / text_.size(), 2u);
}

TEST_F(HashedEvents, BatchReachesAMemberWithoutOrdering) {
  start_pair({});
  Program& plain = start("3", 3);
  finish(plain, join(plain, 1));
  run(3'000);
  sequence(text_);
  EXPECT_TRUE(all(plain, STARLING_USER_EVENT).at(0).text == text_);
}

TEST_F(HashedEvents, SignedOneInABatchIsHashedOnceForAllConsumers) {
  start_pair(signing_);
  sequence(member::sign_publication(*a_.node->signer(), {.order = Order::total,
                                                         .topic = "t",
                                                         .name = "e",
                                                         .payload = as_bytes(text_),
                                                         .client_id = "c"})
               .payload);
  expect_one_shared_delivery();
  EXPECT_EQ(hashed_ / text_.size(), 2u);  // the batch and the event
}

TEST_F(HashedEvents, BatchOfManySignedOnesIsVerifiedInSteps) {
  start_pair(signing_);
  std::uint64_t queued = 0;
  after_read_ = [&](Program&) {
    const std::uint64_t before = std::exchange(queued, b_.node->pending.progress().accepted);
    EXPECT_LE(queued - before, 2u);
  };
  sequence(
      member::sign_publication(*a_.node->signer(),
                               {.order = Order::total, .topic = "t", .name = "e", .client_id = "c"})
          .payload,
      false, 50);
  EXPECT_EQ(all(b_, STARLING_USER_EVENT).size(), 50u);
  EXPECT_EQ(all(b_, STARLING_ORDERED_EVENT).size(), 50u);
}

TEST_F(HashedEvents, BorrowedOneIsSignedInStepsBeforeLaterEventsAndTheLeave) {
  start_pair(signing_);
  const starling_broadcast_options plain{.size = sizeof plain, .borrow_payload = 1};
  const starling_publish_options fifo{
      .size = sizeof fifo, .order = STARLING_ORDER_FIFO, .borrow_payload = 1};
  for (const bool last : {false, true}) {
    std::string text = text_;
    const starling_request id =
        last ? starling_broadcast(b_.node, "e", text.data(), text.size(), &plain)
             : starling_publish(b_.node, "e", text.data(), text.size(), &fifo);
    run(5);
    text.back() = last ? 'y' : 'z';
    EXPECT_EQ(broadcast(b_, "e"), STARLING_EBUSY);
    if (last) starling_leave(b_.node);
    EXPECT_EQ(finish(b_, id).result, STARLING_OK);
    run(2'000);
    EXPECT_TRUE(all(a_, STARLING_USER_EVENT).at(last).text == text);
  }
  EXPECT_EQ(names(a_, STARLING_MEMBER_LEAVE).size(), 1u);
}

TEST_F(HashedEvents, DenialOfABorrowedOneIsItsCompletion) {
  start_pair({{"policy", member::test_policy_text("allow ci event e")}, signing_[1]});
  const starling_broadcast_options options{.size = sizeof options, .borrow_payload = 1};
  const ReportedEvent done =
      finish(b_, starling_broadcast(b_.node, "other", text_.data(), text_.size(), &options));
  EXPECT_TRUE(done.result != STARLING_OK && done.name.contains("denied by policy"));
  EXPECT_EQ(finish(b_, broadcast(b_, "e")).result, STARLING_OK);
}

TEST_F(HashedEvents, DamagedOneIsDeniedAfterAValidOneOfTheSameSize) {
  start_pair(signing_);
  for (const char last : {'x', 'y'}) {
    std::string payload = a_.node->signer()->sign({member::CommandKind::event, "e", {}, text_});
    payload.back() = last;
    inject({.name = "e", .borrowed_payload = as_bytes(payload)});
    run(2'000);
    EXPECT_EQ(all(b_, STARLING_USER_EVENT).size(), 1u);
  }
  EXPECT_EQ(b_.node->member().context().gate.denied(), 1u);
}

TEST_F(HashedEvents, CheckpointWaitsForAHeldOneUntilDeliveryEnds) {
  start_pair(signing_);
  node::Checkpoints& checkpoints = *b_.node->inner().checkpoints();
  int passed = 0;
  checkpoints.watch(
      node::Checkpoints::Stage::consumers,
      {[] { return node::Checkpoints::Progress{}; }, [&](node::Cursors&) { ++passed; }});
  broadcast(a_, "e", text_);
  run_until_held();
  passed = 0;
  checkpoints.advance();
  EXPECT_EQ(passed, 0);
  after_read_ = {};
  b_.node->inner().end_delivery();
  checkpoints.advance();
  EXPECT_GT(passed, 0);
  poll(2, b_);
  EXPECT_EQ(all(b_, STARLING_USER_EVENT).size(), 1u);
}

TEST_F(Bursts, LargeEventIsReassembledOverSeveralReads) {
  Program& a = start("a", 1);
  run(100);
  const std::string text = std::string(2 << 20, 'x') + "end";
  broadcast(a, "large", text);
  starling_poll_result result;
  for (int i = 0; i < 100; ++i)
    starling_poll(a.node, 0, now_ += 1'000, nullptr, 0, a.tx.data(), a.tx.size(), &result);
  starling_event event{.size = sizeof event};
  int reads = 0;
  for (; event.kind != STARLING_USER_EVENT && reads < 1'000; ++reads) {
    starling_next_event(a.node, &event, 0);
    EXPECT_TRUE(reads > 0 || starling_deadline(a.node) <= now_);
    for (int i = 0; i < 100; ++i)
      starling_poll(a.node, 0, now_ += 10'000, nullptr, 0, a.tx.data(), a.tx.size(), &result);
  }
  EXPECT_GE(reads, 21);
  ASSERT_EQ(event.payload_bytes, text.size());
  EXPECT_TRUE(event.payload == text);
}

TEST_F(Bursts, OneCallTakesABoundedNumberOfEventsAndBytes) {
  Program& a = start("a", 1);
  const std::string text(128 << 10, 'x');
  for (const auto& [bytes, taken] : {std::pair(text.size(), 2u), {0, 512u}}) {
    const std::vector<starling_user_event> events(600, {"e", text.data(), bytes});
    std::size_t count = events.size();
    finish(a, starling_broadcast_burst(a.node, events.data(), &count, nullptr));
    EXPECT_EQ(count, taken);
  }
}

TEST_F(Bursts, BorrowedPayloadIsNotCopiedByTheCallOrReadAfterTheCompletion) {
  Program &a = start("a", 1), &b = start("b", 2);
  finish(b, join(b, 1));
  run(1'000);
  std::string text(2 << 20, 'a');
  const starling_broadcast_options options{.size = sizeof options, .borrow_payload = 1};
  const starling_request id = starling_broadcast(a.node, "e", text.data(), text.size(), &options);
  std::ranges::fill(text, 'b');  // the shard has not been polled
  EXPECT_EQ(finish(a, id).result, STARLING_OK);
  std::ranges::fill(text, 'c');
  run(2'000);
  EXPECT_TRUE(all(b, STARLING_USER_EVENT).at(0).text == std::string(text.size(), 'b'));
}

}  // namespace
}  // namespace starling::test
