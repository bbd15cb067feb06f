// Tests of the events that an application receives when it drains the ring slowly.
#include "core/state/reporter.h"
#include "core/api/event_reader.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

class SlowApplication : public testing::Test {
 protected:
  SlowApplication()
      : memory_(16 << 20),
        ring_(make_ring(memory_.arena(), 2048)),
        reader_(std::move(ring_.second)),
        members_(memory_.arena(), 64, 1 << 16, HashKey(1)),
        serf_(memory_.arena(), 64),
        reporter_(memory_.arena(), {.members_max = 64, .answers_max = 100},
                  EventWriter(std::move(ring_.first))) {
    for (int i = 0; i < 64; ++i) {
      const std::string name = "member-" + std::to_string(i);
      slots_.push_back(members_.insert(hash_name(name), name));
      serf_.joined(slots_.back(), Instant{});
    }
  }
  void report(std::size_t i, std::optional<MemberEventKind> change) {
    reporter_.member(Instant{}, members_, serf_, slots_[i], change, counters_);
  }
  // Drains and flushes until no events remain, and returns the member events.
  std::vector<std::pair<std::string, std::optional<MemberEventKind>>> drain_all() {
    std::vector<std::pair<std::string, std::optional<MemberEventKind>>> seen;
    for (int i = 0; i < 1000; ++i) {
      const std::size_t before = seen.size();
      reader_.drain(100, [&](const Event& event) {
        const auto& member = std::get<events::Member>(event.what);
        seen.emplace_back(member.name, member.change);
      });
      flush();
      if (seen.size() == before && reporter_.has_spare_capacity()) break;
    }
    return seen;
  }
  void flush() {
    reporter_.flush(Instant{}, members_, serf_, [&](Slot slot) {
      sent_.push_back(slot);
      return true;
    });
  }

  test::ArenaBlock memory_;
  std::pair<RingWriter, RingReader> ring_;
  EventReader reader_;
  MemberTable members_;
  SerfMembers serf_;
  Reporter reporter_;
  Counters counters_;
  std::vector<Slot> slots_;
  std::vector<Slot> sent_;  // rows that were deferred
};

TEST_F(SlowApplication, ReceivesEveryMemberOnce) {
  for (std::size_t i = 0; i < slots_.size(); ++i) report(i, MemberEventKind::join);
  EXPECT_GT(counters_.member_events_deferred, 0u) << "the ring must have been too small";
  EXPECT_FALSE(reporter_.has_spare_capacity());
  const auto seen = drain_all();
  ASSERT_EQ(seen.size(), slots_.size());
  for (std::size_t i = 0; i < seen.size(); ++i) {
    EXPECT_EQ(seen[i].first, "member-" + std::to_string(i));
    EXPECT_EQ(seen[i].second, MemberEventKind::join);
  }
}

TEST_F(SlowApplication, ReceivesLatestChangeOfDeferredMember) {
  for (std::size_t i = 0; i < slots_.size(); ++i) report(i, MemberEventKind::join);
  ASSERT_TRUE(reporter_.pending(slots_[63]));
  report(63, MemberEventKind::failed);
  report(63, std::nullopt);  // a status change must not hide the failure
  const auto seen = drain_all();
  ASSERT_EQ(seen.size(), slots_.size());
  EXPECT_EQ(seen.back().second, MemberEventKind::failed);
  EXPECT_FALSE(reporter_.pending(slots_[63]));
}

TEST_F(SlowApplication, UpdateDoesNotReplaceDeferredJoin) {
  for (std::size_t i = 0; i < slots_.size(); ++i) report(i, MemberEventKind::join);
  report(63, MemberEventKind::update);
  report(62, MemberEventKind::failed);
  report(62, MemberEventKind::update);
  const auto seen = drain_all();
  ASSERT_EQ(seen.size(), slots_.size());
  EXPECT_EQ(seen[63].second, MemberEventKind::join);
  EXPECT_EQ(seen[62].second, MemberEventKind::update);
  ASSERT_FALSE(sent_.empty());
  EXPECT_EQ(sent_.back(), slots_[63]) << "the row can now be freed";
}

