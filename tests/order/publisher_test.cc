#include "order/publisher.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace starling::order {
namespace {

using namespace std::chrono_literals;

constexpr Instant begin_at{1h};

// A recording delegate and sender for a publisher.
class PublisherFixture final : public DirectSender, public Publisher::Delegate {
 public:
  struct Sent {
    std::string to;
    std::vector<std::byte> message;
    std::vector<std::uint64_t> hlcs() const {
      const auto read = decode_order_message(message);
      std::vector<std::uint64_t> hlcs;
      for (const SubmittedEvent& event : std::get<Submission>(*read).events) {
        hlcs.push_back(to_number(event.hlc));
      }
      return hlcs;
    }
  };

  void send(std::string_view member, Bytes message) override {
    sent.push_back({std::string(member), {message.begin(), message.end()}});
  }
  void send_to_random_peer(Bytes) override {
    ADD_FAILURE() << "a publisher sends only to sequencers";
  }
  void reply(const ReplyTo&, Bytes) override { ADD_FAILURE() << "a publisher sends no responses"; }

  std::string_view sequencer_of(std::string_view, std::uint32_t attempt) override {
    return sequencers.empty() ? std::string_view() : sequencers[attempt % sequencers.size()];
  }
  void on_sequenced(std::uint64_t token, const StampedEvent& event) override {
    const auto stamp = decode_stamp(event.stamp);
    ASSERT_TRUE(stamp);
    EXPECT_EQ(stamp->order, Order::total);
    EXPECT_EQ(stamp->sender, "me");
    sequenced.push_back({token, to_number(stamp->hlc)});
    last_name = event.name;
  }
  void on_failure(std::uint64_t token, Publisher::Failure failure, std::string_view why) override {
    (failure == Publisher::Failure::refused ? refused : unknown).push_back(token);
    reason = why;
  }

  // Acknowledges the last submission with consecutive ids from the given one.
  std::vector<std::byte> accepted(std::uint64_t hlc) const {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    const auto read = decode_order_message(sent.back().message);
    begin_accepted(std::get<Submission>(*read).topic, out);
    for (const SubmittedEvent& event : std::get<Submission>(*read).events) {
      EXPECT_TRUE(put(AcceptedEvent{.submitted = event.hlc, .hlc = Hlc{hlc++}}, out));
    }
    EXPECT_LE(out.size(), sent.back().message.size()) << "the request is at least as long";
    return {out.written().begin(), out.written().end()};
  }
  static std::vector<std::byte> refusal(Hlc event, Refusal why, std::string_view sequencer = "") {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    put_refused({.topic = "web", .submitted = event, .why = why, .sequencer = sequencer}, out);
    return {out.written().begin(), out.written().end()};
  }

  std::vector<std::string> sequencers{"s0", "s1"};
  std::vector<Sent> sent;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> sequenced;
  std::vector<std::uint64_t> refused, unknown;
  std::string reason, last_name;
};

class Publishers : public testing::Test {
 protected:
  void publish(std::uint64_t hlc, std::string_view payload = "p", Instant now = begin_at) {
    const auto taken = publisher.publish(now, {.token = hlc,
                                               .topic = "web",
                                               .name = "go",
                                               .payload = as_bytes(payload),
                                               .hlc = Hlc{hlc}});
    ASSERT_TRUE(taken) << taken.error();
  }
  void answer(Instant now, const std::vector<std::byte>& message) {
    EXPECT_TRUE(publisher.on_direct_message(now, message));
    publisher.poll(now);
  }

