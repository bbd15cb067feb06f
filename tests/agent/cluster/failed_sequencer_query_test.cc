#include "agent/cluster/failed_sequencer_query.h"

#include <gtest/gtest.h>

#include "agent/members/tag_text.h"

namespace starling::agent {
namespace {

// Two members whose direct messages the test delivers by hand.
class TwoWithFailedSequencerQuery : public testing::Test, public order::DirectSender {
 protected:
  TwoWithFailedSequencerQuery() {
    const std::string meta = *metadata_of({{"sequencer", "bi"}, {since_tag, "4"}}, 5);
    seen_.learn({.status = MemberStatus::failed, .name = "gone", .meta = as_bytes(meta)}, now_);
  }
  void send(std::string_view, Bytes) override {
    FAIL() << "the query must not address a member by name";
  }
  void send_to_random_peer(Bytes message) override {
    asked_.emplace_back(message.begin(), message.end());
  }
  void reply(const order::ReplyTo&, Bytes message) override {
    answers_.emplace_back(message.begin(), message.end());
  }
  // Lets the other member respond to a request of `request_bytes` bytes.
  void answer(std::string_view topics, std::size_t request_bytes, bool proven) {
    answers_.clear();
    other_.respond({.proven = proven}, {.topics = topics}, request_bytes, now_);
  }

  const Instant now_{std::chrono::hours(1)};
  Sequencers seen_, learned_;
  const FailedSequencerQuery other_{"all", *this, seen_};
  FailedSequencerQuery newcomer_{"bi,web", *this, learned_};
  std::vector<std::vector<std::byte>> asked_, answers_;
};

TEST_F(TwoWithFailedSequencerQuery, NewMemberLearnsOfFailedSequencer) {
  newcomer_.send_request(now_);
  ASSERT_EQ(asked_.size(), 5U);
  const auto request = order::decode_order_message(asked_[0]);
  ASSERT_TRUE(request);
  answer(std::get<order::FailedSequencersRequest>(*request).topics, asked_[0].size(), false);
  ASSERT_EQ(answers_.size(), 1U);
  const auto response = order::decode_order_message(answers_[0]);
  ASSERT_TRUE(response);
  newcomer_.take(std::get<order::Failed>(*response), now_ + std::chrono::hours(1));
  EXPECT_FALSE(learned_.competitor({.topics = {"bi"}, .name = "new"}, now_))
      << "the response came too late";
  newcomer_.take(std::get<order::Failed>(*response), now_);
  const auto competitor = learned_.competitor({.topics = {"bi"}, .name = "new"}, now_);
  ASSERT_TRUE(competitor);
  EXPECT_EQ(competitor->name, "gone");
  EXPECT_EQ(competitor->since, 4U);
}

TEST_F(TwoWithFailedSequencerQuery, UnverifiedSenderGetsNoMoreBytesThanItSent) {
  answer("web", direct_message_bytes_max, false);
  EXPECT_TRUE(answers_.empty()) << "no sequencer of this topic has failed";
  answer("bi", 10, false);
  ASSERT_EQ(answers_.size(), 1U);
  EXPECT_LE(answers_[0].size(), 10U);
  answer("bi", 10, true);
  EXPECT_GT(answers_[0].size(), 10U);
}

}  // namespace
}  // namespace starling::agent
