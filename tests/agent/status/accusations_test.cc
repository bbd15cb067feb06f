#include "agent/status/accusations.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct AccusationsFixture {
  Accusations accusations;
  std::string reported;
  CallbackHandle handle = accusations.changes().add([this](const Accusations::Change& change) {
    reported += std::string(change.what) + " " + std::string(change.name) + " " +
                std::string(change.by) + "; ";
  });
  void trace(TraceKind kind, std::string_view name, std::string_view from = "",
             Instant at = Instant(10h)) {
    events::Trace trace;
    trace.kind = kind;
    trace.name = name;
    trace.from = from;
    accusations.apply({.at = at, .what = trace});
  }
  std::string top_accusers(Instant now = Instant(10h)) const {
    std::string text;
    for (const auto& accuser : accusations.accusers(now, 2)) {
      text += std::string(accuser.name) + std::to_string(accuser.times) + " ";
    }
    return text;
  }
};

TEST(Accusations, ReportsStartAndEndOfSuspicions) {
  AccusationsFixture f;
  f.trace(TraceKind::member_alive, "x");  // not suspected, so ignored
  f.trace(TraceKind::suspect_started, "x", "a");
  f.trace(TraceKind::suspect_confirmed, "x", "b");
  f.trace(TraceKind::refuted, "x");
  f.trace(TraceKind::suspect_started, "y", "a");
  f.trace(TraceKind::member_dead, "y", "a");
  f.trace(TraceKind::member_dead, "y", "a");
  EXPECT_EQ(f.reported, "suspected x a; confirmed x b; refuted x ; suspected y a; dead y a; ");
  EXPECT_EQ(f.top_accusers(), "a2 b1 ");
}

TEST(Accusations, CountsOverSlidingHour) {
  AccusationsFixture f;
  for (int i = 0; i < 10; ++i) f.trace(TraceKind::suspect_started, "x", "a");
  EXPECT_EQ(f.top_accusers(), "a10 ");
  f.trace(TraceKind::suspect_started, "x", "b", Instant(11h));
  EXPECT_EQ(f.top_accusers(Instant(11h + 30min)), "a5 b1 ");
  f.trace(TraceKind::suspect_started, "x", "b", Instant(14h));
  EXPECT_EQ(f.top_accusers(Instant(14h)), "b1 ");
}

TEST(Accusations, NumberOfAccusersIsBounded) {
  AccusationsFixture f;
  for (int i = 0; i < 10'000; ++i) {
    f.trace(TraceKind::suspect_started, "x" + std::to_string(i), "a" + std::to_string(i));
  }
  EXPECT_EQ(f.accusations.accusers(Instant(10h), 100'000).size(), Accusations::names_max);
}

}  // namespace
}  // namespace starling::agent
