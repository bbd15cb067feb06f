#include "agent/config/tag_space.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(TagSpace, AcceptedTagsAlwaysLeaveSpaceToMarkInstanceDown) {
  Config config;
  config.services = {R"({"name": "web", "port": 80, "check": {"ttl": "1s"}})"};
  for (std::size_t size = 470; size < 500; ++size) {
    Tags tags{{"x", std::string(size, 'x')}};  // an operator has deleted the service's tag
    ASSERT_EQ(fit_tags(tags, config).has_value(), size <= 489) << size;
    if (size > 489) continue;
    tags["svc.web"] = "80 down ttl";
    EXPECT_EQ(fit_tags(tags, config).value().tags.at("svc.web"),
              size <= 485 ? "80 down ttl" : "80 down");
  }
}

}  // namespace
}  // namespace starling::agent
