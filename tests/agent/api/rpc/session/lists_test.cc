// Member lists, which a session encodes while they are sent.
#include <set>
#include <thread>

#include <gtest/gtest.h>

#include "agent/api/rpc/members_decoder.h"
#include "tests/agent/api/rpc/session/fixture.h"
#include "tests/node/member/member_event.h"

namespace starling::agent {
namespace {

// Decodes a header and a list, and returns the names. `after` receives the remaining bytes.
std::vector<std::string> list_in(const std::string& bytes, std::string& after) {
  Bytes rest = as_bytes(bytes).subspan(header("", 9).size());
  EXPECT_TRUE(bytes.starts_with(header("", 9)));
  std::vector<std::string> names;
  MembersDecoder decoder;
  EXPECT_TRUE(decoder.feed(rest, [&](MemberInfo&& member) { names.push_back(member.name); }));
  EXPECT_TRUE(decoder.complete());
  after = as_text(rest);
  return names;
}

void ask_for(RpcSessionFixture& f, std::string_view command) {
  std::string bytes;
  append(bytes, RequestHeader{.command = std::string(command), .sequence = 9});
  f.session->receive(bytes);
}

constexpr std::size_t many = 20'000;

void fill(MembersMirror& members) {
  for (std::size_t i = 0; i < many; ++i) members.apply(joined("member-" + std::to_string(i)));
}

// Pending output stays small, however long the list is and however slowly the client reads.
TEST(RpcSession, ListsAreWrittenWhileTheyAreSent) {
  for (const std::size_t piece : {1'000UL, 50'000UL, 1'000'000UL}) {
    RpcSessionFixture f;
    f.greet();
    fill(f.members);
    ask_for(f, "members");
    std::string received;
    std::size_t max_pending = 0;
    while (!f.session->output().empty()) {
      max_pending = std::max(max_pending, f.session->output().size());
      const std::string_view taken = f.session->output().substr(0, piece);
      received += taken;
      f.session->sent(taken.size());
    }
    EXPECT_LT(max_pending, RpcSession::listing_bytes_max + 1024);
    EXPECT_FALSE(f.session->busy());
    std::string after;
    EXPECT_EQ(list_in(received, after).size(), many);
    EXPECT_EQ(after, "");
  }
}

TEST(RpcSession, RecordsAndRequestsWaitForTheListToEnd) {
  RpcSessionFixture f;
  f.greet();
  f.request("stream", StreamRequest{.type = "*"}, 5);
  fill(f.members);
  ask_for(f, "members");
  std::string request;
  append(request, RequestHeader{.command = "event", .sequence = 10});
  append(request, EventRequest{.name = "e", .payload = {}, .coalesce = false});
  f.session->receive(request);
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::user;
  event.name = "deploy";
  f.session->publish(event, false);
  EXPECT_TRUE(f.asked.empty());
  std::string received;
  while (!f.session->output().empty()) received += f.take();
  std::string after;
  EXPECT_EQ(list_in(received, after).size(), many);
  std::string expected = header("", 5);
  append(expected, UserEventRecord{.time = 0, .name = "deploy", .payload = "", .coalesce = false});
  EXPECT_EQ(after, expected + header("", 10));
}

// The count is sent first, so every member must be sent even if it is reaped meanwhile.
TEST(RpcSession, MembersReapedDuringListingAreStillSent) {
  RpcSessionFixture f;
  f.greet();
  fill(f.members);
  ask_for(f, "members");
  std::string received = f.take();
  for (std::size_t i = 0; i < many / 2; ++i) {
    f.members.apply(reaped("member-" + std::to_string(i)));
    f.members.apply(joined("new-" + std::to_string(i)));
  }
  while (!f.session->output().empty()) received += f.take();
  std::string after;
  const std::vector<std::string> names = list_in(received, after);
  EXPECT_EQ(std::set<std::string>(names.begin(), names.end()).size(), many);
  EXPECT_TRUE(std::ranges::all_of(names, [](const auto& n) { return n.starts_with("member-"); }));
}

TEST(RpcSession, SlowClientIsClosedIfListChangesTooMuch) {
  RpcSessionFixture f;
  f.greet();
  fill(f.members);
  ask_for(f, "members");
  for (std::size_t i = 0; i < many; ++i) f.members.apply(reaped("member-" + std::to_string(i)));
  while (!f.session->output().empty()) f.take();
  EXPECT_TRUE(f.session->closing());
  EXPECT_NE(f.log.ring().back().text.find("too slow"), std::string::npos);
}

TEST(RpcSession, FilteredAndHostedListsSelectMembers) {
  RpcSessionFixture f;
  f.greet();
  for (const char* name : {"a7", "b7", "b8"}) f.members.apply(joined(name));
  std::string after;
  EXPECT_EQ(list_in(f.request("members-filtered",
                              MembersFilteredRequest{.name = "b.*", .status = "alive", .tags = {}}),
                    after),
            (std::vector<std::string>{"b7", "b8"}));
  ask_for(f, "hosted");
  EXPECT_EQ(list_in(f.take(), after), (std::vector<std::string>{"a7", "b7"}));
}

TEST(RpcSession, SelectsMembersInBatches) {
  RpcSessionFixture f;
  f.to_the_end = false;
  f.greet();
  constexpr int members = 12;
  for (int i = 0; i < members; ++i) f.members.apply(joined("m" + std::to_string(i)));
  f.backend.hosts_it = [](std::string_view name) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    return name == "m7";
  };
  std::string bytes;
  append(bytes, RequestHeader{.command = "hosted", .sequence = 3});
  EXPECT_EQ(f.ask(bytes), "");
  EXPECT_TRUE(f.session->unfinished());
  EXPECT_TRUE(f.session->busy());
  int batches = 1;
  for (; f.session->unfinished() && batches <= members; ++batches) f.session->continue_work();
  EXPECT_GT(batches, 1);
  const std::string answer = f.take();
  EXPECT_TRUE(answer.starts_with(header("", 3)));
  EXPECT_NE(answer.find("m7"), std::string::npos);
  EXPECT_EQ(answer.find("m8"), std::string::npos);
  EXPECT_FALSE(f.session->busy());
}

}  // namespace
}  // namespace starling::agent
