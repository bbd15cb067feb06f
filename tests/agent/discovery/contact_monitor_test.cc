#include "agent/discovery/contact_monitor.h"

#include <gtest/gtest.h>

#include "agent/discovery/service_index.h"
#include "core/api/detection.h"
#include "tests/agent/discovery/some_members.h"

namespace starling::agent {
namespace {

class ContactMonitorTest : public ::testing::Test {
 protected:
  void start(int peers) {
    members.put("me", {}, MemberStatus::alive, own.address);
    for (int i = 0; i < peers; ++i) set(i, MemberStatus::alive);
  }
  void set(int peer, MemberStatus status) {
    members.put(std::to_string(peer), {{"svc.web", "80"}}, status,
                IpAddress::v4(10, 0, 1, static_cast<std::uint8_t>(std::min(peer, gateway))));
  }
  void trace(TraceKind kind, int peer, events::Trace fields = {}) {
    const std::string name = std::to_string(peer);
    fields.kind = kind;
    fields.name = name;
    contact.apply({now, fields});
  }
  void fail(int peer) {
    set(peer, MemberStatus::failed);
    contact.apply(
        {now, events::Member{.change = MemberEventKind::failed, .name = std::to_string(peer)}});
  }
  // `reachable` is a peer that acks probes, or -1.
  void pass(int seconds, int reachable = -1) {
    for (int i = 0; i < seconds; ++i) {
      trace(TraceKind::probe_acked, reachable);
      contact.tick(now += std::chrono::seconds(1), 1);
    }
  }
  std::size_t up() const { return index.find("web")->up.size(); }

  int gateway = 255;  // this peer hosts the peers with higher numbers
  const Endpoint own{IpAddress::v4(10, 0, 0, 9), 7946};
  Instant now{std::chrono::hours(1)};
  SomeMembers members;
  ContactMonitor contact{members.mirror, own, std::chrono::seconds(1)};
  ServiceIndex index{members.mirror, {.contact = &contact}};
};

TEST_F(ContactMonitorTest, SecondOfTwoFailuresRestoresTheFirstWhileIsolated) {
  start(2);
  fail(0);
  EXPECT_EQ(up(), 1U);
  EXPECT_FALSE(contact.stale());
  fail(1);
  pass(5000);
  EXPECT_EQ(up(), 2U);
  set(0, MemberStatus::left);
  members.reap("1");
  pass(1);
  EXPECT_FALSE(contact.stale());
}

TEST_F(ContactMonitorTest, HostedMembersOfOneHostAreNotAMajority) {
  gateway = 2;
  start(12);
  for (int peer = gateway; peer < 12; ++peer) {
    trace(TraceKind::probe_failed, peer);
    fail(peer);
  }
  EXPECT_EQ(up(), 2U);
  EXPECT_FALSE(contact.stale());
}

TEST_F(ContactMonitorTest, LeaveDoesNotRestoreAnEarlierFailure) {
  start(2);
  fail(0);
  members.leave("1");
  pass(1);
  EXPECT_EQ(up(), 0U);
}

TEST_F(ContactMonitorTest, ProcessExitDoesNotRestoreAnEarlierFailure) {
  start(2);
  fail(0);
  trace(TraceKind::process_ended, 1);
  fail(1);
  pass(1);
  EXPECT_EQ(up(), 0U);
}

TEST_F(ContactMonitorTest, OldFailureIsNotRestored) {
  start(2);
  fail(0);
  pass(ContactMonitor::recent_probes + 1, 1);
  fail(1);
  EXPECT_EQ(up(), 1U);
}

TEST_F(ContactMonitorTest, LeavesAndConfirmedFailuresAreNotLostContact) {
  start(4);
  set(0, MemberStatus::left);
  trace(TraceKind::heartbeat_failed, 1, {.number = 2});
  trace(TraceKind::member_dead, 2, {.from = "3"});
  trace(TraceKind::process_ended, 3);
  for (const int peer : {1, 2, 3}) fail(peer);
  EXPECT_EQ(up(), 0U);
  EXPECT_FALSE(contact.stale());
}

TEST_F(ContactMonitorTest, FirstFailureWithoutQuorumIsRetainedInLargeCluster) {
  start(100);
  trace(TraceKind::quorum_result, 0, {.number = 9, .text = "no-majority"});
  fail(0);
  EXPECT_EQ(up(), 100U);
}

TEST_F(ContactMonitorTest, FirstFailureAfterFailedProbesIsRetainedInLargeCluster) {
  start(100);
  for (int i = 0; i < ContactMonitor::failed_probes_min; ++i) trace(TraceKind::probe_failed, i);
  fail(0);
  EXPECT_EQ(up(), 100U);
}

TEST_F(ContactMonitorTest, RecoveryWaitsForTheLastMembers) {
  start(3);
  for (const int peer : {0, 1, 2}) fail(peer);
  for (const int peer : {0, 1}) set(peer, MemberStatus::alive);
  pass(ContactMonitor::recovery_probes - 1, 0);
  EXPECT_EQ(up(), 3U);
  pass(1, 0);
  EXPECT_EQ(up(), 2U);
  EXPECT_FALSE(contact.stale());
}

TEST_F(ContactMonitorTest, LastingMinorityIsAccepted) {
  start(3);
  for (const int peer : {0, 1}) fail(peer);
  pass(ContactMonitor::minority_probes - 1, 2);
  EXPECT_EQ(up(), 3U);
  pass(1, 2);
  EXPECT_EQ(up(), 1U);
  EXPECT_FALSE(contact.stale());
}

TEST_F(ContactMonitorTest, HeartbeatsWithoutAMajorityAreLostContactBeforeAnySuspicion) {
  start(5);
  trace(TraceKind::path_degraded, 0, {.text = to_text(PathState::unreachable)});
  pass(1);
  EXPECT_FALSE(contact.stale());
  trace(TraceKind::quorum_result, 0, {.text = to_text(QuorumResult::no_majority)});
  pass(1);
  EXPECT_TRUE(contact.stale());
  trace(TraceKind::path_recovered, 0);
  pass(1, 0);
  EXPECT_FALSE(contact.stale());
}

}  // namespace
}  // namespace starling::agent
