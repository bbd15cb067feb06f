#include "agent/api/http/member_json.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "node/member/mirror/mirror.h"
#include "tests/node/member/member_event.h"

namespace starling::agent {
namespace {

TEST(MemberJson, MatchesMembersCommandFormat) {
  MembersMirror mirror;
  mirror.apply(joined("a"));
  std::string line;
  append_json(line, *mirror.find("a"));
  EXPECT_EQ(line,
            R"({"name": "a", "addr": "127.0.0.1:7946", "port": 7946, "tags": {"role": "web"}, )"
            R"("status": "alive", "protocol": {"max": 5, "min": 2, "version": 5}})");
}

// Untrusted names and tags must yield valid JSON that contains no HTML tag.
TEST(MemberJson, EscapesHostileStrings) {
  for (const std::string_view text :
       {std::string_view("\"}],\\"), std::string_view("<img src=x onerror=alert(1)>"),
        std::string_view("\xff\xfe"), std::string_view("a\nb\0c", 5), std::string_view("\u2028")}) {
    std::string out;
    append_json(out, text);
    const auto parsed = nlohmann::json::parse(out, nullptr, false);
    ASSERT_TRUE(parsed.is_string()) << out;
    EXPECT_EQ(out.find('<'), std::string::npos);
    if (text[0] != '\xff') {
      EXPECT_EQ(parsed.get<std::string>(), text);
    }
    const std::string tags = encode_tags({{std::string(text), std::string(text)}});
    std::string member;
    append_json(member, MemberView{.tags = tags});
    EXPECT_EQ(nlohmann::json::parse(member).at("tags").size(), 1u) << member;
  }
}

TEST(MemberJson, FindsTagInEncodedTags) {
  const std::string tags = encode_tags({{"a", "1"}, {"role", "web"}, {"zone", ""}});
  EXPECT_EQ(tag_in(tags, "role"), "web");
  EXPECT_EQ(tag_in(tags, "zone"), "");
  EXPECT_EQ(tag_in(tags, "web"), "");
}

TEST(LineOf, ReplacesInvalidUtf8) {
  EXPECT_EQ(line_of({{"a", "\xff"}}), "{\"a\":\"\xef\xbf\xbd\"}");
}

TEST(MemberJson, BytesThatAreNotUtf8BecomeBase64) {
  std::string out;
  append_json_bytes(out, "payload", "é");
  append_json_bytes(out, "value", "a\xff");
  EXPECT_EQ(out, R"("payload": "é""value_base64": "Yf8=")");
}

}  // namespace
}  // namespace starling::agent