TEST_F(SlowApplication, ReceivesAllResponsesInOrderBeforeDeferredMembers) {
  for (std::size_t i = 0; i < slots_.size(); ++i) report(i, MemberEventKind::join);
  constexpr std::uint64_t response_count = 100;
  for (std::uint64_t request_id = 1; request_id <= response_count; ++request_id) {
    reporter_.done(Instant{}, request_id, CommandResult::ok, 0, std::string(200, 'x'));
  }
  EXPECT_TRUE(reporter_.behind()) << "no further command may be accepted";
  EXPECT_FALSE(reporter_.send(Instant{}, events::User{})) << "best-effort events are dropped";
  std::vector<std::uint64_t> request_ids;
  std::size_t members = 0, members_before_the_last = 0;
  for (int i = 0; i < 1000 && reporter_.waits(); ++i) {
    reader_.drain(100, [&](const Event& event) {
      members += event.as<events::Member>() != nullptr;
      const auto* const done = event.as<events::Done>();
      if (done == nullptr) return;
      request_ids.push_back(done->request_id);
      members_before_the_last = members;
    });
    flush();
  }
  ASSERT_EQ(request_ids.size(), response_count);
  EXPECT_TRUE(std::ranges::is_sorted(request_ids));
  EXPECT_LT(members_before_the_last, slots_.size());
  EXPECT_FALSE(reporter_.behind());
}

// Such a response would be deferred forever and block all further commands.
TEST_F(SlowApplication, ResponseLargerThanRingIsDroppedNotDeferred) {
  const std::string payload(1500, 'x');
  const events::QueryResponse response{.request_id = 7, .from = {}, .payload = as_bytes(payload)};
  ASSERT_FALSE(reporter_.can_ever_fit(response));
  EXPECT_FALSE(reporter_.offer(Instant{}, response));
  EXPECT_FALSE(reporter_.behind());
}

TEST_F(SlowApplication, DropsExcessQueryResponsesButDeliversQueryDone) {
  const std::string payload(100, 'x');
  const events::QueryResponse response{.request_id = 7, .from = {}, .payload = as_bytes(payload)};
  std::size_t kept = 0;
  while (reporter_.offer(Instant{}, response)) ASSERT_LT(++kept, 10'000u);
  reporter_.answer(Instant{}, events::QueryDone{.request_id = 7});
  std::size_t responses = 0, ends = 0;
  for (int i = 0; i < 10'000 && ends == 0; ++i) {
    reader_.drain(100, [&](const Event& event) {
      responses += event.as<events::QueryResponse>() != nullptr;
      ends += event.as<events::QueryDone>() != nullptr;
    });
    flush();
  }
  EXPECT_EQ(responses, kept);
  EXPECT_EQ(ends, 1u) << "QueryDone must arrive last";
}

TEST_F(SlowApplication, LosesTracesBeforeMembers) {
  for (int i = 0; i < 100; ++i) {
    reporter_.trace(Instant{}, TraceKind::probe, {.name = "x"}, counters_);
  }
  EXPECT_GT(counters_.traces_lost, 0u);
  report(0, MemberEventKind::join);
  EXPECT_FALSE(reporter_.pending(slots_[0])) << "traces must leave space for member events";
}

TEST_F(SlowApplication, ReceivesOnlyEnabledTraces) {
  reporter_.set_trace_mask(trace_bit(TraceKind::refuted));
  reporter_.trace(Instant{}, TraceKind::probe, {.name = "x"}, counters_);
  reporter_.trace(Instant{}, TraceKind::refuted, {.name = "y"}, counters_);
  std::vector<TraceKind> seen;
  reader_.drain(
      10, [&](const Event& event) { seen.push_back(std::get<events::Trace>(event.what).kind); });
  EXPECT_EQ(seen, std::vector{TraceKind::refuted});
  EXPECT_EQ(counters_.traces_lost, 0u) << "disabled traces do not count as lost";
}

}  // namespace
}  // namespace starling
