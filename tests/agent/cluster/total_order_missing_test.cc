#include "tests/agent/cluster/total_order_fixture.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// Others have ordered events there, and the next one may come tomorrow.
TEST(TotalOrder, ASequencerThatComesBackIsAskedWhicheverWorks) {
  TotalOrderFixture f;
  const std::string all = *metadata_of({{"sequencer", "all"}}, 5);
  f.commons.on_member(sequencer_called("b", all));
  events::Member other = sequencer_called("c", all);
  other.status = MemberStatus::failed;
  f.commons.on_member(other);
  Ordering& ordering = f.commons.ordering();
  ordering.resume("bill", Mark{5});
  ordering.caught_up("bill", Mark{}, Mark{5});
  EXPECT_TRUE(ordering.missing().empty());
  other.status = MemberStatus::alive;
  f.commons.on_member(other);
  EXPECT_TRUE(f.run_until([&] { return !ordering.missing().empty(); }, 10s));
}

// A member that asks for what follows the mark 5.
struct LackingFixture : TotalOrderFixture {
  LackingFixture() {
    commons.on_member(sequencer_called("b", *metadata_of({{"sequencer", "all"}}, 5)));
    commons.ordering().resume("bill", Mark{5});
  }
  void hear() { commons.take(events::Note{.proven = true, .content = out.written()}); }
  std::array<std::byte, note_bytes_max> room{};
  Writer out{room};
};

// The key of its token was removed while the answer was on its way.
TEST(TotalOrder, AnEventOfAnAnswerThatIsRefusedIsNotLost) {
  LackingFixture f;
  std::array<std::byte, stamp_bytes_max> room;
  Writer stamp(room);
  const std::array<std::byte, order::token_bytes> token{};
  encode_stamp({.order = Order::total,
                .topic = "bill",
                .sender = "b",
                .mark = Mark{9},
                .before = Mark{5},
                .submitted = Mark{8},
                .token = token},
               stamp);
  f.commons.take(events::User{.name = "charge", .stamp = stamp.written()});
  order::begin_events({.topic = "bill", .after = Mark{5}, .until = Mark{9}, .last = Mark{9}},
                      f.out);
  order::put(order::StampedEvent{.name = "charge", .stamp = stamp.written()}, f.out);
  f.hear();
  EXPECT_TRUE(f.ordered.empty());
  ASSERT_EQ(f.commons.ordering().missing().size(), 1u);
  EXPECT_EQ(f.commons.ordering().missing()[0].after, Mark{5});
}

}  // namespace
}  // namespace starling::agent
