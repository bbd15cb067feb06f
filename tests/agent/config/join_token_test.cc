#include "agent/config/join_token.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

const JoinToken sample_token{.keys = {"AAAAAAAAAAAAAAAAAAAAAA=="},
                             .seeds = {"[fd00::1]:7946", "seeds.example"},
                             .label = "a\nb",
                             .profile = "wan"};

TEST(JoinToken, SurvivesLineBreaks) {
  EXPECT_EQ(decode_join_token(encode_join_token(sample_token).insert(40, "\r\n") + "\n"),
            sample_token);
}

TEST(JoinToken, RefusesEveryTruncation) {
  const std::string text = encode_join_token(sample_token);
  for (std::size_t size = 0; size < text.size(); ++size)
    EXPECT_FALSE(decode_join_token(text.substr(0, size))) << size;
}

TEST(JoinToken, CannotRunACommand) {
  EXPECT_FALSE(decode_join_token(encode_join_token({sample_token.keys, {"exec=reboot"}})));
}

}  // namespace
}  // namespace starling::agent
