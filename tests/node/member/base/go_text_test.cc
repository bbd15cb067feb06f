#include "node/member/base/go_text.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(JsonQuote, EscapesLikeGo) {
  EXPECT_EQ(json_quote("a\"\\\n\r\t\b<>&"), "\"a\\\"\\\\\\n\\r\\t\\u0008\\u003c\\u003e\\u0026\"");
  EXPECT_EQ(json_quote("\u00e9\u2028"), "\"\u00e9\\u2028\"");
  EXPECT_EQ(json_quote("\xff\x80x"), "\"\\ufffd\\ufffdx\"");
}

TEST(GoQuote, EscapesLikeGo) {
  EXPECT_EQ(go_quote("a\"\\\n\a"), "\"a\\\"\\\\\\n\\a\"");
  EXPECT_EQ(go_quote(std::string_view("\x00\x7f\xff", 3)), "\"\\x00\\x7f\\xff\"");
  EXPECT_EQ(go_quote("\u00e9\u00a0"), "\"\u00e9\\u00a0\"");
}

TEST(Printable, EscapesTerminalControls) {
  EXPECT_EQ(printable("plain name, ümlaut"), "plain name, ümlaut");
  EXPECT_EQ(printable("\x1b]0;title\a\r\n\x7f"), "\\x1b]0;title\\a\\r\\n\\x7f");
  EXPECT_EQ(printable("\xc2\x9b"
                      "2J\x9b"),
            "\\u009b2J\\x9b")
      << "CSI as a UTF-8 character and as a raw byte";
  EXPECT_EQ(printable("a\u202eb"), "a\\u202eb")
      << "the right-to-left override would reverse the following text";
  EXPECT_EQ(printable_text("a\n\tb\x1b"), "a\n\tb\\x1b");
  EXPECT_EQ(printable_lines("a\n\t* b\nc\n\nd"), "a\n\t* b\n\tc\n\n\td");
  EXPECT_EQ(json_quote("\xc2\x9b\x7f\u202e\u2066"), "\"\\u009b\\u007f\\u202e\\u2066\"");
}

TEST(Base64, RoundTrips) {
  for (const auto& [plain, encoded] : {std::pair<std::string, std::string>{"", ""},
                                       {"a", "YQ=="},
                                       {"ab", "YWI="},
                                       {"abc", "YWJj"},
                                       {"0123456789abcdef", "MDEyMzQ1Njc4OWFiY2RlZg=="}}) {
    EXPECT_EQ(base64_encode(plain), encoded);
    EXPECT_EQ(*base64_decode(encoded), plain);
  }
  EXPECT_EQ(*base64_decode("YW\nJj"), "abc");
}

TEST(Base64, ErrorsMatchGo) {
  EXPECT_EQ(base64_decode("zzz").error(), "illegal base64 data at input byte 0");
  EXPECT_EQ(base64_decode("abc").error(), "illegal base64 data at input byte 0");
  EXPECT_EQ(base64_decode("YWJj!").error(), "illegal base64 data at input byte 4");
  EXPECT_EQ(base64_decode("YQ=x").error(), "illegal base64 data at input byte 3");
  EXPECT_EQ(base64_decode("YQ==x").error(), "illegal base64 data at input byte 4");
  EXPECT_EQ(base64_decode("=").error(), "illegal base64 data at input byte 0");
}

TEST(Text, SplitsTrimsAndConvertsCase) {
  EXPECT_EQ(split("a,,b", ','), (std::vector<std::string>{"a", "", "b"}));
  EXPECT_EQ(split("", ','), std::vector<std::string>{""});
  EXPECT_EQ(trim_space(" \t a b \n"), "a b");
  EXPECT_EQ(trim_space(" \n "), "");
  EXPECT_EQ(to_upper("aZ1"), "AZ1");
  EXPECT_EQ(to_lower("aZ1"), "az1");
}

TEST(FirstCharacter, RejectsOverlongAndSurrogates) {
  EXPECT_TRUE(first_character("\u20ac").valid);
  EXPECT_FALSE(first_character("\xc0\x80").valid);
  EXPECT_FALSE(first_character("\xed\xa0\x80").valid);
  EXPECT_FALSE(first_character("\xf4\x90\x80\x80").valid);
  EXPECT_FALSE(first_character("\xe2\x82").valid);
}

}  // namespace
}  // namespace starling::member
