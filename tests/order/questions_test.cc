#include "order/questions.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

using namespace std::chrono_literals;

TEST(Questions, AreAskedLessAndLessOften) {
  Questions questions;
  const std::vector<Inbox::Missing> missing{{.topic = "bill", .after = Mark{7}}};
  std::vector<Duration> asked;
  for (Duration at = 0s; at < 15s; at += 100ms) {
    questions.turn(Instant{at}, missing, [&](const Inbox::Missing& lack, std::uint32_t attempt) {
      EXPECT_EQ(lack.after, Mark{7});
      EXPECT_EQ(attempt, asked.size());
      asked.push_back(at);
    });
  }
  EXPECT_EQ(asked,
            (std::vector<Duration>{100ms, 300ms, 700ms, 1500ms, 3100ms, 6100ms, 9100ms, 12100ms}));
  EXPECT_EQ(questions.next_due(), Instant{15100ms});
  // There is more: in a moment.
  questions.answered(Instant{15s}, {.topic = "bill", .until = Mark{8}, .last = Mark{9}});
  EXPECT_EQ(questions.next_due(), Instant{15005ms});
  questions.turn(Instant{15s}, {}, [](const Inbox::Missing&, std::uint32_t) { ADD_FAILURE(); });
  EXPECT_FALSE(questions.is_open("bill"));
  EXPECT_EQ(questions.next_due(), Instant::max());
}

TEST(Questions, OneFollowsAnAnswerOfManyNotesAndGoesToWhoHasAnswered) {
  Questions questions;
  std::vector<Inbox::Missing> missing{{.topic = "bill", .after = Mark{100}}};
  std::vector<std::uint32_t> attempts;
  Instant now{};
  const auto pass = [&](Duration time) {
    for (const Instant end = now + time; now < end;) {
      questions.turn(now += 100us, missing, [&](const Inbox::Missing&, std::uint32_t attempt) {
        attempts.push_back(attempt);
      });
    }
  };
  const auto answer = [&] {
    for (std::uint64_t until = 101; until <= 116; ++until) {
      missing[0].after = std::max(missing[0].after, Mark{until});
      questions.answered(now, {.topic = "bill", .until = Mark{until}, .last = Mark{999}});
      pass(100us);
    }
    pass(20ms);
  };
  pass(750ms);  // the third sequencer is the one that works
  answer();
  EXPECT_EQ(attempts, (std::vector<std::uint32_t>{0, 1, 2, 2}));
  answer();
  EXPECT_EQ(attempts.size(), 4u) << "the same notes again";
  pass(200ms);
  EXPECT_EQ(attempts.back(), 3u) << "it has fallen silent";
}

TEST(Questions, APartOfAnAnswerSaysNothingOfThePartsBefore) {
  const std::vector<Inbox::Missing> missing{{.topic = "bill", .after = Mark{7}}};
  const auto lost_until = [&](std::string_view topic, std::uint64_t after) {
    return Questions::lost_until({.topic = topic, .after = Mark{after}, .until = Mark{20}},
                                 missing);
  };
  EXPECT_EQ(lost_until("bill", 7), Mark{20});
  EXPECT_EQ(lost_until("bill", 8), Mark{});
  EXPECT_EQ(lost_until("web", 7), Mark{});
}

TEST(Questions, GoOnForHalfAMinuteWhileAnswersCannotBeUsed) {
  std::array<std::byte, note_bytes_max> room, stamp_room;
  Writer out(room), stamp(stamp_room);
  encode_stamp({.order = Order::total,
                .topic = "bill",
                .sender = "a",
                .mark = Mark{8},
                .submitted = Mark{7}},
               stamp);
  begin_events({.topic = "bill", .until = Mark{8}, .last = Mark{8}}, out);
  put(StampedEvent{.name = "charge", .stamp = stamp.written()}, out);
  const auto answer = std::get<Events>(*decode_order_note(out.written()));
  Questions questions;
  questions.turn(Instant{}, {{.topic = "bill"}}, [](const Inbox::Missing&, std::uint32_t) {});
  const auto counts = [&](Duration at, bool came, Mark lost_until = Mark{8}) {
    return questions.counts(Instant{at}, answer, lost_until,
                            [&](std::string_view, Mark) { return came; });
  };
  EXPECT_FALSE(counts(100s, false));
  EXPECT_TRUE(counts(110s, true));
  EXPECT_FALSE(counts(120s, false));
  EXPECT_FALSE(counts(121s, true, Mark{})) << "a later note, of events that gossip has brought";
  EXPECT_FALSE(counts(149s, false));
  EXPECT_TRUE(counts(150s, false));
  questions.answered(Instant{150s}, {.topic = "bill", .until = Mark{8}, .last = Mark{9}});
  EXPECT_TRUE(counts(150s, false)) << "nor does each note of the answer take so long";
}

}  // namespace
}  // namespace starling::order
