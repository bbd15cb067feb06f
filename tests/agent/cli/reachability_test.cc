#include "node/member/mirror/mirror.h"
#include "tests/agent/cli/replay.h"
#include "tests/node/member/member_event.h"

namespace starling::agent::cli {
namespace {

TEST(ReachabilityCommand, MatchesSerfRecording) {
  expect_as_recorded("cli:reach", reachability_command());
  // The verbose output contains timings, so it cannot be compared exactly.
  const nlohmann::json exchange = rpc_exchange("cli:reach_v");
  const auto start = std::chrono::steady_clock::now();
  const Outcome outcome = replay(exchange, reachability_command());
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  EXPECT_EQ(outcome.status, 0);
  EXPECT_TRUE(
      outcome.out.starts_with("Total members: 3, live members: 3\n"
                              "Starting reachability test...\n"
                              "\tAck from 'a'\n"));
  const std::string label = "\nQuery time: ";
  const std::size_t at = outcome.out.find(label);
  ASSERT_NE(at, std::string::npos);
  EXPECT_LE(std::stod(outcome.out.substr(at + label.size())), took.count() + 0.01);
  EXPECT_TRUE(outcome.out.ends_with(" sec\nSuccessfully contacted all live nodes\n"));
}

// Runs the command with members a and b alive and c failed. `acks` names the members that ack.
Outcome run_with_acks(const std::vector<std::string>& acks) {
  MembersMirror members;
  members.apply(joined("a"));
  members.apply(joined("b"));
  members.apply(member_event("c", MemberStatus::failed, MemberEventKind::failed));
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  append(bytes, ResponseHeader{.error = "", .sequence = 2});
  append_members_header(bytes, 3);
  for (MembersMirror::Listing listing = members.list(); listing.left() > 0;) {
    append(bytes, listing.next());
  }
  append(bytes, ResponseHeader{.error = "", .sequence = 3});
  for (const std::string& from : acks) {
    append(bytes, ResponseHeader{.error = "", .sequence = 3});
    append(bytes, QueryRecord{.from = from, .payload = {}, .type = "ack"});
  }
  append(bytes, ResponseHeader{.error = "", .sequence = 3});
  append(bytes, QueryRecord{.from = {}, .payload = {}, .type = "done"});
  OneShotServer server(bytes, SIZE_MAX);
  return run_command(reachability_command(), {"-rpc-addr=" + server.address()});
}

TEST(ReachabilityCommand, ListsLiveMembersWithoutAck) {
  const Outcome outcome = run_with_acks({"a"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_TRUE(
      outcome.out.starts_with("Total members: 3, live members: 2\nStarting reachability test...\n"
                              "Received less acks than live nodes! Missing acks from:\n\tb\n"));
  EXPECT_EQ(std::ranges::count(outcome.out, '*'), 5);
}

TEST(ReachabilityCommand, ListsAcksFromNonLiveMembers) {
  const Outcome outcome = run_with_acks({"a", "b", "c"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_NE(
      outcome.out.find("Received more acks than live nodes! Acks from non-live nodes:\n\tc\n"),
      std::string::npos);
}

TEST(ReachabilityCommand, ReportsDuplicateAcks) {
  const Outcome outcome = run_with_acks({"a", "a"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_NE(outcome.out.find("Duplicate response from 'a'\n"), std::string::npos);
  EXPECT_NE(outcome.out.find("Successfully contacted all live nodes\n"), std::string::npos);
}

}  // namespace
}  // namespace starling::agent::cli
