#include "agent/api/http/exchange.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(HttpRequest, LastDuplicateArgumentWins) {
  HttpRequest request;
  request.arguments = {{"limit", "5"}, {"tag", "a=b"}, {"limit", "7"}};
  EXPECT_EQ(request.argument("limit"), "7");
  EXPECT_EQ(request.argument("other"), "");
  EXPECT_EQ(request.number("limit", 1, 10), 7U);
}

TEST(HttpRequest, InvalidNumberReturnsFallback) {
  for (const char* const text : {"", "x", "7x", "-1", " 7", "11", "99999999999999999999999"}) {
    HttpRequest request;
    request.arguments = {{"limit", text}};
    EXPECT_EQ(request.number("limit", 3, 10), 3U) << text;
  }
}

TEST(HttpError, EscapesTextAsJson) {
  EXPECT_EQ(http_error(400, "a \"b\"").body, "{\"error\": \"a \\\"b\\\"\"}\n");
}

}  // namespace
}  // namespace starling::agent
