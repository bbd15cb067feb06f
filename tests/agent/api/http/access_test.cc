#include "agent/api/http/access.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

const IpAddress here = IpAddress::v4(127, 0, 0, 1), elsewhere = IpAddress::v4(10, 0, 0, 1);

HttpAccess access_at(const IpAddress& address, std::string token = "secret") {
  HttpAccess access({.tokens = {.admin = std::move(token)}, .hosts = {"Panel.example.com"}});
  access.set_listen_address(address);
  return access;
}

// Returns the error status if rejected, 0 if allowed, or 1 if the token must still be verified.
unsigned access_status(const HttpAccess& access, Privilege right,
                       HttpAccess::ClientHeaders visitor = {}) {
  const HttpAccess::Decision decision = access.authorize(right, visitor);
  if (decision.refusal) return decision.refusal->status;
  return decision.token ? 1 : 0;
}

TEST(HttpAccess, LoopbackRequiresTokenOnlyForActions) {
  const HttpAccess access = access_at(here);
  EXPECT_EQ(access_status(access, Privilege::none), 0U);
  EXPECT_EQ(access_status(access, Privilege::read), 0U);
  EXPECT_EQ(access_status(access, Privilege::admin), 401U);
  EXPECT_EQ(access_status(access, Privilege::admin, {.host = "", .authorization = "bearer  x "}),
            1U);
  EXPECT_EQ(access_status(access, Privilege::admin, {.host = "", .authorization = "Basic eDp5"}),
            401U);
}

TEST(HttpAccess, NonLoopbackRequiresTokenForReads) {
  const HttpAccess access = access_at(elsewhere);
  EXPECT_EQ(access_status(access, Privilege::none), 0U);
  EXPECT_EQ(access_status(access, Privilege::read), 401U);
  EXPECT_EQ(access_status(access, Privilege::read, {.host = "", .authorization = "Bearer x"}), 1U);
}

TEST(HttpAccess, RejectsProtectedRoutesIfNoTokenIsConfigured) {
  for (const IpAddress& listen_address : {here, elsewhere}) {
    const HttpAccess access = access_at(listen_address, "");
    EXPECT_EQ(access_status(access, Privilege::admin, {.host = "", .authorization = "Bearer "}),
              403U);
    EXPECT_EQ(access_status(access, Privilege::admin, {.host = "", .authorization = "Bearer x"}),
              403U);
  }
  EXPECT_EQ(access_status(access_at(elsewhere, ""), Privilege::read), 403U);
}

// DNS rebinding: a site that resolves its name to 127.0.0.1 can make a browser send requests here.
TEST(HttpAccess, LoopbackRejectsForeignHostHeaders) {
  const HttpAccess access = access_at(here);
  for (const char* const name : {"localhost", "LOCALHOST:7380", "127.0.0.1:7380", "127.1.2.3",
                                 "[::1]:7380", "[::1]", "panel.example.com:7380"}) {
    EXPECT_EQ(access_status(access, Privilege::none, {.host = name, .authorization = ""}), 0U)
        << name;
  }
  for (const char* const name : {"evil.example.com", "evil.example.com:7380", "10.0.0.1:7380",
                                 "127.0.0.1.example.com", "localhost.example.com", ":7380", "["}) {
    EXPECT_EQ(access_status(access, Privilege::none, {.host = name, .authorization = ""}), 403U)
        << name;
  }
  EXPECT_EQ(
      access_status(access_at(elsewhere), Privilege::none, {.host = "x.y", .authorization = ""}),
      0U);
}

TEST(IsLoopback, RecognizesIpv4AndIpv6) {
  EXPECT_TRUE(is_loopback(IpAddress::v4(127, 9, 9, 9)));
  EXPECT_FALSE(is_loopback(IpAddress::v4(0, 0, 0, 0)));
  std::array<std::byte, 16> raw{};
  EXPECT_FALSE(is_loopback(IpAddress(raw)));
  raw[15] = std::byte{1};
  EXPECT_TRUE(is_loopback(IpAddress(raw)));
}

}  // namespace
}  // namespace starling::agent
