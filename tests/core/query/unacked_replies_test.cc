#include "core/query/unacked_replies.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

TEST(UnackedReplies, RepeatsUntilTheReceiptOrTheDeadlineAndReportsAFullTable) {
  test::ArenaBlock block(UnackedReplies::footprint(8));
  UnackedReplies replies(block.arena(), 8);
  constexpr std::uint32_t last = UnackedReplies::datagrams_max;
  for (std::uint32_t id = 0; id <= last; ++id) {
    EXPECT_EQ(replies.add(
                  {.id = id, .deadline = Instant(1s), .interval = 100ms, .message = as_bytes("x")}),
              id < last);
  }
  for (std::uint32_t id = 0; id < last; ++id) replies.confirm({}, id);
  std::vector<std::int64_t> times;
  for (Instant now{}; now != Instant::max(); now = replies.next_due()) {
    while (replies.take_due(now) != nullptr) times.push_back(now.time_since_epoch() / 1ms);
  }
  EXPECT_EQ(times, (std::vector<std::int64_t>{0, 200, 600}));
}

}  // namespace
}  // namespace starling
