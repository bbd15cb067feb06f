#include "agent/config/service_tag.h"

#include <array>

#include <gtest/gtest.h>

#include "agent/base/member_names.h"
#include "node/member/mirror/tag_sets.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {
namespace {

TEST(ServiceTag, ParsesNameAndPort) {
  EXPECT_EQ(service_of("svc.web", "8080"), (ServiceTag{.name = "web", .port = 8080}));
  EXPECT_EQ(service_of("svc.Web-1", "1"), (ServiceTag{.name = "web-1", .port = 1}));
  EXPECT_EQ(service_of("svc.web", "8080 "), (ServiceTag{.name = "web", .port = 8080}));
}

TEST(ServiceTag, WordAfterPortMarksInstanceDown) {
  for (const std::string state : {"down", "draining", "down http 503"}) {
    EXPECT_EQ(service_of("svc.web", "8080 " + state),
              (ServiceTag{.name = "web", .port = 8080, .up = false, .state = state}));
  }
}

TEST(ServiceTag, RejectsMalformedTags) {
  for (const std::string value : {"", "65536", "-1", "web", "8080down", " 8080", "+80", "host:80",
                                  "::1:80", "[10.0.0.1]:80", "0.0.0.0:80", ":80", "[:80"}) {
    EXPECT_EQ(service_of("svc.web", value), std::nullopt) << value;
  }
  EXPECT_EQ(service_of("web", "8080"), std::nullopt);
  EXPECT_EQ(service_of("svc.", "8080"), std::nullopt);
  EXPECT_EQ(service_of("svc.a.b!c", "8080"), std::nullopt);
  EXPECT_EQ(service_of("svc." + std::string(64, 'a'), "8080"), std::nullopt);
}

TEST(ServiceTag, ARoleIsAServiceWithoutAPort) {
  const std::array<std::string, 2> roles{"role", "kind"};
  using All = std::vector<ServiceTag>;
  EXPECT_EQ(services_of(encode_tags({{"role", "DB"}, {"zone", "a"}}), roles),
            (All{{.name = "db"}}));
  EXPECT_EQ(services_of(encode_tags({{"role", "web server"}}), roles), All());
  EXPECT_EQ(services_of(encode_tags({{"role", "db"}, {"kind", "db"}}), roles),
            (All{{.name = "db"}}));
  // The entry with a port takes precedence.
  EXPECT_EQ(services_of(encode_tags({{"role", "db"}, {"svc.db", "5432 down"}}), roles),
            (All{{.name = "db", .port = 5432, .up = false, .state = "down"}}));
  EXPECT_EQ(services_of(encode_tags({{"zrole", "db"}, {"svc.db", "5432"}}), {}),
            (All{{.name = "db", .port = 5432}}));
}

TEST(ServiceTag, InstancesHaveOwnIdsAndAddresses) {
  const std::array<std::string, 1> roles{"role"};
  EXPECT_EQ(
      services_of(encode_tags({{"role", "web"}, {"svc.web.A", "10.0.0.2:80"}, {"svc.web.b", "81"}}),
                  roles),
      (std::vector<ServiceTag>{
          {.name = "web", .port = 80, .id = "a", .address = IpAddress::v4(10, 0, 0, 2)},
          {.name = "web", .port = 81, .id = "b"}}));
}

TEST(ServiceTag, OnlyTheLossOfAnAvailableInstanceIsUrgent) {
  const auto urgent = [](const Tags& before, const Tags& after) {
    return removes_service_instance(as_bytes(*metadata_of(before, 5)),
                                    as_bytes(*metadata_of(after, 5)));
  };
  EXPECT_TRUE(urgent({{"svc.a", "1"}, {"svc.b", "2 down"}}, {{"svc.a", "1 down"}, {"svc.b", "2"}}));
  EXPECT_TRUE(urgent({{"svc.a", "1 warning"}}, {}));
  EXPECT_FALSE(urgent({{"svc.a", "1"}, {"svc.b", "2 down"}, {"x", "1"}}, {{"svc.a", "1 warning"}}));
}

}  // namespace
}  // namespace starling::agent
