#include "agent/discovery/dns_answer.h"

#include <set>

#include <gtest/gtest.h>

#include "tests/agent/discovery/ask.h"
#include "tests/agent/discovery/some_members.h"

namespace starling::agent {
namespace {

const IpAddress one = IpAddress::v4(10, 0, 0, 1), two = IpAddress::v4(10, 0, 0, 2),
                six(as_bytes(std::string_view("\x20\x01\x0d\xb8\0\0\0\0\0\0\0\0\0\0\0\x06", 16)));
using All = std::vector<IpAddress>;

class DnsAnswersTest : public ::testing::Test {
 protected:
  Answered ask(const Asked& asked, const DnsAnswers::Requester& requester = {.bytes_max = 1232}) {
    return Answered(answers.answer(question_of(asked), requester));
  }

  SomeMembers members;
  ServiceIndex index{members.mirror, {}};
  node::ViewStatus view;
  DnsAnswers answers{
      members.mirror, index, {.own_name = "me", .seed = 1, .view = [this] { return view; }}};
};

TEST_F(DnsAnswersTest, ServiceQueryReturnsInstancesThatAreUp) {
  members.put("a", {{"svc.web", "8080"}}, MemberStatus::alive, one);
  members.put("b", {{"role", "web"}}, MemberStatus::alive, two);
  members.put("c", {{"svc.web", "8080"}}, MemberStatus::alive, six);
  members.put("d", {{"svc.web", "8080 down"}}, MemberStatus::alive, IpAddress::v4(10, 0, 0, 4));
  members.put("e", {{"svc.web", "8080"}}, MemberStatus::failed, IpAddress::v4(10, 0, 0, 5));
  const Answered v4 = ask({.name = "Web.Service.Starling"});
  EXPECT_EQ(v4.outcome(), DnsOutcome::fine);
  EXPECT_EQ(v4.addresses(), (All{one, two}));
  EXPECT_EQ(v4.records.size(), 2U);
  EXPECT_FALSE(v4.truncated());
  EXPECT_EQ(ask({.name = "web.service.starling", .type = DnsType::aaaa}).addresses(DnsType::aaaa),
            All{six});
}

TEST_F(DnsAnswersTest, SrvQueryReturnsPortsAndTargetAddresses) {
  members.put("a", {{"svc.web", "8080"}}, MemberStatus::alive, one);
  members.put("b", {{"role", "web"}}, MemberStatus::alive, two);  // without a port
  for (const std::string name : {"_web._tcp.service.starling", "web.service.starling"}) {
    const Answered answer = ask({.name = name, .type = DnsType::srv});
    ASSERT_EQ(answer.records.size(), 2U);
    EXPECT_EQ(answer.records[0].port, 8080);
    EXPECT_EQ(answer.records[0].target, "0a000001.addr.starling");
    EXPECT_EQ(answer.records[1].name, "0a000001.addr.starling");
    EXPECT_EQ(answer.records[1].address, one);
  }
  EXPECT_EQ(ask({.name = "0a000001.addr.starling"}).addresses(), All{one});
}

TEST_F(DnsAnswersTest, NodeQueryReturnsLiveMemberIgnoringCase) {
  members.put("Host.One", {}, MemberStatus::alive, one);
  members.put("gone", {}, MemberStatus::failed, two);
  EXPECT_EQ(ask({.name = "Host.One.node.starling"}).addresses(), All{one});
  EXPECT_EQ(ask({.name = "host.oNE.node.starling"}).addresses(), All{one});
  members.put("low", {}, MemberStatus::alive, two);
  EXPECT_EQ(ask({.name = "LOW.node.starling"}).addresses(), All{two});
  EXPECT_EQ(ask({.name = "gone.node.starling"}).outcome(), DnsOutcome::fine);
  EXPECT_TRUE(ask({.name = "gone.node.starling"}).records.empty());
  EXPECT_EQ(ask({.name = "unknown.node.starling"}).outcome(), DnsOutcome::no_such_name);
}

TEST_F(DnsAnswersTest, NegativeAnswersIncludeSoa) {
  members.put("a", {{"svc.web", "8080 down"}});
  const Answered no_data = ask({.name = "web.service.starling"});
  EXPECT_EQ(no_data.outcome(), DnsOutcome::fine);
  EXPECT_TRUE(no_data.records.empty());
  EXPECT_EQ(no_data.authorities, 1);
  const Answered unknown = ask({.name = "other.service.starling"});
  EXPECT_EQ(unknown.outcome(), DnsOutcome::no_such_name);
  EXPECT_EQ(unknown.authorities, 1);
  // These names exist because they have children.
  for (const std::string part : {"", "service.", "node.", "addr.", "_tcp.service."}) {
    EXPECT_EQ(ask({.name = part + "starling"}).outcome(), DnsOutcome::fine) << part;
  }
  EXPECT_EQ(ask({.name = "zz000001.addr.starling"}).outcome(), DnsOutcome::no_such_name);
}

TEST_F(DnsAnswersTest, RefusesNamesOutsideDomain) {
  for (const std::string name : {"example.com", "notstarling", "web.service.starling.com", ""}) {
    const Answered answer = ask({.name = name});
    EXPECT_EQ(answer.outcome(), DnsOutcome::refused) << name;
    EXPECT_EQ(answer.authorities, 0);
  }
}

TEST_F(DnsAnswersTest, TruncatedSubsetIsStablePerClient) {
  for (unsigned i = 0; i < 200; ++i) {
    members.put("m" + std::to_string(i), {{"svc.web", "80"}}, MemberStatus::alive,
                IpAddress::v4(10, 1, 0, static_cast<std::uint8_t>(i)));
  }
  const Asked asked{.name = "web.service.starling", .type = DnsType::srv, .edns_bytes = 4096};
  const DnsAnswers::Requester requester{.address = one, .bytes_max = 1232};
  const Answered first = ask(asked, requester);
  EXPECT_TRUE(first.truncated());
  EXPECT_LE(first.bytes, 1232U);
  EXPECT_GE(first.addresses().size(), 20U);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(ask(asked, requester).addresses(), first.addresses());
  EXPECT_NE(ask(asked, {.address = two, .bytes_max = 1232}).addresses(), first.addresses());

  // An instance that goes down is replaced by exactly one other.
  const IpAddress gone = first.addresses()[7];
  members.put("m" + std::to_string(std::to_integer<int>(gone.bytes()[3])), {{"svc.web", "80 down"}},
              MemberStatus::alive, gone);
  const All after = ask(asked, requester).addresses(), before = first.addresses();
  All both;
  std::ranges::set_intersection(after, before, std::back_inserter(both));
  EXPECT_EQ(after.size(), before.size());
  EXPECT_EQ(both.size(), before.size() - 1);

  // Over TCP all instances fit, and the answer is never truncated.
  const auto whole = answers.answer(question_of(asked), {.address = one, .stream = true});
  Reader in(whole);
  in.skip(2);
  EXPECT_EQ(in.u16() & 0x0200, 0);
  in.skip(2);
  EXPECT_EQ(in.u16(), 199);
}

TEST_F(DnsAnswersTest, WithoutEdnsAnAnswerHas512Bytes) {
  for (unsigned i = 0; i < 100; ++i) {
    members.put("m" + std::to_string(i), {{"role", "web"}}, MemberStatus::alive,
                IpAddress::v4(10, 1, 0, static_cast<std::uint8_t>(i)));
  }
  const Answered answer = ask({.name = "web.service.starling"});
  EXPECT_LE(answer.bytes, 512U);
  EXPECT_TRUE(answer.truncated());
  EXPECT_GT(answer.addresses().size(), 25U);
}

// Clients take the first address.
TEST_F(DnsAnswersTest, ShufflesRecordOrder) {
  for (unsigned i = 0; i < 10; ++i) {
    members.put("m" + std::to_string(i), {{"role", "web"}}, MemberStatus::alive,
                IpAddress::v4(10, 1, 0, static_cast<std::uint8_t>(i)));
  }
  std::set<IpAddress> firsts;
  for (int i = 0; i < 200; ++i) {
    firsts.insert(ask({.name = "web.service.starling"}).records.at(0).address);
  }
  EXPECT_EQ(firsts.size(), 10U);
}

TEST_F(DnsAnswersTest, DeduplicatesSharedAddress) {
  members.put("a", {{"role", "web"}});
  members.put("b", {{"role", "web"}});
  EXPECT_EQ(ask({.name = "web.service.starling"}).records.size(), 1U);
}

TEST_F(DnsAnswersTest, RateLimitedClientIsReferredToTcp) {
  members.put("a", {{"role", "web"}});
  const Asked asked{.name = "web.service.starling"};
  const Answered answer = ask(asked, {.refer_to_stream = true});
  EXPECT_TRUE(answer.truncated());
  EXPECT_EQ(answer.bytes, question_of(asked).size());
}

TEST_F(DnsAnswersTest, ParentsOfDottedNamesExistWithoutRecords) {
  for (int i = 0; i < 2; ++i) members.put("web-1.EC2.internal", {});
  for (const std::string name : {"internal.node.starling", "ec2.internal.node.starling"}) {
    EXPECT_EQ(ask({.name = name}).outcome(), DnsOutcome::fine);
    EXPECT_EQ(ask({.name = name}).addresses(), All{});
  }
  EXPECT_EQ(ask({.name = "c2.internal.node.starling"}).outcome(), DnsOutcome::no_such_name);
  members.reap("web-1.EC2.internal");
  EXPECT_EQ(ask({.name = "internal.node.starling"}).outcome(), DnsOutcome::no_such_name);
}

TEST_F(DnsAnswersTest, IncompleteListDeniesNoName) {
  members.put("a", {{"svc.web", "80"}, {"svc.db", "1 down"}});
  view.incomplete = "full";
  for (const std::string name : {"b.node.starling", "x.service.starling", "db.service.starling"})
    EXPECT_EQ(ask({.name = name}).outcome(), DnsOutcome::server_failure) << name;
  EXPECT_EQ(ask({.name = "web.service.starling"}).addresses(), All{one});
  view.loading = true;
  EXPECT_EQ(ask({.name = "web.service.starling"}).outcome(), DnsOutcome::server_failure);
  EXPECT_EQ(ask({.name = "a.node.starling"}).addresses(), All{one});
}

}  // namespace
}  // namespace starling::agent
