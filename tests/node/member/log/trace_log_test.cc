#include "node/member/log/trace_log.h"

#include <gtest/gtest.h>

#include "node/member/log/limiter.h"
#include "tests/node/member/path_trace.h"

namespace starling::member {
namespace {

using namespace std::chrono_literals;

events::Trace trace_of(TraceKind kind) {
  events::Trace event;
  event.kind = kind;
  event.name = "b";
  event.endpoint = {IpAddress::v4(127, 0, 0, 2), 7946};
  return event;
}

events::Member event_of_change(std::optional<MemberEventKind> change) {
  events::Member event;
  event.change = change;
  event.name = "b";
  event.endpoint = {IpAddress::v4(127, 66, 0, 2), 7946};
  return event;
}

TEST(TraceLog, UsesMemberlistWordingForProbeFailures) {
  EXPECT_EQ(trace_line(trace_of(TraceKind::probe_failed), "a").text,
            "memberlist: Suspect b has failed, no acks received");
  EXPECT_EQ(trace_line(trace_of(TraceKind::probe_failed), "a").level, LogLevel::info);
  EXPECT_EQ(trace_line(trace_of(TraceKind::probe_indirect), "a").text,
            "memberlist: Failed ping: b (timeout reached)");
  events::Trace timed_out = trace_of(TraceKind::suspect_timed_out);
  timed_out.number = 1;
  EXPECT_EQ(trace_line(timed_out, "a").text,
            "memberlist: Marking b as failed, suspect timeout reached (1 peer confirmations)");
}

events::Trace refused(TraceKind kind, const char* layer, WireFault fault) {
  events::Trace event = trace_of(kind);
  event.error = {.layer = layer, .field = "", .fault = fault, .offset = 0};
  return event;
}

// Each line has memberlist's wording plus the cause.
TEST(TraceLog, ReportsEncryptionAndLabelMismatches) {
  const auto text = [](TraceKind kind, const char* layer, WireFault fault) {
    return trace_line(refused(kind, layer, fault), "a").text;
  };
  EXPECT_EQ(text(TraceKind::packet_dropped, "encryption", WireFault::mismatch),
            "memberlist: Decrypt packet failed: No installed keys could decrypt the message "
            "from=127.0.0.2:7946");
  EXPECT_EQ(text(TraceKind::packet_dropped, "encryption", WireFault::unsupported),
            "memberlist: Decrypt packet failed: Unsupported encryption version (packet appears to "
            "be unencrypted) from=127.0.0.2:7946");
  EXPECT_EQ(text(TraceKind::stream_failed, "encryption", WireFault::not_encrypted),
            "memberlist: failed to receive: Encryption is configured but remote state is not "
            "encrypted from=127.0.0.2:7946");
  EXPECT_EQ(text(TraceKind::stream_failed, "encryption", WireFault::no_key),
            "memberlist: failed to receive: Remote state is encrypted and encryption is not "
            "configured from=127.0.0.2:7946");
  EXPECT_EQ(text(TraceKind::packet_dropped, "label", WireFault::mismatch),
            "memberlist: discarding packet with unacceptable label \"b\": from=127.0.0.2:7946");
  EXPECT_EQ(text(TraceKind::stream_failed, "label", WireFault::mismatch),
            "memberlist: discarding stream with unacceptable label \"b\": from=127.0.0.2:7946");
}

// Two machines with the same address receive each other's pings.
TEST(TraceLog, NamesTargetOfMisdirectedPing) {
  const TraceLine line =
      trace_line(refused(TraceKind::message_dropped, "ping", WireFault::mismatch), "a");
  EXPECT_TRUE(line.text.starts_with("memberlist: Got ping for unexpected node 'b' from=127.0.0.2"));
}

TEST(TraceLog, ConflictOverLocalNameIsAnError) {
  EXPECT_EQ(trace_line(trace_of(TraceKind::conflict), "a").level, LogLevel::warn);
  EXPECT_EQ(trace_line(trace_of(TraceKind::conflict), "b").level, LogLevel::err);
  events::Trace conflict = trace_of(TraceKind::conflict);
  conflict.text = "it is alive";
  EXPECT_TRUE(trace_line(conflict, "a").text.ends_with(": it is alive"));
}

TEST(TraceLog, FormatsMemberEventsLikeSerf) {
  EXPECT_EQ(member_line(event_of_change(MemberEventKind::join), false)->text,
            "serf: EventMemberJoin: b 127.66.0.2");
  EXPECT_EQ(member_line(event_of_change(MemberEventKind::leave), true)->text,
            "serf: EventMemberLeave (forced): b 127.66.0.2");
  EXPECT_EQ(member_line(event_of_change(MemberEventKind::update), false)->text,
            "serf: EventMemberUpdate: b");
  EXPECT_FALSE(member_line(event_of_change(std::nullopt), false));
}

TEST(TraceLog, RejectedInputHasLowerRateLimit) {
  EXPECT_EQ(lines_per_second(TraceKind::packet_dropped), LogLimiter::refused_lines_max);
  EXPECT_EQ(lines_per_second(TraceKind::event_dropped), LogLimiter::refused_lines_max);
  EXPECT_EQ(lines_per_second(TraceKind::member_alive), LogLimiter::routine_lines_max);
}

TEST(TraceLog, DegradedPathLineHasStateDetectionTimeAndAdvice) {
  EXPECT_EQ(trace_line(degraded_trace("b", PathState::indirect, 1500ms), "a").text,
            "memberlist: Path degraded: member=b state=indirect detection_time=1.5s "
            "relay=127.0.0.3:7946; check the routes and firewall rules between the two hosts");
  EXPECT_EQ(trace_line(degraded_trace("b", PathState::tcp_only, 0s), "a").text,
            "memberlist: Path degraded: member=b state=tcp-only detection_time=SWIM; allow UDP on "
            "the gossip port between the two hosts");
}

}  // namespace
}  // namespace starling::member
