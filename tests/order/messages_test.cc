#include "order/messages.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/vectors.h"

namespace starling::order {
namespace {

using test::ByteVector;
using test::from_hex;
using test::to_vector;

ByteVector message_hex(std::string digits) {
  std::erase(digits, ' ');
  return from_hex(digits);
}

// Returns the bytes that `write` produces.
template <class Write>
ByteVector encoded_by(Write&& write) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  write(out);
  EXPECT_TRUE(out.ok());
  return to_vector(out.written());
}

template <class Kind>
Kind read_direct_message(const ByteVector& message) {
  const auto read = decode_order_message(message);
  if (!read) {
    ADD_FAILURE() << read.error().field;
    return {};
  }
  EXPECT_TRUE(std::holds_alternative<Kind>(*read));
  return std::get<Kind>(*read);
}

// The name of the field that fails to decode, or "".
std::string wrong_field(std::string digits) {
  const ByteVector message = message_hex(std::move(digits));
  const auto read = decode_order_message(message);
  return read ? std::string() : read.error().field;
}

TEST(OrderMessages, OptimisticMessageHasSubmissionLayout) {
  const ByteVector message = encoded_by([&](Writer& out) {
    begin_optimistic({.withdrawn = true, .topic = "web", .sender = "n1"}, out);
    EXPECT_TRUE(put(SubmittedEvent{.hlc = Hlc{5}}, out));
  });
  EXPECT_EQ(message, message_hex("09 03 776562 02 6e31 01 0000000000000005 00 00"));
  const auto read = read_direct_message<OptimisticMessage>(message);
  EXPECT_TRUE(read.withdrawn);
  EXPECT_EQ(read.sender, "n1");
  EXPECT_EQ(read.events.begin()->hlc, Hlc{5});
  ByteVector optimistic = message;
  optimistic[0] = std::byte{8};
  EXPECT_FALSE(read_direct_message<OptimisticMessage>(optimistic).withdrawn);
}

TEST(OrderMessages, FailedSequencerRequestAndResponseRoundTrip) {
  const ByteVector request = encoded_by([](Writer& out) {
    put_failed_request({.topics = "web"}, out);
    pad_to(6, out);
  });
  EXPECT_EQ(request, message_hex("0a 03 776562 00"));
  EXPECT_EQ(read_direct_message<FailedSequencersRequest>(request).topics, "web");
  const ByteVector answer = encoded_by([](Writer& out) {
    begin_failed(out);
    EXPECT_TRUE(put(FailedSequencer{.name = "n1", .topics = "web", .since = Hlc{5}}, out));
  });
  EXPECT_EQ(answer, message_hex("0b 01 02 6e31 03 776562 0000000000000005"));
  const auto failed = read_direct_message<Failed>(answer);
  EXPECT_EQ(failed.sequencers.begin()->name, "n1");
  EXPECT_EQ(failed.sequencers.begin()->topics, "web");
  EXPECT_EQ(failed.sequencers.begin()->since, Hlc{5});
  EXPECT_EQ(wrong_field("0b 01 02 6e31 03 776562 00000000"), "since");
}

TEST(OrderMessages, SubmissionHasDocumentedLayout) {
  const ByteVector payload = message_hex("0102");
  const ByteVector message = encoded_by([&](Writer& out) {
    begin_submission("web", "n1", out);
    EXPECT_TRUE(put(SubmittedEvent{.hlc = Hlc{5}, .name = "go", .payload = payload}, out));
    EXPECT_TRUE(put(SubmittedEvent{.hlc = Hlc{6}, .name = "on", .coalesce = true}, out));
    pad_to(40, out);
  });
  EXPECT_EQ(message, message_hex("01 03 776562 02 6e31"
                                 "01 0000000000000005 02 676f 02 0102"
                                 "03 0000000000000006 02 6f6e 00"
                                 "00 00 00 00"));

  const auto read = read_direct_message<Submission>(message);
  EXPECT_EQ(read.topic, "web");
  EXPECT_EQ(read.sender, "n1");
  std::vector<SubmittedEvent> events;
  for (const SubmittedEvent& event : read.events) events.push_back(event);
  ASSERT_EQ(events.size(), 2u);
  EXPECT_EQ(events[0].hlc, Hlc{5});
  EXPECT_EQ(events[0].name, "go");
  EXPECT_TRUE(equal(events[0].payload, payload));
  EXPECT_FALSE(events[0].coalesce);
  EXPECT_EQ(events[1].hlc, Hlc{6});
  EXPECT_TRUE(events[1].coalesce);
}

TEST(OrderMessages, AcceptedAndRefusedRoundTrip) {
  const ByteVector token = message_hex("a1a2");
  const auto accepted = encoded_by([&](Writer& out) {
    begin_accepted("web", out);
    put(AcceptedEvent{.submitted = Hlc{5}, .hlc = Hlc{300}, .key = 7, .token = token}, out);
    put(AcceptedEvent{.submitted = Hlc{6}, .hlc = Hlc{301}, .before = Hlc{300}}, out);
  });
  const auto read = read_direct_message<Accepted>(accepted);
  auto event = read.events.begin();
  EXPECT_EQ(event->submitted, Hlc{5});
  EXPECT_EQ(event->hlc, Hlc{300});
  EXPECT_EQ(event->before, Hlc{});
  EXPECT_EQ(event->key, 7);
  EXPECT_TRUE(equal(event->token, token));
  ++event;
  EXPECT_EQ(event->before, Hlc{300});
  EXPECT_TRUE(++event == read.events.end());

  const ByteVector refusal = encoded_by([](Writer& out) {
    put_refused({.topic = "web", .submitted = Hlc{5}, .why = Refusal::elsewhere, .sequencer = "b"},
                out);
  });
  const auto refused = read_direct_message<Refused>(refusal);
  EXPECT_EQ(refused.topic, "web");
  EXPECT_EQ(refused.submitted, Hlc{5});
  EXPECT_EQ(refused.why, Refusal::elsewhere);
  EXPECT_EQ(refused.sequencer, "b");
}

TEST(OrderMessages, FetchRequestAndResponseRoundTrip) {
  const ByteVector request =
      encoded_by([](Writer& out) { put_after({.topic = "web", .hlc = Hlc{9}}, out); });
  const auto after = read_direct_message<FetchRequest>(request);
  EXPECT_EQ(after.topic, "web");
  EXPECT_EQ(after.hlc, Hlc{9});

  const ByteVector stamp = message_hex("0102030405");
  const Events head{.topic = "web", .after = Hlc{9}, .until = Hlc{20}, .last = Hlc{30}};
  const ByteVector empty = encoded_by([&](Writer& out) { begin_events(head, out); });
  EXPECT_LE(empty.size(), request.size()) << "an unverified requester gets at least this";
  const ByteVector answer = encoded_by([&](Writer& out) {
    begin_events(head, out);
    put(StampedEvent{.name = "go", .stamp = stamp, .coalesce = true}, out);
  });
  const auto events = read_direct_message<Events>(answer);
  EXPECT_EQ(events.after, Hlc{9});
  EXPECT_EQ(events.until, Hlc{20});
  EXPECT_EQ(events.last, Hlc{30});
  EXPECT_EQ(events.events.begin()->name, "go");
  EXPECT_TRUE(equal(events.events.begin()->stamp, stamp));
  EXPECT_TRUE(events.events.begin()->coalesce);

  // A response cannot cover events beyond the topic's head.
  const auto field = [](const Events& answered) {
    const auto read =
        decode_order_message(encoded_by([&](Writer& out) { begin_events(answered, out); }));
    return read ? std::string() : std::string(read.error().field);
  };
  EXPECT_EQ(field({.after = Hlc{9}, .until = Hlc{30}, .last = Hlc{30}}), "");
  EXPECT_EQ(field({.after = Hlc{9}, .until = Hlc{31}, .last = Hlc{30}}), "after");
  EXPECT_EQ(field({.after = Hlc{40}, .until = Hlc{40}, .last = Hlc{30}}), "");
}

TEST(OrderMessages, HeadsRequestAndResponseRoundTrip) {
  const auto write = [](DirectMessageKind kind) {
    return encoded_by([&](Writer& out) {
      begin_heads(kind, out);
      put(TopicHead{.topic = "", .last = Hlc{7}}, out);
      put(TopicHead{.topic = "web", .last = Hlc{8}}, out);
    });
  };
  const ByteVector request = write(DirectMessageKind::heads_request);
  EXPECT_EQ(read_direct_message<HeadsRequest>(request).heads.begin()->topic, "");
  const ByteVector answer = write(DirectMessageKind::heads);
  const auto heads = read_direct_message<Heads>(answer);
  auto head = heads.heads.begin();
  EXPECT_EQ((++head)->topic, "web");
  EXPECT_EQ(head->last, Hlc{8});
}

TEST(OrderMessages, HeadsResponseListsTopicsThatAreAhead) {
  const ByteVector request = encoded_by([](Writer& out) {
    begin_heads(DirectMessageKind::heads_request, out);
    put(TopicHead{.topic = "db", .last = Hlc{7}}, out);
    put(TopicHead{.topic = "web", .last = Hlc{8}}, out);
  });
  const std::vector<std::pair<std::string, Hlc>> positions{
      {"db", Hlc{7}}, {"mail", Hlc{5}}, {"never", Hlc{}}, {"web", Hlc{9}}};
  const ByteVector answer = encoded_by(
      [&](Writer& out) { put_heads(read_direct_message<HeadsRequest>(request), positions, out); });
  std::vector<std::string_view> topics;
  for (const TopicHead& head : read_direct_message<Heads>(answer).heads)
    topics.push_back(head.topic);
  EXPECT_EQ(topics, (std::vector<std::string_view>{"web", "mail"}));
}

TEST(OrderMessages, ItemsThatDoNotFitAreOmitted) {
  std::array<std::byte, 40> buffer;
  Writer out(buffer);
  begin_heads(DirectMessageKind::heads, out);
  int count = 0;
  while (put(TopicHead{.topic = "web", .last = Hlc{7}}, out)) ++count;
  EXPECT_EQ(count, 3);
  EXPECT_TRUE(out.ok());
  const ByteVector message = to_vector(out.written());
  for (const TopicHead& head : read_direct_message<Heads>(message).heads) {
    EXPECT_EQ(head.topic, "web");
    --count;
  }
  EXPECT_EQ(count, 0);
}

// The largest event that submitted_bytes_max() allows, signed, and its acknowledgment.
TEST(OrderMessages, LargestSequencedEventFitsInAMessage) {
  const std::string topic(topic_bytes_max, 't');
  const std::string sender(255, 's');
  const std::size_t space = submitted_bytes_max(topic, sender);
  EXPECT_GE(space, 600u);
  const std::string name(space, 'n');
  const ByteVector token(token_bytes_max);
  std::array<std::byte, stamp_bytes_max> stamp_buffer;
  Writer stamp(stamp_buffer);
  encode_stamp({.order = Order::total,
                .topic = topic,
                .sender = sender,
                .hlc = Hlc{UINT64_MAX},
                .before = Hlc{1},
                .submitted = Hlc{UINT64_MAX},
                .token = token},
               stamp);
  encoded_by([&](Writer& out) {
    begin_events({.topic = topic}, out);
    EXPECT_TRUE(put(StampedEvent{.name = name, .stamp = stamp.written()}, out));
  });
  encoded_by([&](Writer& out) {
    begin_submission(topic, sender, out);
    EXPECT_TRUE(put(SubmittedEvent{.hlc = Hlc{1}, .name = name}, out));
  });
  const ByteVector sum(token_bytes_max);
  const std::size_t entry =
      encoded_by([&](Writer& out) {
        put(
            AcceptedEvent{
                .submitted = Hlc{1}, .hlc = Hlc{UINT64_MAX}, .before = Hlc{1}, .token = sum},
            out);
      }).size();
  EXPECT_EQ(entry, accepted_bytes_max);
}

TEST(OrderMessages, RejectMalformedInput) {
  EXPECT_EQ(wrong_field(""), "kind");
  EXPECT_EQ(wrong_field("10"), "kind") << "a KV message";
  EXPECT_EQ(wrong_field("01 41"), "topic") << "too long";
  EXPECT_EQ(wrong_field("01 00 00 05"), "item");
  EXPECT_EQ(wrong_field("01 00 00 01 0000000000000000 00 00"), "mark") << "0 is never assigned";
  EXPECT_EQ(wrong_field("01 00 00 01 0000000000000001 02 61"), "name") << "cut off";
  EXPECT_EQ(wrong_field("01 00 00 01 0000000000000002 00 00 01 0000000000000002 00 00"), "mark")
      << "timestamps must increase";
  EXPECT_EQ(wrong_field("01 00 00 00 01"), "padding");
  EXPECT_EQ(wrong_field("02 00 01 0000000000000001 0000000000000002 02 00 00"), "back");
  EXPECT_EQ(wrong_field("05 00 0000000000000002 0000000000000001 0000000000000003"), "after");
  EXPECT_EQ(wrong_field("04 00 0000000000000002"), "") << "padding is optional";
}

TEST(Refusals, HaveDescriptions) {
  for (std::uint8_t why = 1; why <= 7; ++why) EXPECT_GT(to_text(Refusal{why}).size(), 10u);
  EXPECT_GT(to_text(Refusal{99}).size(), 10u);
  EXPECT_TRUE(is_final(Refusal::forgotten));
  EXPECT_FALSE(is_final(Refusal::full));
}

}  // namespace
}  // namespace starling::order
