#include "agent/host/hosting.h"

#include "tests/agent/child_process.h"
#include "tests/agent/engine_fixture.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

// An engine with the local member, two hosted members, and capacity for one more.
struct HostingFixture : EngineFixture {
  std::unique_ptr<Hosting> hosting;

  HostingFixture()
      : EngineFixture("own", {.hosted = {{"one"}, {"two", {{"k", "v"}}}}, .hosted_max = 4}) {
    hosting = std::make_unique<Hosting>(
        *engine, log,
        Hosting::Options{.own_name = "own", .own_advertise = engine->transport().bound()},
        std::vector<HostedSpec>{{"one"}, {"two", {{"k", "v"}}}});
    EXPECT_TRUE(run_until([&] { return members.size() == 3; }));
  }
  // Runs the loop until the request completes. Returns its error.
  template <class Request>
  std::string call(void (Hosting::*method)(const Request&, Hosting::Done), const Request& request) {
    std::optional<std::string> result;
    (hosting.get()->*method)(request, [&](const std::string& error) { result = error; });
    EXPECT_TRUE(run_until([&] { return result.has_value(); }));
    return result.value_or("no response");
  }
  std::string host(const HostMemberRequest& request) { return call(&Hosting::host, request); }
  std::string unhost(const std::string& name) {
    return call(&Hosting::unhost, UnhostMemberRequest{.name = name});
  }
  std::string change_tags(const MemberTagsRequest& request) {
    return call(&Hosting::change_tags, request);
  }
  Tags tags_of(std::string_view name) { return decode_tags(members.find(name)->tags); }
};

TEST(Hosting, MemberCanBeAddedRemovedAndAddedAgain) {
  HostingFixture f;
  EXPECT_EQ(f.hosting->size(), 2U);
  EXPECT_EQ(f.tags_of("two"), (Tags{{"k", "v"}}));
  EXPECT_EQ(f.host({.name = "late", .tags = {{"x", "y"}}, .advertise = "127.0.0.9"}), "");
  EXPECT_TRUE(f.hosting->hosts("late"));
  EXPECT_EQ(f.tags_of("late"), (Tags{{"x", "y"}}));
  const Endpoint own = f.engine->transport().bound();
  EXPECT_EQ(f.members.find("late")->endpoint, (Endpoint{IpAddress::v4(127, 0, 0, 9), own.port}));
  EXPECT_EQ(f.members.find("two")->endpoint, own);
  EXPECT_EQ(f.unhost("late"), "");
  EXPECT_FALSE(f.hosting->hosts("late"));
  EXPECT_EQ(f.members.find("late")->status, MemberStatus::left);
  EXPECT_EQ(f.host({.name = "late", .tags = {}, .advertise = ""}), "");
  EXPECT_EQ(f.members.find("late")->status, MemberStatus::alive);
}

TEST(Hosting, ChangeTagsUpdatesOnlyTheGivenKeys) {
  HostingFixture f;
  EXPECT_EQ(f.change_tags({.member = "two", .tags = {{"a", "1"}}, .delete_tags = {}}), "");
  EXPECT_EQ(f.change_tags({.member = "two", .tags = {{"b", "2"}}, .delete_tags = {"k"}}), "");
  EXPECT_EQ(f.tags_of("two"), (Tags{{"a", "1"}, {"b", "2"}}));
  EXPECT_EQ(f.tags_of("one"), Tags{});
  EXPECT_EQ(
      f.change_tags({.member = "two", .tags = {{"c", std::string(600, 'x')}}, .delete_tags = {}}),
      "Encoded length of tags exceeds limit of 512 bytes");
  EXPECT_EQ(f.change_tags({.member = "two", .tags = {}, .delete_tags = {"a"}}), "");
  EXPECT_EQ(f.tags_of("two"), (Tags{{"b", "2"}}));
  EXPECT_EQ(f.change_tags({.member = "unknown", .tags = {}, .delete_tags = {}}),
            "no member \"unknown\" is hosted here");
}

TEST(Hosting, InvalidRequestsReturnDescriptiveErrors) {
  HostingFixture f;
  EXPECT_EQ(f.host({.name = "one", .tags = {}, .advertise = ""}), "member is already hosted");
  EXPECT_EQ(f.host({.name = "own", .tags = {}, .advertise = ""}), "\"own\" is the local member");
  EXPECT_EQ(f.host({.name = "", .tags = {}, .advertise = ""}), "name is empty");
  EXPECT_EQ(f.host({.name = std::string(1 << 19, 'x'), .tags = {}, .advertise = ""}),
            "name is too long");
  EXPECT_EQ(f.host({.name = "x", .tags = {}, .advertise = "nowhere"}),
            "advertise: \"nowhere\" is not an IP address");
  EXPECT_EQ(f.host({.name = "x", .tags = {{"k", std::string(600, 'x')}}, .advertise = ""}),
            "Encoded length of tags exceeds limit of 512 bytes");
  EXPECT_EQ(f.host({.name = "fourth", .tags = {}, .advertise = ""}), "");
  EXPECT_EQ(f.host({.name = "fifth", .tags = {}, .advertise = ""}),
            "hosted member limit reached; raise -hosted-max");
  EXPECT_EQ(f.unhost("own"), "\"own\" is the local member; use `leave` instead");
  EXPECT_EQ(f.unhost("unknown"), "no member \"unknown\" is hosted here");
  EXPECT_EQ(f.hosting->size(), 3U);
}