  PublisherFixture recorder;
  Publisher publisher{{.self = "me"}, recorder, recorder};
};

using Hlcs = std::vector<std::uint64_t>;

TEST_F(Publishers, SubmitOneDatagramAtATime) {
  publish(5);
  EXPECT_LE(publisher.next_due(), begin_at);
  publisher.poll(begin_at);
  publish(6);
  publish(7);
  publisher.poll(begin_at);
  ASSERT_EQ(recorder.sent.size(), 1u) << "the first is not acknowledged yet";
  EXPECT_EQ(recorder.sent[0].to, "s0");
  EXPECT_EQ(recorder.sent[0].hlcs(), (Hlcs{5}));

  answer(begin_at + 1ms, recorder.accepted(100));
  EXPECT_EQ(recorder.sequenced, (std::vector<std::pair<std::uint64_t, std::uint64_t>>{{5, 100}}));
  EXPECT_EQ(recorder.last_name, "go");
  ASSERT_EQ(recorder.sent.size(), 2u);
  EXPECT_EQ(recorder.sent[1].hlcs(), (Hlcs{6, 7}));
  answer(begin_at + 2ms, recorder.accepted(101));
  EXPECT_EQ(recorder.sequenced.size(), 3u);
  EXPECT_EQ(publisher.waiting_bytes(), 0u);
  EXPECT_EQ(publisher.next_due(), Instant::max());
}

TEST_F(Publishers, RetryFromOldestEvent) {
  publish(5);
  publisher.poll(begin_at);
  publish(6);
  publisher.poll(begin_at + 199ms);
  EXPECT_EQ(recorder.sent.size(), 1u);
  EXPECT_EQ(publisher.next_due(), begin_at + 200ms);
  publisher.poll(begin_at + 200ms);
  ASSERT_EQ(recorder.sent.size(), 2u);
  EXPECT_EQ(recorder.sent[1].hlcs(), (Hlcs{5, 6}));
  const auto answered = recorder.accepted(100);
  answer(begin_at + 201ms, answered);
  answer(begin_at + 202ms, answered);  // a duplicate response changes nothing
  EXPECT_EQ(recorder.sequenced.size(), 2u);
}

TEST_F(Publishers, TryAnotherSequencerAfterRetriesFail) {
  publish(5);
  Instant now = begin_at;
  for (; recorder.sent.size() < 6; now += 200ms) publisher.poll(now);
  EXPECT_EQ(recorder.sent[4].to, "s0");
  EXPECT_EQ(recorder.sent[5].to, "s1");
}

TEST_F(Publishers, FollowRedirects) {
  publish(5);
  publisher.poll(begin_at);
  answer(begin_at, PublisherFixture::refusal(Hlc{5}, Refusal::elsewhere, "s9"));
  ASSERT_EQ(recorder.sent.size(), 2u);
  EXPECT_EQ(recorder.sent[1].to, "s9");
  // Redirect loops are cut off.
  for (int i = 0; i < 10; ++i) {
    answer(begin_at,
           PublisherFixture::refusal(Hlc{5}, Refusal::elsewhere, i % 2 == 0 ? "s0" : "s9"));
  }
  EXPECT_LE(recorder.sent.size(), 4u);
  EXPECT_TRUE(recorder.sequenced.empty());
}

TEST_F(Publishers, DistinguishUnknownFromRefused) {
  publish(5);
  publisher.poll(begin_at);
  publisher.poll(begin_at + 5s);
  EXPECT_EQ(recorder.unknown, (Hlcs{5}));
  EXPECT_EQ(recorder.reason, "timed out waiting for the sequencer");

  publish(6, "p", begin_at + 5s);
  publisher.poll(begin_at + 5s);
  answer(begin_at + 6s, PublisherFixture::refusal(Hlc{6}, Refusal::full));
  publisher.poll(begin_at + 10s);
  EXPECT_EQ(recorder.unknown, (Hlcs{5, 6}));
  EXPECT_EQ(recorder.reason, to_text(Refusal::full));

  recorder.sequencers.clear();
  publish(7, "p", begin_at + 10s);
  for (Instant now = begin_at + 10s; now <= begin_at + 15s; now += 100ms) publisher.poll(now);
  EXPECT_EQ(recorder.refused, (Hlcs{7}));
  EXPECT_TRUE(recorder.reason.starts_with("no sequencer is known for this topic"))
      << recorder.reason;
  EXPECT_EQ(publisher.next_due(), Instant::max());
}

TEST_F(Publishers, DoNotRetryAfterFinalRefusal) {
  publish(5);
  publish(6);
  publisher.poll(begin_at);
  answer(begin_at, PublisherFixture::refusal(Hlc{5}, Refusal::too_large));
  EXPECT_EQ(recorder.refused, (Hlcs{5}));
  ASSERT_EQ(recorder.sent.size(), 2u) << "the next event is sent immediately";
  EXPECT_EQ(recorder.sent[1].hlcs(), (Hlcs{6}));
  answer(begin_at, PublisherFixture::refusal(Hlc{6}, Refusal::forgotten));
  EXPECT_EQ(recorder.unknown, (Hlcs{6})) << "it may have been sequenced long ago";
}

TEST_F(Publishers, AreBounded) {
  const std::string large(submitted_bytes_max("web", "me") + 1, 'x');
  const auto too_large = publisher.publish(begin_at, {.topic = "web", .payload = as_bytes(large)});
  EXPECT_EQ(too_large.error(), to_text(Refusal::too_large));
  EXPECT_FALSE(publisher.publish(begin_at, {.topic = std::string(topic_bytes_max + 1, 't')}));

  const std::string payload(900, 'x');
  std::uint64_t hlc = 0;
  while (publisher.publish(begin_at,
                           {.topic = "web", .payload = as_bytes(payload), .hlc = Hlc{++hlc}})) {
    ASSERT_LT(hlc, 10'000u);
  }
  EXPECT_LT(publisher.waiting_bytes(), (4u << 20) + 2'000);
  publisher.poll(begin_at + 5s);
  EXPECT_EQ(publisher.waiting_bytes(), 0u);
  EXPECT_EQ(recorder.refused.size(), hlc - 1);

  for (hlc = 0; publisher.publish(begin_at, {.topic = std::to_string(hlc), .hlc = Hlc{1}});) {
    ASSERT_LT(++hlc, 10'000u);
  }
  EXPECT_EQ(hlc, 1'024u);
}

TEST_F(Publishers, IgnoreUnrelatedMessages) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  put_after({.topic = "web", .hlc = Hlc{1}}, out);
  EXPECT_FALSE(publisher.on_direct_message(begin_at, out.written()));
  EXPECT_FALSE(publisher.on_direct_message(begin_at, as_bytes("garbage")));
  EXPECT_FALSE(
      publisher.on_direct_message(begin_at, PublisherFixture::refusal(Hlc{}, Refusal::starting)))
      << "the response to a fetch request";
}

}  // namespace
}  // namespace starling::order
