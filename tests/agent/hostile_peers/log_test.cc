// Floods an agent with every input that produces a log line, and checks that the log stays bounded.
#include <filesystem>
#include <functional>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <thread>

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include "agent/api/rpc/messages.h"
#include "io/file.h"
#include "tests/agent/agent_thread.h"
#include "tests/agent/hostile_peers/messages.h"
#include "tests/support/temporary_directory.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;

std::string query_datagram(std::string_view name, int number, const std::string& payload,
                           const std::string& filters = "\x90") {
  const auto unique = static_cast<std::uint64_t>(number);
  return serf(SerfType::query, map({{"Addr", text(address)},
                                    {"Filters", filters},
                                    {"Flags", u64(0)},
                                    {"ID", u64(unique)},
                                    {"LTime", u64(10 + unique)},
                                    {"Name", text(name)},
                                    {"Payload", text(payload)},
                                    {"Port", u64(1)},
                                    {"RelayFactor", u64(0)},
                                    {"SourceNode", text("x")},
                                    {"Timeout", i64(1'000'000'000)}}));
}
std::string event_datagram(std::string_view name, int number) {
  return serf(SerfType::user_event, map({{"CC", no},
                                         {"LTime", u64(10 + static_cast<std::uint64_t>(number))},
                                         {"Name", text(name)},
                                         {"Payload", nil}}));
}

// A complete agent on its own thread, and an untrusted sender that targets its ports.
class LoggingAgent {
 public:
  LoggingAgent() {
    EXPECT_TRUE(rpc_.open());
    ask("handshake", agent::HandshakeRequest{.version = 1});
  }
  // Waits for the suppression summaries, stops the agent, and returns its output.
  std::string end() {
    std::this_thread::sleep_for(1500ms);
    ask("leave");
    return agent_.finish();
  }

  void datagram(std::string_view bytes) {
    send_datagram(bytes);
    // The kernel's receive queue holds a few hundred datagrams. Pace the sender so that none is
    // lost.
    if (++datagrams_ % 64 == 0) await_engine();
  }
  void stream(std::string_view bytes) { send_and_drain(dial(agent_.bind), bytes); }
  void rpc_client(std::string_view bytes) { send_and_drain(dial(agent_.rpc), bytes); }

  // Sends an RPC request and reads the start of the response.
  template <class... Body>
  void ask(const char* command, const Body&... body) {
    std::string bytes;
    append(bytes, agent::RequestHeader{.command = command, .sequence = ++sequence_});
    (append(bytes, body), ...);
    static_cast<void>(send(rpc_.descriptor(), bytes.data(), bytes.size(), MSG_NOSIGNAL));
    std::array<char, 65536> buffer;
    static_cast<void>(recv(rpc_.descriptor(), buffer.data(), buffer.size(), 0));
  }

  // Waits until the agent has processed all input so far. The stats arrive after all earlier
  // events.
  void settle() {
    await_engine();
    ask("stats");
  }
  // Waits until the handlers of all events so far have run. Handlers run sequentially.
  void await_handlers(int number) {
    datagram(event_datagram("last", number));
    EXPECT_TRUE(
        agent::eventually([&] { return std::filesystem::exists(directory_.path("last")); }));
  }

 private:
  static sockaddr_in address_of(const std::string& host_port) {
    const int port = std::stoi(host_port.substr(host_port.find(':') + 1));
    sockaddr_in target_address{};
    target_address.sin_family = AF_INET;
    target_address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    target_address.sin_port = htons(static_cast<std::uint16_t>(port));
    return target_address;
  }
  static io::File dial(const std::string& host_port) {
    io::File socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in target_address = address_of(host_port);
    if (connect(socket.descriptor(), reinterpret_cast<const sockaddr*>(&target_address),
                sizeof target_address) != 0) {
      socket.close();
    }
    return socket;
  }
  // Sends `bytes` and waits until the peer closes the connection.
  static void send_and_drain(const io::File& socket, std::string_view bytes) {
    static_cast<void>(send(socket.descriptor(), bytes.data(), bytes.size(), MSG_NOSIGNAL));
    shutdown(socket.descriptor(), SHUT_WR);
    std::array<char, 4096> buffer;
    while (recv(socket.descriptor(), buffer.data(), buffer.size(), 0) > 0) {
    }
  }
  void send_datagram(std::string_view bytes) {
    const sockaddr_in target_address = address_of(agent_.bind);
    static_cast<void>(sendto(udp_.descriptor(), bytes.data(), bytes.size(), 0,
                             reinterpret_cast<const sockaddr*>(&target_address),
                             sizeof target_address));
  }
  // The engine acks a ping only after it has read all earlier datagrams.
  void await_engine() {
    std::array<char, 2048> buffer;
    while (recv(udp_.descriptor(), buffer.data(), buffer.size(), MSG_DONTWAIT) > 0) {
    }
    send_datagram(message(MessageType::ping, map({{"Node", text("me")}, {"SeqNo", u64(1)}})));
    pollfd answer{.fd = udp_.descriptor(), .events = POLLIN, .revents = 0};
    ASSERT_EQ(poll(&answer, 1, 60'000), 1) << "the engine did not respond";
  }

  const TemporaryDirectory directory_;
  agent::AgentThread agent_{{"-node", "me", "-profile", "local", "-io", "sockets", "-log-level",
                             "trace", "-event-handler", "user:fails=false", "-event-handler",
                             "user:last=touch " + directory_.path("last")}};
  io::File rpc_ = dial(agent_.rpc), udp_{::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
  std::uint64_t sequence_ = 0;
  std::size_t datagrams_ = 0;
};

constexpr int times_refused = 300;

// An input with which a peer or an RPC client can trigger any number of log lines. Not covered:
// wrong tokens, which are throttled (see the RpcServer tests), and lines that need keys or hosted
// members (KeyManager, NameConflictResolver and Hosting use the same limiter).
struct LogTrigger {
  std::string_view kind;  // the kind named in the suppression summary
  std::string_view line;  // a substring of each line
  unsigned lines_per_second;
  std::function<void(LoggingAgent&, int number)> trigger;
  int times = lines_per_second > 100 ? 3000 : times_refused;
};

std::vector<LogTrigger> log_triggers() {
  constexpr unsigned few = agent::LogLimiter::refused_lines_max;
  constexpr unsigned lots = agent::LogLimiter::routine_lines_max;
  constexpr unsigned singles = 50;  // further user events are logged as a sum
  const auto datagram = [](auto bytes_of) {
    return [bytes_of](LoggingAgent& target, int number) { target.datagram(bytes_of(number)); };
  };
  const std::string too_much(2000, 'x');
  const std::string key_of_three =
      "\x06\x81\xa3Key\xa3"
      "abc";
  // The queries' Lamport times must increase. An input that also triggers another entry's kind of
  // line comes after that entry.
  return {
      // Lamport times from 1 on leave no gap that would hold the events back.
      {"event-received", "agent: Received event: user-event: flood", singles,
       datagram([](int number) {
         return event_datagram("flood-" + std::to_string(number), number - 9);
       })},
      {"query-seen", "serf: messageQueryType: seen", lots,
       datagram([](int number) { return query_datagram("seen", number, ""); })},
      {"packet-dropped", "memberlist: Packet rejected", few,
       datagram([](int) { return std::string("\x07\x80"); })},
      {"message-dropped", "memberlist: Message rejected", few,
       datagram([](int) { return std::string("\x08\x63"); })},
      {"alive-ignored", "memberlist: Ignoring an alive message", few,
       datagram([](int) { return alive(text("\x01"), "short"); })},
      {"conflict", "serf: Name conflict for 'twice'", few, datagram([](int number) {
         return alive(good_versions, "twice", number == 0 ? address : "\x7f\x00\x00\x03"s);
       })},
      {"refuted", "memberlist: Refuting a message about the local member", lots,
       datagram([](int number) {
         return message(MessageType::suspect,
                        map({{"From", text("x")},
                             {"Incarnation", u64((1u << 31) + static_cast<std::uint64_t>(number))},
                             {"Node", text("me")}}));
       })},
      {"member-event", "serf: EventMemberJoin: many-", lots,
       datagram([](int number) { return alive(good_versions, "many-" + std::to_string(number)); })},
      {"stream-failed", "memberlist: Stream with", few,
       [](LoggingAgent& target, int) { target.stream("\x63"); }},
      {"query-unhandled", "serf: Unhandled internal query 'sense'", few,
       datagram([](int number) { return query_datagram("_serf_sense", 4'000 + number, ""); })},
      {"key-query", "serf: Received list-keys query", lots, datagram([](int number) {
         return query_datagram("_serf_list-keys", 5'000 + number, "\x06\x80");
       })},
      {"query-filter", "serf: failed to filter query regex", few, datagram([](int number) {
         return query_datagram(
             "load", 10'000 + number, "",
             "\x91" + text("\x01" + map({{"Expr", text("((")}, {"Tag", text("role")}})));
       })},
      {"key-request", "serf: Failed to decode key request", few, datagram([](int number) {
         return query_datagram("_serf_use-key", 20'000 + number, "\x06\xc0");
       })},
      {"key-request", "serf: No keyring to modify", few, datagram([=](int number) {
         return query_datagram("_serf_install-key", 30'000 + number, key_of_three);
       })},
      {"vote-query", "serf: Got conflict resolution query", lots,
       datagram([](int number) { return query_datagram("_serf_conflict", 50'000 + number, "x"); })},
      {"script-failed", "agent: Error invoking script 'false'", few,
       [](LoggingAgent& target, int number) {
         target.datagram(event_datagram("fails", 10'000 + number));
         if (number + 1 == times_refused) target.await_handlers(10'000 + times_refused);
       }},
      {"event-dropped", "serf: received old event", few, datagram([](int number) {
         return event_datagram("old-" + std::to_string(number), number == 0 ? 1 << 30 : 0);
       })},
      {"rpc-client-accepted", "agent.ipc: Accepted client", few,
       [](LoggingAgent& target, int) { target.rpc_client(""); }},
      {"rpc-client-closed", "agent.ipc: closing client", few,
       [](LoggingAgent& target, int) { target.rpc_client("\xc1"); }},
      {"event-request", "agent: Requesting user event send: asked", singles,
       [=](LoggingAgent& target, int) {
         // Too large to be broadcast, so it has no other effect.
         target.ask("event", agent::EventRequest{
                                 .name = "asked" + too_much, .payload = {}, .gossip = "count"});
       }},
      {"force-leave", "agent: Force leaving node: unknown", lots,
       [](LoggingAgent& target, int) {
         target.ask("force-leave", agent::ForceLeaveRequest{.node = "unknown", .prune = false});
       },
       10},  // each response waits for the broadcast
      {"query-request-failed", "agent: failed to start user query", few,
       [=](LoggingAgent& target, int) {
         agent::QueryRequest large;
         large.name = "large";
         large.payload = too_much;
         target.ask("query", large);
       }},
      {"join", "agent: joining: []", lots,
       [](LoggingAgent& target, int) { target.ask("join", agent::JoinRequest{}); }},
  };
}

TEST(HostilePeers, LogStaysBoundedUnderFloods) {
  LoggingAgent target;
  std::map<std::string_view, std::size_t> triggered;
  std::map<std::string_view, double> seconds;
  for (const LogTrigger& one : log_triggers()) {
    const Instant start = agent::EventLoop::now();
    for (int i = 0; i < one.times; ++i) {
      one.trigger(target, i);
      // A query that overflows the filter queue counts as a reached limit, not as this kind.
      if (one.kind == "query-filter") target.settle();
    }
    target.settle();
    triggered[one.kind] += static_cast<std::size_t>(one.times);
    seconds[one.kind] += std::chrono::duration<double>(agent::EventLoop::now() - start).count();
  }
  const std::string log = target.end();
  std::map<std::string, std::size_t> suppressed;
  std::map<std::string_view, std::size_t> written;
  std::istringstream lines(log);
  for (std::string line; std::getline(lines, line);) {
    constexpr std::string_view before = "agent: Suppressed ", after = " log lines: kind=";
    if (const auto at = line.find(before); at != std::string::npos) {
      suppressed[line.substr(line.find(after) + after.size())] +=
          std::stoul(line.substr(at + before.size()));
    }
    for (const auto& [kind, sum] : {std::pair("event-received", "Received further user events"),
                                    std::pair("event-request", "Requested further user events")}) {
      if (line.contains(sum)) suppressed[kind] += std::stoul(line.substr(line.rfind('=') + 1));
    }
    std::set<std::string_view> counted;
    for (const LogTrigger& one : log_triggers()) {
      if (line.find(one.line) == std::string::npos || !counted.insert(one.kind).second) continue;
      ++written[one.kind];
    }
  }
  for (const LogTrigger& one : log_triggers()) {
    SCOPED_TRACE(one.kind);
    const std::size_t logged = written[one.kind], rest = suppressed[std::string(one.kind)];
    EXPECT_GE(2 * logged, std::min(triggered[one.kind], std::size_t{one.lines_per_second}))
        << "too few lines were triggered";
    // A slow machine may not reach a thousand lines per second.
    const bool flooded =
        static_cast<double>(triggered[one.kind]) > (seconds[one.kind] + 3) * one.lines_per_second;
    EXPECT_TRUE(rest > 0 || !flooded);
    EXPECT_GE(logged + rest, triggered[one.kind] * 9 / 10)
        << "some lines were neither logged nor counted";
    // Partial seconds get a full allowance too.
    EXPECT_LE(static_cast<double>(logged), (seconds[one.kind] + 3) * one.lines_per_second);
  }
}

}  // namespace
}  // namespace starling::test
