#include "sim/world/world_options.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

TEST(WorldOptions, DetectTagAppliesToNodesAndHostedMembers) {
  EXPECT_FALSE(detect_time_of(as_bytes(meta_of_tags(node_tags({}, {}, "1.0")))));
  EXPECT_EQ(hosted_meta({}), "\xff\x81\xa4role\xa5guest");
  const WorldOptions tagged{.detect_tag = "2s"};
  EXPECT_EQ(detect_time_of(as_bytes(meta_of_tags(node_tags(tagged, {}, "1.0")))).within,
            std::chrono::seconds(2));
  EXPECT_EQ(detect_time_of(as_bytes(hosted_meta(tagged))).within, std::chrono::seconds(2));
}

}  // namespace
}  // namespace starling::sim
