#include "agent/config/tag_space.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(TagSpace, AcceptedTagsAlwaysLeaveSpaceToMarkInstanceDown) {
  for (std::size_t size = 470; size < 500; ++size) {
    const auto publish = [&](const char* state) {
      return publish_tags({{"x", std::string(size, 'x')}},
                          std::vector<ServiceState>{{"svc.web", "80", state}}, {});
    };
    ASSERT_EQ(publish("").has_value(), size <= 489) << size;
    if (size > 489) continue;
    EXPECT_EQ(publish("down ttl")->tags.at("svc.web"), size <= 485 ? "80 down ttl" : "80 down");
    EXPECT_EQ(publish("warning")->tags.at("svc.web"), size <= 486 ? "80 warning" : "80");
  }
}

TEST(TagSpace, AcceptedTagsAlwaysLeaveSpaceToResignAsABridge) {
  node::Options in_cell;
  in_cell.cell = "a";
  for (std::size_t size = 470; size < 510; ++size) {
    const Tags tags{{"x", std::string(size, 'x')}};
    Tags resigned = tags;
    resigned["cell-bridge"] = "isolated";
    const bool fits = publish_tags(resigned, {}, {}).has_value();
    EXPECT_EQ(publish_tags(tags, {}, in_cell).has_value(), fits) << size;
    EXPECT_EQ(node::with_option_tags(tags, in_cell).has_value(), fits) << size;
  }
}

}  // namespace
}  // namespace starling::agent
