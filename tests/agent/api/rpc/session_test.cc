#include "agent/api/rpc/session.h"

#include <fstream>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "agent/api/rpc/explain_messages.h"
#include "agent/base/event_loop.h"
#include "tests/agent/api/rpc/session/fixture.h"
#include "tests/agent/cli/replay.h"

namespace starling::agent {
namespace {

using cli::from_hex;

// Exchanges recorded from a Serf agent, whose responses do not depend on its members.
TEST(RpcSession, MatchesRecordedSerfExchanges) {
  std::ifstream file(STARLING_SOURCE_DIR "/tests/vectors/serf-rpc.json");
  const nlohmann::json all = nlohmann::json::parse(file);
  int played = 0;
  for (const nlohmann::json& exchange : all["exchanges"]) {
    const std::string name = exchange["name"];
    bool usable = false;
    for (const char* selected :
         {"raw:no_handshake", "raw:bad_version_2", "raw:bad_version_0", "raw:bad_version_then_cmd",
          "raw:dup_handshake", "raw:unsupported", "raw:auth_not_configured_empty",
          "raw:garbage_header", "raw:bad_body_type", "raw:members_filtered_bad_regex",
          "raw:event_empty_name"}) {
      usable |= name == selected;
    }
    if (!usable) continue;
    ++played;
    RpcSessionFixture f;
    for (const nlohmann::json& step : exchange["steps"]) {
      const std::string bytes = from_hex(step["hex"]);
      if (step["dir"] == "client->server") {
        f.session->receive(bytes);
      } else {
        EXPECT_EQ(f.await_output(), bytes) << name;
        const bool closed = step.value("connection_closed_by_server", false);
        EXPECT_EQ(f.session->closing(), closed) << name;
      }
    }
  }
  EXPECT_EQ(played, 11);
}

// The outcome of a key change is sent even with an error.
TEST(RpcSession, KeyCommandsReturnOutcome) {
  const std::string first = "AAAAAAAAAAAAAAAAAAAAAA==", second = "AQEBAQEBAQEBAQEBAQEBAQ==";
  EngineFixtureOptions options{.query_timeout_mult = 600};
  ASSERT_TRUE(options.keyring.add(*decode_key(first)));
  RpcSessionFixture f(options);
  f.greet();
  const nlohmann::json refused = f.call("use-key", KeyRequestBody{second});
  EXPECT_NE(refused.at("Error"), "");
  EXPECT_EQ(refused.at("NumErr"), 1) << refused;
  EXPECT_EQ(f.call("install-key", KeyRequestBody{second})["Error"], "");
  EXPECT_EQ(f.call("use-key", KeyRequestBody{second})["Error"], "");
  EXPECT_EQ(f.call("remove-key", KeyRequestBody{first})["Error"], "");
  EXPECT_EQ(f.call("list-keys")["Keys"], nlohmann::json({{second, 1}}));
}

// Sending one byte at a time produces the same responses.
TEST(RpcSession, PartialRequestsAreBuffered) {
  RpcSessionFixture f;
  std::string bytes;
  append(bytes, RequestHeader{.command = "handshake", .sequence = 1});
  append(bytes, HandshakeRequest{.version = 1});
  append(bytes, RequestHeader{.command = "event", .sequence = 2});
  append(bytes, EventRequest{.name = "x", .payload = "y", .coalesce = false});
  std::string answers;
  for (const char byte : bytes) answers += f.ask({&byte, 1});
  EXPECT_EQ(answers, header("", 1) + header("", 2));
  EXPECT_EQ(f.await_events(1), StartedBackend::Names{"x"});
}

TEST(RpcSession, GetCoordinateHandlesKnownAndUnknownMembers) {
  RpcSessionFixture f;
  f.greet();
  EXPECT_EQ(f.call("get-coordinate", CoordinateRequest{.node = "a"})["Coord"]["Vec"].size(), 8U);
  std::string unknown;
  append_coordinate(unknown, std::nullopt);
  EXPECT_EQ(f.request("get-coordinate", CoordinateRequest{.node = "x"}), header("", 9) + unknown);
}

TEST(RpcSession, ExplainReturnsDetailsOrError) {
  RpcSessionFixture f;
  f.greet();
  EXPECT_TRUE(f.request("explain", ExplainRequest{.node = "a"}).contains(f.gossip_address()));
  std::string unknown = header("unknown member \"x\"", 9);
  append(unknown, ExplainResponse{});
  EXPECT_EQ(f.request("explain", ExplainRequest{.node = "x"}), unknown);
}

TEST(RpcSession, TraceEventReturnsTraceOrError) {
  RpcSessionFixture f;
  f.greet();
  std::string empty;
  append(empty, EventTrace{});
  const TraceEventRequest trace{.name = "deploy", .sample = 5};
  EXPECT_NE(f.call("trace-event", trace)["Error"], "");
  EXPECT_TRUE(f.request("trace-event", trace).ends_with(empty));
  f.request("event", EventRequest{.name = "deploy"});
  f.await_events(1);
  EXPECT_EQ(f.call("trace-event", trace)["Error"], "");
  EXPECT_FALSE(f.request("trace-event", trace).ends_with(empty));
}

TEST(RpcSession, KvGetReturnsEntryOrError) {
  RpcSessionFixture f;
  f.greet();
  EXPECT_EQ(f.call("kv", KvRequest{.operation = "set", .key = "k", .value = "blue"})["Error"], "");
  EXPECT_TRUE(f.request("kv", KvRequest{.operation = "get", .key = "k"}).contains("blue"));
  EXPECT_EQ(f.call("kv", KvRequest{.operation = "get", .key = "x"})["Error"], "key not found: 'x'");
}

TEST(RpcSession, HeaderFieldsPersist) {
  RpcSessionFixture f;
  f.greet();
  std::string bytes;
  append(bytes, RequestHeader{.command = "members", .sequence = 77});
  const std::string first = f.ask(bytes);
  EXPECT_EQ(f.ask("\x81\xa5"
                  "Extra\x01"),
            first);
  EXPECT_EQ(f.ask("\x81\xa3"
                  "Seq\x4e"),
            header("", 78) + first.substr(header("", 77).size()));
}

// Returns a join with the sequence number 1, and an event with 2.
std::string join_and_event(const RpcSessionFixture& f) {
  return request_bytes("join", 1, JoinRequest{.existing = {f.gossip_address()}}) +
         request_bytes("event", 2, EventRequest{.name = "e"});
}

TEST(RpcSession, RequestsWaitForThePendingOne) {
  RpcSessionFixture f;
  f.greet();
  EXPECT_EQ(f.send(join_and_event(f)), "");
  EXPECT_TRUE(f.session->busy());
  EXPECT_FALSE(f.events_pending());
  ASSERT_TRUE(f.run_until([&] { return !f.session->output().empty(); }));
  EXPECT_FALSE(f.events_pending())
      << "the next request must not start inside the completion callback";
  std::string expected = header("", 1);
  append(expected, JoinResponseBody{1});
  EXPECT_EQ(f.take(), expected);
  EXPECT_TRUE(f.events_pending());
  EXPECT_EQ(f.await_output(), header("", 2));
}

TEST(RpcSession, CompletesRequestsAfterInputEnds) {
  RpcSessionFixture f;
  f.greet();
  f.send(join_and_event(f));
  f.session->end_input();
  EXPECT_FALSE(f.session->closing());
  EXPECT_TRUE(f.await_output().ends_with(header("", 2)));
  EXPECT_TRUE(f.session->closing());
}

TEST(RpcSession, ClientMayDisconnectBeforeResponse) {
  RpcSessionFixture f;
  f.greet();
  f.send(request_bytes("leave", 1, LeaveRequest{}));
  f.session.reset();
  EXPECT_TRUE(f.run_until([&] { return f.ends == 1; }));
}

// A rejected request's body is read as a header, which yields two responses, as in Serf.
TEST(RpcSession, RequiresValidTokenBeforeCommands) {
  RpcSessionFixture f;
  f.access.tokens.admin = "secret";
  f.greet();
  const std::string refused = header("Authentication required", 9);
  EXPECT_EQ(f.request("event", EventRequest{.name = "e", .payload = {}, .coalesce = false}),
            refused + refused);
  EXPECT_EQ(f.request("auth", AuthRequest{.key = "wrong"}),
            header("Invalid authentication token", 9));
  EXPECT_EQ(f.request("auth", AuthRequest{.key = "secret"}), header("", 9));
  EXPECT_EQ(f.request("event", EventRequest{.name = "e", .payload = {}, .coalesce = false}),
            header("", 9));
}

TEST(RpcSession, StreamDeliversMatchingEventsUntilStopped) {
  RpcSessionFixture f;
  f.greet();
  EXPECT_EQ(f.request("stream", StreamRequest{.type = "nonsense"}),
            header("Invalid event filter", 9));
  EXPECT_EQ(f.request("stream", StreamRequest{.type = "user:deploy,member-join"}), header("", 9));
  EXPECT_EQ(f.request("stream", StreamRequest{.type = "*"}),
            header("Stream with given sequence exists", 9));
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::user;
  event.name = "deploy";
  event.time = LamportTime{5};
  event.payload = "v9";
  f.session->publish(event, true);
  std::string expected = header("", 9);
  append(expected, UserEventRecord{.time = 5, .name = "deploy", .payload = "v9", .coalesce = true});
  EXPECT_EQ(f.take(), expected);
  event.name = "other";
  f.session->publish(event, true);
  EXPECT_EQ(f.take(), "");
  HandlerEvent member;
  member.members.resize(1);
  f.session->publish(member, false);
  EXPECT_TRUE(f.take().starts_with(header("", 9)));
  f.request("stop", StopRequest{.stop = 9}, 10);
  f.session->publish(member, false);
  EXPECT_EQ(f.take(), "");
}

std::string query_record(const QueryRecord& record, std::uint64_t sequence) {
  std::string bytes = header("", sequence);
  append(bytes, record);
  return bytes;
}

// It ends when the only member responds.
const QueryRequest long_query{.name = "load", .timeout_ns = 60'000'000'000, .want_acks = true};

TEST(RpcSession, QuerySendsRecordsUntilDone) {
  RpcSessionFixture f;
  f.greet();
  f.send(request_bytes("query", 5, long_query));
  EXPECT_EQ(f.await_output("ack"), header("", 5) + query_record({"a", "", "ack"}, 5));
  f.service.respond_to_query(f.await_query(), "0.1", [](const Error&) {});
  EXPECT_EQ(f.await_output("done"),
            query_record({"a", "0.1", "response"}, 5) + query_record({"", "", "done"}, 5));
  EXPECT_NE(f.call("query", QueryRequest{.name = "_serf_refused"})["Error"], "");
  EXPECT_EQ(f.open_queries(), 0U);
}

TEST(RpcSession, DisconnectCancelsOpenQueries) {
  RpcSessionFixture f;
  f.greet();
  f.request("query", long_query);
  EXPECT_EQ(f.open_queries(), 1U);
  f.session.reset();
  EXPECT_EQ(f.open_queries(), 0U);
}

TEST(RpcSession, StreamedQueryAcceptsResponsesUntilDeadline) {
  RpcSessionFixture f;
  f.greet();
  f.request("stream", StreamRequest{.type = "query:load"}, 10);
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::query;
  event.name = "load";
  event.time = LamportTime{9};
  event.payload = "q?";
  std::string response;
  f.service.send_query(long_query, {.on_response = [&](auto, auto payload) { response = payload; }},
                       [](const Error&) {});
  event.query = f.await_query();
  event.deadline = EventLoop::now() + std::chrono::minutes(1);
  f.session->publish(event, false);
  // As recorded from a Serf agent, except for the name.
  EXPECT_EQ(f.take(), header("", 10) + from_hex("85a54576656e74a57175657279a2494401a54c54696d6509a4"
                                                "4e616d65a46c6f6164a75061796c6f6164c402713f"));
  EXPECT_EQ(f.request("respond", RespondRequest{.id = 1, .payload = "0.4"}, 11), header("", 11));
  EXPECT_TRUE(f.run_until([&] { return response == "0.4"; }));
  EXPECT_EQ(f.request("respond", RespondRequest{.id = 2, .payload = {}}, 12),
            header("No pending queries matching ID", 12));
  event.deadline = EventLoop::now() - std::chrono::seconds(1);
  f.session->publish(event, false);
  EXPECT_NE(f.take(), "");
  EXPECT_EQ(f.request("respond", RespondRequest{.id = 2, .payload = {}}, 13),
            header("No pending queries matching ID", 13));
  event.name = "other";
  f.session->publish(event, false);
  EXPECT_EQ(f.take(), "");
}

TEST(RpcSession, MonitorStreamsLogLinesUntilStopped) {
  RpcSessionFixture f;
  f.greet();
  f.log.info("early");
  f.log.debug("too low");
  EXPECT_EQ(f.request("monitor", MonitorRequest{.log_level = "zzz"}),
            header("Unknown log level: ZZZ", 9));
  const std::string start = f.request("monitor", MonitorRequest{.log_level = "info"});
  EXPECT_TRUE(start.starts_with(header("", 9) + header("", 9)));
  EXPECT_NE(start.find("[INFO] early"), std::string::npos);
  EXPECT_EQ(start.find("too low"), std::string::npos);
  EXPECT_EQ(f.request("monitor", MonitorRequest{.log_level = "info"}, 10),
            header("Monitor already exists", 10));
  f.log.warn("live");
  EXPECT_NE(f.take().find("[WARN] live"), std::string::npos);
  f.request("stop", StopRequest{.stop = 9}, 11);
  f.log.warn("after");
  EXPECT_EQ(f.take(), "");
}

TEST(RpcSession, SlowClientReceivesGapsForMemberEventsQueriesAndLogLines) {
  RpcSessionFixture f;
  f.greet();
  f.request("stream", StreamRequest{.type = "*"});
  f.request("monitor", MonitorRequest{.log_level = "warn"}, 10);
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::query;
  event.payload = std::string(1U << 20, 'x');
  for (int i = 0; i < 20; ++i) f.session->publish(event, false);
  f.session->publish(HandlerEvent(), false);
  f.log.warn("missed");
  EXPECT_LT(f.session->output().size(), RpcSession::output_bytes_max + (2U << 20));
  EXPECT_TRUE(f.session->busy());
  f.take();
  EXPECT_FALSE(f.session->busy());
  std::string gaps;
  for (const MissedRecord& gap : {MissedRecord{"", 1, "member"}, {"", 12, "query"}})
    append(gaps += header("", 9), gap);
  append(gaps += header("", 10),
         LogRecord{"[WARN] agent.ipc: Slow client missed log lines: count=1"});
  EXPECT_EQ(f.take(), gaps);
  EXPECT_EQ(f.log.limit_count("consumer_backlog").times, 1U);
}

TEST(RpcSession, ClientThatWouldMissAKvChangeIsEvicted) {
  RpcSessionFixture f;
  f.greet();
  f.request("stream", StreamRequest{.type = "kv"});
  const KvChange change{.key = "k", .value = std::string(1U << 20, 'x')};
  for (int i = 0; i < 40; ++i) f.session->publish(change);
  EXPECT_TRUE(f.session->evicted());
  EXPECT_EQ(f.service.backlogs().bytes(), 0U);
}

TEST(RpcSession, HostsAMember) {
  RpcSessionFixture f;
  f.greet();
  EXPECT_EQ(f.request("host-member", HostMemberRequest{.name = "n"}), header("", 9));
  EXPECT_EQ(f.request("member-tags", MemberTagsRequest{.member = "n", .tags = {{"x", "blue"}}}),
            header("", 9));
  EXPECT_TRUE(f.run_until([&] { return f.members.find("n").value().tags.contains("blue"); }));
  EXPECT_EQ(f.request("unhost-member", UnhostMemberRequest{.name = "n"}), header("", 9));
  EXPECT_NE(f.call("unhost-member", UnhostMemberRequest{.name = "n"})["Error"], "");
}

TEST(RpcSession, HostileInputCloses) {
  const std::vector<std::string> inputs{
      std::string(100, '\x91'),                             // nested too deep
      "\xdb\xff\xff\xff\xff" + std::string(2U << 20, 'x'),  // a header of 4 GiB
      "\xdf\xff\xff\xff\xff\xc1",                           // a map of 4 billion pairs
      "\xc1",
      "\x05",
  };
  for (const std::string& input : inputs) {
    RpcSessionFixture f;
    f.session->receive(input);
    EXPECT_TRUE(f.session->closing()) << input.substr(0, 8);
    EXPECT_EQ(f.session->output(), "");
    f.session->receive("more");
    EXPECT_EQ(f.session->output(), "");
  }
}

TEST(RpcSession, OneMebibyteIsTheLimit) {
  RpcSessionFixture f;
  f.greet();
  ForceLeaveRequest request{.node = std::string((1U << 20) - 200, 'x')};
  EXPECT_EQ(f.call("force-leave", request)["Seq"], 9);
  request.node = std::string((1U << 20) + 1, 'x');
  EXPECT_EQ(f.request("force-leave", request), "");
  EXPECT_TRUE(f.session->closing());
}

TEST(RpcSession, StreamsAreBounded) {
  RpcSessionFixture f;
  f.greet();
  std::string bytes;
  for (std::uint64_t i = 0; i <= RpcStreams::streams_max; ++i) {
    append(bytes, RequestHeader{.command = "stream", .sequence = 100 + i});
    append(bytes, StreamRequest{.type = "user"});
  }
  const std::string answers = f.ask(bytes);
  EXPECT_TRUE(answers.ends_with(header("Too many streams", 100 + RpcStreams::streams_max)));
  EXPECT_TRUE(answers.starts_with(header("", 100)));
  std::string filters = "user";
  for (std::size_t i = 0; i < RpcStreams::stream_filters_max; ++i) filters += ",user";
  EXPECT_EQ(f.request("stream", StreamRequest{.type = filters}), header("Invalid event filter", 9));
}

TEST(RpcSession, WrongTokenLogLinesAreRateLimited) {
  LogLimiter limiter;
  RpcSessionFixture f;
  f.log.limit_by(&limiter);
  f.access.tokens.admin = "right";
  f.greet();
  const std::size_t before = f.log.ring().size();
  const Instant start = EventLoop::now();
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(f.request("auth", AuthRequest{.key = "wrong"}),
              header("Invalid authentication token", 9));
  }
  EXPECT_GE(f.log.ring().size() - before, LogLimiter::refused_lines_max);
  const auto more_seconds =
      static_cast<std::size_t>((EventLoop::now() - start) / std::chrono::seconds(1));
  EXPECT_LE(f.log.ring().size() - before, (1 + more_seconds) * LogLimiter::refused_lines_max);
}

TEST(RpcSession, DetectsPartialRequests) {
  RpcSessionFixture f;
  EXPECT_FALSE(f.session->introduced());
  f.greet();
  EXPECT_TRUE(f.session->introduced());
  EXPECT_FALSE(f.session->has_partial_request());
  const std::uint64_t taken = f.session->requests_taken();
  std::string bytes;
  append(bytes, RequestHeader{.command = "event", .sequence = 2});
  f.session->receive(bytes.substr(0, 4));
  EXPECT_TRUE(f.session->has_partial_request());
  f.session->receive(bytes.substr(4));
  EXPECT_TRUE(f.session->has_partial_request());
  EXPECT_EQ(f.session->requests_taken(), taken);
  bytes.clear();
  append(bytes, EventRequest{.name = "x", .payload = {}, .coalesce = false});
  f.session->receive(bytes);
  EXPECT_FALSE(f.session->has_partial_request());
  EXPECT_EQ(f.session->requests_taken(), taken + 1);
}

TEST(RpcSession, StatsReturnsBackendStatistics) {
  RpcSessionFixture f;
  f.greet();
  EXPECT_EQ(f.call("stats")["agent"]["name"], "a");
}

}  // namespace
}  // namespace starling::agent
