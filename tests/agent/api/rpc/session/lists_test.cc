// Member lists, which a session encodes while they are sent.
#include <set>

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
    fill(f.mirror);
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
  fill(f.mirror);
  ask_for(f, "members");
  std::string request;
  append(request, RequestHeader{.command = "event", .sequence = 10});
  append(request, EventRequest{.name = "e", .payload = {}, .coalesce = false});
  f.session->receive(request);
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::user;
  event.name = "deploy";
  f.session->publish(event, false);
  EXPECT_FALSE(f.events_pending());
  const std::string received = f.await_output();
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
  fill(f.mirror);
  ask_for(f, "members");
  std::string received = f.take();
  for (std::size_t i = 0; i < many / 2; ++i) {
    f.mirror.apply(reaped("member-" + std::to_string(i)));
    f.mirror.apply(joined("new-" + std::to_string(i)));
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
  fill(f.mirror);
  ask_for(f, "members");
  for (std::size_t i = 0; i < many; ++i) f.mirror.apply(reaped("member-" + std::to_string(i)));
  while (!f.session->output().empty()) f.take();
  EXPECT_TRUE(f.session->closing());
  EXPECT_NE(f.log.ring().back().text.find("too slow"), std::string::npos);
}

TEST(RpcSession, FilteredAndHostedListsSelectMembers) {
  RpcSessionFixture f({.hosted = {{.name = "a7"}, {.name = "b7"}}});
  f.greet();
  for (const char* name : {"a7", "b7", "b8"}) f.mirror.apply(joined(name));
  std::string after;
  EXPECT_EQ(list_in(f.request("members-filtered",
                              MembersFilteredRequest{.name = "b.*", .status = "alive", .tags = {}}),
                    after),
            (std::vector<std::string>{"b7", "b8"}));
  ask_for(f, "hosted");
  EXPECT_EQ(list_in(f.take(), after), (std::vector<std::string>{"a7", "b7"}));
}

TEST(RpcSession, SelectsMembersInBatches) {
  RpcSessionFixture f({.hosted = {{.name = "m7"}}});
  f.greet();
  // The table grows until a selection exceeds the time of one batch.
  for (std::size_t size = 1024; size <= 1U << 21 && !f.session->unfinished(); size *= 2) {
    f.take();
    for (std::size_t i = f.mirror.size(); i < size; ++i)
      f.mirror.apply(joined("m" + std::to_string(i)));
    ask_for(f, "hosted");
  }
  EXPECT_TRUE(f.session->unfinished() && f.session->busy());
  EXPECT_EQ(f.session->output(), "");
  std::string after;
  EXPECT_EQ(list_in(f.take(), after), StartedBackend::Names{"m7"});
  EXPECT_FALSE(f.session->busy());
}

}  // namespace
}  // namespace starling::agent
