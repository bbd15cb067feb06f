#include "node/member/query/pending_responses.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

using Kind = PendingResponses::Kind;

PendingResponses of_three() {
  PendingResponses answers;
  answers.acks = Kind(3);
  answers.responses = Kind(3);
  return answers;
}

void answer_all(PendingResponses& answers, std::string_view name) {
  answers.acks.answered(hash_name(name));
  answers.responses.answered(hash_name(name));
}

TEST(PendingResponses, CompleteAfterAllAcksAndResponses) {
  PendingResponses answers = of_three();
  for (const char* name : {"a", "b", "b", "b"}) answer_all(answers, name);
  answers.acks.answered(hash_name("c"));
  EXPECT_FALSE(answers.complete());
  answers.responses.answered(hash_name("c"));
  EXPECT_TRUE(answers.complete());
  EXPECT_FALSE(PendingResponses().complete())
      << "with nothing awaited, only the timeout ends the query";
}

TEST(PendingResponses, DepartedMemberIsNotAwaited) {
  PendingResponses answers = of_three();
  answer_all(answers, "a");
  answers.member_gone("a");
  answer_all(answers, "b");
  EXPECT_FALSE(answers.complete()) << "a had already responded";
  answers.member_gone("c");
  EXPECT_TRUE(answers.complete());
}

TEST(PendingResponses, NewMemberDoesNotCountForAnAwaitedOne) {
  PendingResponses answers = of_three();
  answers.member_joined("new");
  for (const char* name : {"a", "b", "new"}) answer_all(answers, name);
  answers.member_gone("new");
  EXPECT_FALSE(answers.complete());
  answers.member_gone("c");
  answers.member_joined("c");
  EXPECT_TRUE(answers.complete()) << "c may have missed the query";
}

TEST(PendingResponses, OnlyTargetedMembersCount) {
  PendingResponses answers;
  answers.acks = Kind(1);
  answers.targets = {static_cast<std::uint64_t>(hash_name("a"))};
  answers.member_gone("b");
  EXPECT_FALSE(answers.complete());
  answers.member_gone("a");
  EXPECT_TRUE(answers.complete());
}

}  // namespace
}  // namespace starling::member
