#include "agent/inspect/site.h"

#include <gtest/gtest.h>

#include "tests/agent/api/http/read_body.h"
#include "tests/agent/inspect/fixtures.h"

namespace starling::agent::inspect {
namespace {

TEST(InspectSite, RoutesAreReadOnlyAndFollowTheReport) {
  EventLoop loop;
  Log log(LogLevel::warn, [](std::string_view) {});
  Site site(loop, log, "cluster");
  for (const HttpRoute& route : site.routes().all()) EXPECT_EQ(route.method, "GET");
  const std::string oversized = "\xff\x81\xa1k\xda\x75\x30" + std::string(30'000, 'v');
  site.update(report_of({Table{{"web", record_in(MemberState::suspect, 1, "\xff\x81")},
                               {"large", record_in(MemberState::alive, 1, oversized)},
                               {"", Record{}}}}));
  EXPECT_TRUE(call_route(site.routes(), "/v1/members").body.contains("web"));
  EXPECT_TRUE(call_route(site.routes(), "/v1/members/web").body.contains("suspect"));
  site.update(report_of({Table{}}));
  EXPECT_FALSE(call_route(site.routes(), "/v1/members").body.contains("web"));
  EXPECT_EQ(call_route(site.routes(), "/v1/members/web").status, 404U);
}

}  // namespace
}  // namespace starling::agent::inspect
