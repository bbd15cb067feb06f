#include "agent/discovery/dns_message.h"

#include <gtest/gtest.h>

#include "tests/agent/discovery/ask.h"

namespace starling::agent {
namespace {

std::vector<std::byte> answer_to(Bytes packet, std::size_t bytes_max = 512) {
  const auto question = read_dns_question(packet);
  if (!question) return {};
  return DnsAnswer(*question, bytes_max, 1).finish();
}

TEST(DnsQuestion, ParsesIdNameTypeAndEdnsSize) {
  const auto packet =
      question_of({.name = "Web.Service", .type = DnsType::srv, .edns_bytes = 4096});
  const auto question = read_dns_question(packet);
  ASSERT_TRUE(question);
  EXPECT_EQ(question->outcome, DnsOutcome::fine);
  EXPECT_EQ(question->id, 0x1234);
  EXPECT_EQ(question->name, "Web.Service");
  EXPECT_EQ(question->type, DnsType::srv);
  EXPECT_EQ(question->answer_bytes_max, 4096);
}

// Two name servers that answered each other's answers would loop forever.
TEST(DnsQuestion, IgnoresAnswersAndShortPackets) {
  EXPECT_FALSE(read_dns_question(question_of({.name = "a", .flags = 0x8000})));
  EXPECT_FALSE(read_dns_question(Bytes()));
  EXPECT_FALSE(read_dns_question(Bytes(question_of({.name = "a"})).first(11)));
}

TEST(DnsQuestion, InvalidQuestionGetsErrorCode) {
  const Answered update(answer_to(question_of({.name = "a", .flags = 5 << 11})));
  EXPECT_EQ(update.outcome(), DnsOutcome::not_implemented);
  EXPECT_EQ(update.id, 0x1234);
  const auto whole = question_of({.name = "abc.de"});
  for (std::size_t size = 12; size < whole.size(); ++size) {
    EXPECT_EQ(Answered(answer_to(Bytes(whole).first(size))).outcome(), DnsOutcome::malformed);
  }
  // A pointer into the header: it would mean something else in the answer.
  auto pointer = question_of({.name = ""});
  pointer[12] = std::byte{0xc0};
  pointer.insert(pointer.begin() + 13, std::byte{4});
  EXPECT_EQ(Answered(answer_to(pointer)).outcome(), DnsOutcome::malformed);
  // A single label "a.b": answers would point into its middle.
  auto dotted = question_of({.name = "a.b"});
  dotted[12] = std::byte{3};
  dotted[14] = std::byte{'.'};
  EXPECT_EQ(Answered(answer_to(dotted)).outcome(), DnsOutcome::malformed);
}

TEST(DnsAnswer, UnknownEdnsVersionGetsBadvers) {
  auto packet = question_of({.name = "a", .edns_bytes = 1232});
  packet[packet.size() - 5] = std::byte{1};
  const auto answer = answer_to(packet);
  EXPECT_EQ(Answered(answer).outcome(), DnsOutcome::fine);
  EXPECT_EQ(answer[answer.size() - 6], std::byte{1});  // the upper part of code 16
}

TEST(DnsAnswer, MarkStaleEqualsAnExtendedErrorIfThereIsEdnsAndSpace) {
  for (const auto& packet :
       {question_of({.name = "a", .edns_bytes = 1232}), question_of({.name = "a"})}) {
    const DnsQuestion question = read_dns_question(packet).value();
    DnsAnswer stale(question, 512, 0);
    stale.set_extended_error(DnsExtendedError::stale_answer);
    const auto expected = std::move(stale).finish(), fresh = DnsAnswer(question, 512, 0).finish();
    auto marked = fresh;
    mark_stale(marked, fresh.size() + 5);
    EXPECT_EQ(marked, fresh);
    for (int i = 0; i < 2; ++i) mark_stale(marked, 512);
    EXPECT_EQ(marked, expected);
  }
}

// Records that space() admits do fit, even beyond the range of compression pointers.
TEST(DnsAnswer, StaysWithinSizeLimit) {
  const std::string host = "0a000001.addr.starling";
  for (const std::size_t bytes_max : {512U, 1232U, 8192U, 65'535U}) {
    for (const std::uint16_t edns : {std::uint16_t{0}, std::uint16_t{4096}}) {
      const auto packet = question_of(
          {.name = "_web._tcp.service.starling", .type = DnsType::srv, .edns_bytes = edns});
      const auto question = read_dns_question(packet);
      ASSERT_TRUE(question);
      DnsAnswer answer(*question, bytes_max, 1);
      std::size_t records = 0;
      while (answer.space() >= answer.srv_record_bytes(true, host.size())) {
        answer.add_srv(80, std::to_string(10'000'000 + records) + host.substr(8),
                       IpAddress::v4(10, 0, 0, 1));
        ++records;
      }
      const auto bytes = std::move(answer).finish();
      EXPECT_LE(bytes.size(), bytes_max);
      EXPECT_GT(bytes.size() + 100, bytes_max * 3 / 4);
      Reader in(bytes);
      in.skip(6);
      EXPECT_EQ(in.u16(), records);
    }
  }
}

}  // namespace
}  // namespace starling::agent
