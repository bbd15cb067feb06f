#include "tests/agent/cluster/total_order_fixture.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// The sequencer may have ordered events meanwhile, and no later event may reveal them soon.
TEST(TotalOrder, ReturningSequencerTriggersRecheck) {
  TotalOrderFixture f;
  const std::string all = *metadata_of({{"sequencer", "all"}}, 5);
  f.ordered_broadcast.on_member(sequencer_called("b", all));
  events::Member other = sequencer_called("c", all);
  other.status = MemberStatus::failed;
  f.ordered_broadcast.on_member(other);
  Ordering& ordering = f.ordered_broadcast.ordering();
  ordering.resume("bill", Hlc{5});
  ordering.caught_up("bill", Hlc{}, Hlc{5});
  EXPECT_TRUE(ordering.missing().empty());
  other.status = MemberStatus::alive;
  f.ordered_broadcast.on_member(other);
  EXPECT_TRUE(f.run_until([&] { return !ordering.missing().empty(); }, 10s));
}

// A member that fetches the events after id 5.
struct LackingFixture : TotalOrderFixture {
  LackingFixture() {
    ordered_broadcast.on_member(sequencer_called("b", *metadata_of({{"sequencer", "all"}}, 5)));
    ordered_broadcast.ordering().resume("bill", Hlc{5});
  }
  void receive() {
    ordered_broadcast.take(events::DirectMessage{.proven = true, .content = out.written()});
  }
  std::array<std::byte, direct_message_bytes_max> buffer{};
  Writer out{buffer};
};

// The token's key was removed while the response was in flight.
TEST(TotalOrder, FetchedEventWithInvalidTokenIsNotReportedLost) {
  LackingFixture f;
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer stamp(buffer);
  const std::array<std::byte, order::token_bytes> token{};
  encode_stamp({.order = Order::total,
                .topic = "bill",
                .sender = "b",
                .hlc = Hlc{9},
                .before = Hlc{5},
                .submitted = Hlc{8},
                .token = token},
               stamp);
  f.ordered_broadcast.take(events::User{.name = "charge", .stamp = stamp.written()});
  order::begin_events({.topic = "bill", .after = Hlc{5}, .until = Hlc{9}, .last = Hlc{9}}, f.out);
  order::put(order::StampedEvent{.name = "charge", .stamp = stamp.written()}, f.out);
  f.receive();
  EXPECT_TRUE(f.ordered.empty());
  ASSERT_EQ(f.ordered_broadcast.ordering().missing().size(), 1u);
  EXPECT_EQ(f.ordered_broadcast.ordering().missing()[0].after, Hlc{5});
}

}  // namespace
}  // namespace starling::agent
