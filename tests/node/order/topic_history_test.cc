#include "node/order/topic_history.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

TEST(TopicHistory, MergedRangesKeepEveryEventAndTheLongPauses) {
  const std::vector topic{hash_topic("t")};
  TopicHistory history;
  for (std::uint64_t i = 0; i < 100; ++i) history.add(topic[0], i * i);
  for (std::uint64_t i = 0; i < 100; ++i) EXPECT_EQ(history.topics_in({i * i, i * i + 1}), topic);
  EXPECT_TRUE(history.topics_in({90 * 90 + 1, 91 * 91}).value().empty());
}

TEST(TopicHistory, EventsBeforeTheLimitOfTopicsAreUnknown) {
  constexpr std::uint32_t last = TopicHistory::topics_max;
  TopicHistory history;
  for (std::uint32_t i = 0; i <= last; ++i) history.add(TopicHash{i}, i);
  EXPECT_FALSE(history.topics_in({last - 1, last + 1}));
  EXPECT_EQ(history.topics_in({last, last + 1}), std::vector{TopicHash{last}});
}

}  // namespace
}  // namespace starling::order
