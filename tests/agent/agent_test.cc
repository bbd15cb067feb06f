#include "agent/agent.h"

#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <thread>

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sched.h>
#include <sys/socket.h>

#include "agent/api/rpc/messages.h"
#include "agent/base/dns/addresses.h"
#include "agent/cli/rpc_client.h"
#include "io/thread/core_map.h"
#include "tests/agent/child_process.h"
#include "tests/agent/running_agent.h"
#include "tests/support/own_address.h"
#include "tests/support/temporary_directory.h"
#include "wire/value_scanner.h"

namespace starling::agent {
namespace {

TEST(Agent, TwoAgentsJoinExchangeEventsAndLeave) {
  const test::TemporaryDirectory directory;
  const std::string script = directory.write(
      "h.sh", "echo $SERF_EVENT $SERF_USER_EVENT >> " + directory.path("seen") + "\n");
  RunningAgent a("a", {"-tag", "role=web", "-event-handler", "user:now=sh " + script});
  auto to_a = a.connect();
  ASSERT_TRUE(to_a);
  RunningAgent b("b", {"-join", a.bind});
  auto to_b = b.connect();
  ASSERT_TRUE(to_b);
  EXPECT_TRUE(await_statuses(*to_a, "a:alive b:alive"));
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive"));

  // An event sent on a is streamed on b and runs a's handler.
  ASSERT_TRUE(to_b->stream({.type = "user"}));
  ASSERT_TRUE(to_a->event({.name = "now", .payload = "x", .coalesce = false}));
  const auto record = to_b->next_record(-1);
  ASSERT_TRUE(record && *record);
  EXPECT_NE((*record)->body.find("now"), std::string::npos);

  // Tag changes propagate.
  ASSERT_TRUE(to_a->call(TagsRequest{.tags = {{"x", "1"}}, .delete_tags = {"role"}}));
  EXPECT_TRUE(eventually([&] {
    bool seen = false;
    EXPECT_TRUE(
        to_b->members_filtered({.name = "a", .status = "", .tags = {{"x", "1"}, {"role", ""}}},
                               [&](const MemberInfo&) { seen = true; }));
    return seen;
  }));
  EXPECT_EQ(to_a->stats()->at("tags"), (Tags{{"x", "1"}}));
  EXPECT_EQ(to_a->stats()->at("serf").at("members"), "2");

  EXPECT_TRUE(eventually([&] { return !directory.read("seen").empty(); }));
  EXPECT_EQ(directory.read("seen"), "user now\n");

  ASSERT_TRUE(to_b->call(LeaveRequest{}));
  const std::string printed = b.finish();
  EXPECT_EQ(b.status, 0);
  EXPECT_TRUE(
      printed.starts_with("==> Starting starling agent...\n"
                          "==> Starting starling agent RPC...\n"
                          "==> starling agent running!\n"
                          "                      Node name: 'b'\n"
                          "                      Bind addr: '" +
                          b.bind +
                          "'\n"
                          "                       RPC addr: '" +
                          b.rpc +
                          "'\n"
                          "                      Encrypted: false\n"
                          "                       Snapshot: false\n"
                          "                        Profile: local\n"
                          "    Message Compression Enabled: true\n"
                          "                         Memory: 131072 members max, "))
      << printed;
  EXPECT_NE(printed.find("==> Joining cluster...(replay: false)\n"
                         "    Join completed. Synced with 1 initial agents\n"
                         "\n==> Log data will now stream in as it occurs:\n\n"),
            std::string::npos)
      << printed;
  EXPECT_NE(printed.find("[INFO] serf: EventMemberJoin: b 127.0.0.1"), std::string::npos);
  EXPECT_TRUE(await_statuses(*to_a, "a:alive b:left"));
}

TEST(Agent, InvalidRequestsReturnErrorsAndAgentKeepsRunning) {
  RunningAgent a("a");
  auto client = a.connect();
  ASSERT_TRUE(client);
  EXPECT_EQ(client->call(TagsRequest{.tags = {{"x", std::string(600, 'y')}}, .delete_tags = {}})
                .error()
                .text,
            "Encoded length of tags exceeds limit of 512 bytes: 607 are needed; remove or shorten "
            "tags, or move large values to the KV store");
  EXPECT_EQ(client->event({.name = "e", .payload = std::string(600, 'x'), .gossip = "count"})
                .error()
                .text,
            "user event exceeds configured limit of 512 bytes before encoding");
  EXPECT_EQ(client->event({.name = "e", .payload = std::string(20000, 'x')}).value_or("failed"), "")
      << "the limit does not apply to sender logs without Serf members";
  EXPECT_EQ(client->call(JoinRequest{.existing = {"127.0.0.1:1"}, .replay = false}).error().text,
            "1 error occurred:\n\t* Failed to join 127.0.0.1: dial tcp 127.0.0.1:1: connect: "
            "connection refused\n\n");
  EXPECT_TRUE(client->call(ForceLeaveRequest{.node = "unknown", .prune = false}));
  EXPECT_EQ(statuses(*client), "a:alive");
}

// Encoders for every RPC command except `leave`.
std::vector<std::function<void(std::string& out, std::uint64_t sequence)>> all_requests() {
  std::vector<std::function<void(std::string&, std::uint64_t)>> all;
  const auto bare = [&](std::string command) {
    all.push_back([command = std::move(command)](std::string& out, std::uint64_t sequence) {
      append(out, RequestHeader{.command = command, .sequence = sequence});
    });
  };
  const auto with = [&](std::string command, const auto& body) {
    all.push_back([command = std::move(command), body](std::string& out, std::uint64_t sequence) {
      append(out, RequestHeader{.command = command, .sequence = sequence});
      append(out, body);
    });
  };
  for (const char* const command : {"members", "hosted", "list-keys", "stats"}) bare(command);
  for (const char* const command : {"install-key", "use-key", "remove-key"}) {
    with(command, KeyRequestBody{.key = "AAAAAAAAAAAAAAAAAAAAAA=="});
  }
  with("handshake", HandshakeRequest{.version = 1});
  with("auth", AuthRequest{.key = ""});  // a wrong key would be throttled
  with("event", EventRequest{.name = "e", .payload = "x", .coalesce = true});
  with("force-leave", ForceLeaveRequest{.node = "unknown", .prune = false});
  with("join", JoinRequest{.existing = {"127.0.0.1:1"}, .replay = false});
  with("members-filtered", MembersFilteredRequest{.name = "a", .status = "", .tags = {}});
  with("query", QueryRequest{.name = "q",
                             .payload = {},
                             .nodes = {},
                             .tags = {},
                             .timeout_ns = 20'000'000,
                             .want_acks = true});
  with("respond", RespondRequest{.id = 1, .payload = {}});
  with("stream", StreamRequest{.type = "*"});
  with("monitor", MonitorRequest{.log_level = "trace"});
  with("stop", StopRequest{.stop = 1});
  with("tags", TagsRequest{.tags = {{"t", "1"}}, .delete_tags = {}});
  with("check-update", CheckUpdateRequest{.id = "x", .status = "passing", .output = ""});
  with("host-member", HostMemberRequest{.name = "h", .tags = {}, .advertise = ""});
  with("unhost-member", UnhostMemberRequest{.name = "unknown"});  // a real leave takes 1 s
  with("member-tags", MemberTagsRequest{.member = "h", .tags = {{"t", "1"}}, .delete_tags = {}});
  with("get-coordinate", CoordinateRequest{.node = "a"});
  with("explain", ExplainRequest{.node = "a"});
  with("trace-event", TraceEventRequest{.name = "e", .sample = 5});
  with("kv", KvRequest{.operation = "set", .key = "k", .value = "v"});
  return all;
}

// The requests are pipelined, so each starts as soon as the previous one completes. Their order
// makes every command follow every command, including itself, once.
TEST(Agent, RespondsToEveryPairOfPipelinedRequests) {
  RunningAgent a("a");
  auto client = a.connect();
  ASSERT_TRUE(client);
  const auto all = all_requests();
  std::string requests;
  std::uint64_t sequence = 0;
  append(requests, RequestHeader{.command = "handshake", .sequence = ++sequence});
  append(requests, HandshakeRequest{.version = 1});
  for (std::size_t i = 0; i < all.size(); ++i) {
    all[i](requests, ++sequence);
    for (std::size_t j = i + 1; j < all.size(); ++j) {
      all[i](requests, ++sequence);
      all[j](requests, ++sequence);
    }
  }
  all[0](requests, ++sequence);

  const io::File socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port =
      htons(static_cast<std::uint16_t>(std::stoi(a.rpc.substr(a.rpc.find(':') + 1))));
  ASSERT_EQ(connect(socket.descriptor(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  std::thread sender([&] {
    send(socket.descriptor(), requests.data(), requests.size(), MSG_NOSIGNAL);
    shutdown(socket.descriptor(), SHUT_WR);
  });
  std::string responses;
  std::vector<char> buffer(1 << 16);
  for (ssize_t count = 1; count > 0;) {
    count = recv(socket.descriptor(), buffer.data(), buffer.size(), 0);
    if (count > 0) responses.append(buffer.data(), static_cast<std::size_t>(count));
  }
  sender.join();
  std::set<std::uint64_t> answered;
  for (std::string_view rest = responses; !rest.empty();) {
    ValueScanner scanner;
    const auto value = scanner.scan(as_bytes(rest));
    ASSERT_TRUE(value && scanner.complete()) << "truncated response after " << answered.size();
    ResponseHeader header;
    if (rest.starts_with("\x82\xa5"
                         "Error")) {
      ASSERT_TRUE(decode_into(as_bytes(rest.substr(0, *value)), header));
      answered.insert(header.sequence);
    }
    rest.remove_prefix(*value);
  }
  EXPECT_EQ(answered.size(), sequence);
  EXPECT_TRUE(client->stats()) << "the agent stopped responding";
}

TEST(Agent, StartupErrorsNameTheCause) {
  RunningAgent first("a");
  ASSERT_TRUE(first.connect());
  const auto error_of = [](std::vector<std::string> arguments) {
    std::ostringstream out;
    auto loaded = load_config(arguments);
    EXPECT_TRUE(loaded) << loaded.error().text;
    Agent agent(std::move(*loaded), arguments, out);
    EXPECT_EQ(agent.run(), 1);
    EXPECT_FALSE(out.str().contains(agent.start_error())) << "the caller prints it";
    return "==> " + agent.start_error() + "\n";
  };
  const std::string other_rpc = "127.0.0.1:0", other_bind = other_rpc;
  const std::string busy = error_of({"-node", "b", "-bind", first.bind, "-rpc-addr", other_rpc});
  EXPECT_TRUE(busy.starts_with("==> Failed to start the starling agent: ")) << busy;
  EXPECT_NE(busy.find(first.bind), std::string::npos) << busy;
  EXPECT_NE(busy.find("address already in use"), std::string::npos) << busy;
  EXPECT_EQ(error_of({"-node", "b", "-bind", other_bind, "-rpc-addr", first.rpc}),
            "==> Error starting RPC listener: listen tcp " + first.rpc +
                ": bind: address already in use\n");
  EXPECT_EQ(error_of({"-node", "b", "-bind", other_bind, "-keyring-file", "/nope"}),
            "==> Failed to setup the starling agent: stat /nope: no such file or directory\n");
  EXPECT_EQ(error_of({"-node", "b", "-bind", other_bind, "-encrypt", "MTIz"}),
            "==> Failed to start the starling agent: key size must be 16, 24 or 32 bytes\n");
  EXPECT_EQ(error_of({"-node", "b", "-bind", other_bind, "-protocol", "9"}),
            "==> Failed to start the starling agent: Protocol version '9' too high. Must be in "
            "range: [2, 5]\n");
  EXPECT_EQ(
      error_of({"-node", "b", "-bind", other_bind, "-tag", "x=" + std::string(600, 'y')}),
      "==> Failed to start the starling agent: Encoded length of tags exceeds limit of 512 "
      "bytes: 607 are needed; remove or shorten tags, or move large values to the KV store\n");
  EXPECT_EQ(error_of({"-node", "b", "-bind", other_bind, "-host-members", "/nope"}),
            "==> Failed to setup the starling agent: host_members: open /nope: no such file or "
            "directory\n");
  EXPECT_EQ(error_of({"-node", "b", "-bind", other_bind, "-snapshot", "/nope/s"}),
            "==> Failed to start the starling agent: failed to open snapshot: open /nope/s: no "
            "such file or directory\n");
  EXPECT_EQ(error_of({"-node", "x-0002", "-bind", other_bind, "-host-members", "x:3"}),
            "==> Failed to start the starling agent: hosted member \"x-0002\": name is "
            "already used by the agent\n");
  EXPECT_EQ(
      error_of({"-node", "b", "-bind", other_bind, "-host-members", "x:3", "-hosted-max", "3"}),
      "==> Failed to start the starling agent: hosted_max=3 is too small for 3 hosted members "
      "plus the local member\n");
  EXPECT_EQ(
      error_of(
          {"-node", "b", "-bind", other_bind, "-host-members", "x:30000", "-members-max=16384"}),
      "==> Failed to start the starling agent: members_max=16384 is too small for 30000 hosted "
      "members plus the local member\n");
  EXPECT_EQ(
      error_of({"-node", "b", "-bind", other_bind, "-rpc-addr", other_rpc, "-join", "127.0.0.1:1"}),
      "==> 1 error occurred:\n\t* Failed to join 127.0.0.1: dial tcp 127.0.0.1:1: connect: "
      "connection refused\n\n\n");
}

// Peers see hosted members as ordinary members. Each can be added, changed and removed
// individually, and all of them leave with the agent.
TEST(Agent, PeersSeeHostedMembersJoinChangeAndLeave) {
  const test::TemporaryDirectory directory;
  const std::string file =
      directory.write("hosted", R"([{"name":"h1","tags":{"k":"v"}},{"name":"h2"}])");
  RunningAgent a("a", {"-host-members", file});
  auto to_a = a.connect();
  ASSERT_TRUE(to_a);
  RunningAgent b("b", {"-join", a.bind});
  auto to_b = b.connect();
  ASSERT_TRUE(to_b);
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive h1:alive h2:alive"));

  EXPECT_TRUE(to_a->call(HostMemberRequest{.name = "h3", .tags = {{"x", "y"}}, .advertise = ""}));
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive h1:alive h2:alive h3:alive"));
  EXPECT_EQ(to_a->call(HostMemberRequest{.name = "b", .tags = {}, .advertise = ""}).error().text,
            "name is in use by another live member");
  EXPECT_TRUE(
      to_a->call(MemberTagsRequest{.member = "h1", .tags = {{"n", "1"}}, .delete_tags = {"k"}}));
  EXPECT_TRUE(
      to_a->call(MemberTagsRequest{.member = "a", .tags = {{"own", "1"}}, .delete_tags = {}}));
  std::vector<std::string> hosted;
  EXPECT_TRUE(to_a->hosted([&](const MemberInfo& member) {
    hosted.push_back(member.name + std::to_string(member.tags.size()));
    EXPECT_EQ(member.tags.contains("k"), false);
  }));
  EXPECT_EQ(hosted, (std::vector<std::string>{"h11", "h20", "h31"}));
  EXPECT_EQ(to_a->stats()->at("tags"), (Tags{{"own", "1"}}));
  EXPECT_EQ(to_a->stats()->at("starling").at("hosted"), "4");

  EXPECT_TRUE(to_a->call(UnhostMemberRequest{.name = "h2"}));
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive h1:alive h2:left h3:alive"));
  ASSERT_TRUE(to_a->call(LeaveRequest{}));
  EXPECT_TRUE(await_statuses(*to_b, "a:left b:alive h1:left h2:left h3:left"));
  EXPECT_NE(a.finish().find("\n                 Hosted members: 2\n"), std::string::npos);
}

// When its process exits, peers see the member as failed, not left. A member with a pid file
// rejoins with the next process.
TEST(Agent, HostedMemberFailsWhenItsProcessExits) {
  const test::TemporaryDirectory directory;
  const std::string file =
      directory.write("hosted", R"([{"name":"db","tags":{"k":"v"},"pid_file":")" +
                                    directory.path("db.pid") + "\"}]");
  RunningAgent a("a", {"-host-members", file});
  auto to_a = a.connect();
  ASSERT_TRUE(to_a);
  RunningAgent b("b", {"-join", a.bind});
  auto to_b = b.connect();
  ASSERT_TRUE(to_b);
  ChildProcess web, db;
  EXPECT_TRUE(
      to_a->call(HostMemberRequest{.name = "web", .tags = {}, .advertise = "", .pid = web.pid()}));
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive web:alive"));
  directory.write("db.pid", std::to_string(db.pid()) + "\n");
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive db:alive web:alive"));
  web.end();
  db.end();
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive db:failed web:failed"));
  EXPECT_EQ(
      to_a->call(HostMemberRequest{.name = "web", .tags = {}, .advertise = "", .pid = 1U << 31})
          .error()
          .text,
      "no such process: 2147483648");
  const ChildProcess next;
  directory.write("db.pid", std::to_string(next.pid()) + "\n");
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive db:alive web:failed"));
}

// The snapshot alone is enough to rejoin the cluster with a higher incarnation and without
// delivering an event twice.
TEST(Agent, RejoinsFromSnapshotAfterRestart) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("snapshot");
  RunningAgent a("a");
  auto to_a = a.connect();
  ASSERT_TRUE(to_a);
  // Use a private address: another process could take a port on 127.0.0.1 between the two runs.
  std::string bind = format_endpoint({test::own_address(), 0});
  {
    RunningAgent b("b", {"-snapshot", path, "-join", a.bind, "-bind", bind});
    bind = b.bind;
    auto to_b = b.connect();
    ASSERT_TRUE(to_b);
    // events from before the join are not delivered
    EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive"));
    EXPECT_TRUE(await_statuses(*to_a, "a:alive b:alive"));
    ASSERT_TRUE(to_b->stream({.type = "user"}));
    ASSERT_TRUE(to_a->event({.name = "once", .payload = "x", .coalesce = false}));
    const auto record = to_b->next_record(-1);
    ASSERT_TRUE(record && *record);
    ASSERT_TRUE(to_b->call(LeaveRequest{}));
    EXPECT_NE(b.finish().find("                       Snapshot: true\n"), std::string::npos);
  }
  const std::string text = directory.read("snapshot");
  EXPECT_NE(text.find("alive: a " + a.bind + "\n"), std::string::npos) << text;
  EXPECT_NE(text.find("event-clock: 1\n"), std::string::npos) << text;
  EXPECT_NE(text.find("\nleave\n"), std::string::npos) << text;
  EXPECT_TRUE(await_statuses(*to_a, "a:alive b:left"));

  RunningAgent b("b", {"-snapshot", path, "-rejoin", "-bind", bind});
  auto to_b = b.connect();
  ASSERT_TRUE(to_b);
  EXPECT_TRUE(await_statuses(*to_b, "a:alive b:alive"));
  EXPECT_TRUE(await_statuses(*to_a, "a:alive b:alive"));
  const auto stats = to_b->stats();
  ASSERT_TRUE(stats);
  EXPECT_GT(std::stoul(stats->at("starling").at("incarnation")), 64U);
  EXPECT_EQ(stats->at("starling").at("user_events"), "0");
  EXPECT_EQ(stats->at("serf").at("coordinate_resets"), "0");

  // Both agents have network coordinates.
  EXPECT_TRUE(eventually([&] {
    const auto coordinate = to_b->coordinate({.node = "a"});
    return coordinate && coordinate->has_value();
  }));
  EXPECT_TRUE(to_b->coordinate({.node = "b"})->has_value());
  EXPECT_FALSE(to_b->coordinate({.node = "unknown"})->has_value());
}

// Returns true if the CPU affinity of any shard thread differs from the calling thread's.
bool shards_are_pinned() {
  cpu_set_t ours;
  EXPECT_EQ(::sched_getaffinity(0, sizeof ours, &ours), 0);
  bool bound = false;
  std::size_t shards = 0;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    std::getline(std::ifstream(task.path() / "comm"), name);
    if (!name.starts_with("shard ")) continue;
    cpu_set_t cores;
    const int id = std::stoi(task.path().filename());
    EXPECT_EQ(::sched_getaffinity(id, sizeof cores, &cores), 0);
    bound = bound || !CPU_EQUAL(&cores, &ours);
    ++shards;
  }
  EXPECT_EQ(shards, 2U);
  return bound;
}

// Pinning is opt-in because two agents on one host would pin their shards to the same cores.
TEST(Agent, PinsShardsOnlyWithPinShardsFlag) {
  {
    RunningAgent a("a", {"-shards", "2"});
    ASSERT_TRUE(a.connect());
    EXPECT_FALSE(shards_are_pinned());
  }
  RunningAgent a("a", {"-shards", "2", "-pin-shards"});
  ASSERT_TRUE(a.connect());
  EXPECT_EQ(shards_are_pinned(), io::CoreMap().count() > 1);
}

TEST(Agent, TagsFileSurvivesARestart) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("tags.json");
  {
    RunningAgent a("a", {"-tags-file", path, "-detect", "1s"});
    auto client = a.connect();
    ASSERT_TRUE(client);
    ASSERT_TRUE(client->call(TagsRequest{.tags = {{"k", "v"}}, .delete_tags = {}}));
    EXPECT_EQ(client->stats()->at("tags"), (Tags{{"detect", "1s"}, {"k", "v"}}));
  }
  EXPECT_EQ(directory.read("tags.json"), "{\n  \"k\": \"v\"\n}");
  // Tags derived from the configuration are not stored in the file, so they can change.
  RunningAgent a("a", {"-tags-file", path, "-detect", "2s"});
  auto client = a.connect();
  ASSERT_TRUE(client);
  EXPECT_EQ(client->stats()->at("tags"), (Tags{{"detect", "2s"}, {"k", "v"}}));
}

}  // namespace
}  // namespace starling::agent