TEST(Hosting, LeavingMemberRejectsFurtherRequests) {
  HostingFixture f;
  std::optional<std::string> left;
  f.hosting->unhost({.name = "one"}, [&](const std::string& error) { left = error; });
  EXPECT_TRUE(f.hosting->hosts("one"));
  EXPECT_EQ(f.unhost("one"), "Leave already in progress");
  EXPECT_EQ(f.change_tags({.member = "one", .tags = {}, .delete_tags = {}}),
            "member \"one\" is leaving");
  EXPECT_TRUE(f.run_until([&] { return left.has_value(); }));
  EXPECT_EQ(left, "");
  EXPECT_FALSE(f.hosting->hosts("one"));
}

TEST(Hosting, MemberFailsWhenItsProcessExits) {
  HostingFixture f;
  ChildProcess web, lamp;
  const auto host = [&](const std::string& name, const ChildProcess& process) {
    return f.host({.name = name, .tags = {}, .advertise = "", .pid = process.pid()});
  };
  EXPECT_EQ(host("web", web), "");
  EXPECT_EQ(host("web", lamp), "member is already hosted");
  lamp.end();
  EXPECT_EQ(f.members.find("web")->status, MemberStatus::alive) << "an unrelated process exited";
  const std::uint64_t pid = web.pid();
  web.end();
  EXPECT_TRUE(f.run_until([&] { return f.members.find("web")->status == MemberStatus::failed; }));
  EXPECT_TRUE(f.run_until([&] { return !f.hosting->hosts("web"); }));
  EXPECT_EQ(f.host({.name = "web", .tags = {}, .advertise = "", .pid = pid}),
            "no such process: " + std::to_string(pid));
  EXPECT_EQ(f.members.find("web")->status, MemberStatus::failed);

  // After the member has left, the exit of its process has no effect.
  ChildProcess next;
  EXPECT_EQ(host("web", next), "");
  EXPECT_EQ(f.unhost("web"), "");
  next.end();
  const Instant later = EventLoop::now() + std::chrono::milliseconds(100);
  f.run_until([&] { return EventLoop::now() > later; });
  EXPECT_EQ(f.members.find("web")->status, MemberStatus::left);
}

TEST(Hosting, MemberWithPidFileRejoinsWithNextProcess) {
  const test::TemporaryDirectory directory;
  HostingFixture f;
  ChildProcess first, second;
  const HostedSpec web{
      .name = "web", .tags = {{"a", "1"}}, .advertise = "", .pid_file = directory.path("pid")};
  f.hosting = std::make_unique<Hosting>(
      *f.engine, f.log,
      Hosting::Options{.own_name = "own", .own_advertise = f.engine->transport().bound()},
      std::vector<HostedSpec>{web});
  const auto becomes = [&](MemberStatus status) {
    return f.run_until([&] {
      const auto member = f.members.find("web");
      return member && member->status == status &&
             f.hosting->hosts("web") == (status == MemberStatus::alive);
    });
  };
  EXPECT_EQ(f.hosting->size(), 0U);
  EXPECT_EQ(f.host({.name = "web", .tags = {}, .advertise = ""}),
            "this member is managed through the pid file " + web.pid_file);
  directory.write("pid", std::to_string(first.pid()));
  EXPECT_TRUE(becomes(MemberStatus::alive));
  EXPECT_EQ(f.change_tags({.member = "web", .tags = {{"b", "2"}}, .delete_tags = {}}), "");
  first.end();
  EXPECT_TRUE(becomes(MemberStatus::failed));
  directory.write("pid", std::to_string(second.pid()));
  EXPECT_TRUE(becomes(MemberStatus::alive));
  EXPECT_EQ(f.tags_of("web"), (Tags{{"a", "1"}, {"b", "2"}}));
  second.end();
  EXPECT_TRUE(becomes(MemberStatus::failed));
  EXPECT_EQ(f.unhost("web"), "") << "unhost must succeed while no process is running";
  EXPECT_TRUE(becomes(MemberStatus::left));
  EXPECT_EQ(f.unhost("web"), "no member \"web\" is hosted here");
}

TEST(HostedOptions, ErrorNamesTheInvalidMember) {
  const Hosting::Options options{.own_name = "own",
                                 .own_advertise = {IpAddress::v4(127, 0, 0, 1), 7946}};
  const auto error_of = [&](const HostedSpec& spec) {
    return hosted_options({{"fine"}, spec}, options).error();
  };
  EXPECT_EQ(error_of({"own"}), "hosted member \"own\": name is already used by the agent");
  EXPECT_EQ(error_of({"a", {{"k", std::string(600, 'x')}}}),
            "hosted member \"a\": Encoded length of tags exceeds limit of 512 bytes");
  const auto fine = hosted_options({{"a", {}, "10.0.0.1"}, {"b", {}, "", "/run/b.pid"}}, options);
  ASSERT_TRUE(fine);
  EXPECT_EQ(fine->size(), 1U) << "the member with a pid file must be skipped";
  EXPECT_EQ(fine->front().advertise, (Endpoint{IpAddress::v4(10, 0, 0, 1), 7946}));
}

}  // namespace
}  // namespace starling::agent
