// Trace requests that a node sends, and its responses to the requests of peers.
#include "core/event_gossip/event_trace.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "tests/support/sync_cookie.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

UserEvent deploy(std::uint64_t time) {
  return {.time = LamportTime{time}, .name = "deploy", .payload = {}};
}
EventId deploy_id(std::uint64_t time) {
  return EventBuffer::id_of(LamportTime{time}, {"deploy", {}});
}

template <class Message>
ByteVector report_datagram(SyncCookie cookie, const Message& message) {
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode(cookie, message, out);
  return to_vector(out.written());
}

struct SentTraceRequest {
  Endpoint to;
  SyncCookie cookie;
  TraceRequest body;
  std::size_t bytes;
};
template <class AnyNode>
std::vector<SentTraceRequest> trace_requests(AnyNode& node) {
  std::vector<SentTraceRequest> found;
  for (const SentPacket& packet : node.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (message[0] != std::byte{extension_message_type}) continue;
      const auto extension = decode_extension(body_of(message));
      if (const auto* body = std::get_if<TraceRequest>(&extension->body)) {
        found.push_back({packet.to, extension->cookie, *body, message.size()});
      }
    }
  }
  return found;
}

// Returns a node that knows `members` starling peers and one Serf peer.
LoneNode tracer_among(int members) {
  LoneNode node = quiet_node();
  for (int i = 0; i <= members; ++i) {
    const std::string name = "member-" + std::to_string(i);
    const Peer peer{.name = name, .host = static_cast<std::uint8_t>(100 + i)};
    Alive alive = peer.alive(1);
    if (i < members) alive.abilities = ability_extensions;
    node.receive_message(alive);
  }
  node.receive(user_datagram(deploy(1)));
  node.take_packets();
  node.take_events();
  return node;
}

std::vector<events::DeliveryReport> reports(const std::vector<CapturedEvent>& events) {
  std::vector<events::DeliveryReport> found;
  for (const CapturedEvent& event : events) {
    if (event.is<events::DeliveryReport>()) found.push_back(*event.as<events::DeliveryReport>());
  }
  return found;
}
bool ended(const std::vector<CapturedEvent>& events) {
  return std::ranges::any_of(events,
                             [](const CapturedEvent& event) { return event.is<events::Done>(); });
}

TEST(EventTrace, QueriesStarlingPeersAndEndsWithLastResponse) {
  LoneNode node = tracer_among(3);
  node.advance(5s);
  node.take_packets();
  node.command({.request_id = 9, .what = commands::TraceEvent{.name = "deploy", .sample = 10}});
  const std::vector<SentTraceRequest> requests = trace_requests(node);
  ASSERT_EQ(requests.size(), 3u) << "the Serf peer must not be queried";
  const auto own = reports(node.take_events());
  ASSERT_EQ(own.size(), 1u);
  EXPECT_EQ(own[0].request_id, 9u);
  EXPECT_EQ(own[0].members, 4u);
  EXPECT_EQ(own[0].time, LamportTime{1});
  EXPECT_EQ(node.now() - own[0].received_at, 5s);

  node.advance(20ms);
  for (const SentTraceRequest& request : requests) {
    EXPECT_EQ(request.body.id, deploy_id(1));
    const bool last = &request == &requests.back();
    const TraceResponse delivery_report{
        .id = request.body.id,
        .echo = request.body.echo,
        .age = 4'000'000,
        .received = !last,
        .delivery_stats = {.source = EventSource::requested, .copies = 1}};
    node.receive(report_datagram(SyncCookie{1}, delivery_report), request.to);
    EXPECT_TRUE(reports(node.take_events()).empty())
        << "a response with the wrong cookie must be ignored";
    const ByteVector response = report_datagram(request.cookie, delivery_report);
    node.receive(response, request.to);
    const std::vector<CapturedEvent> events = node.take_events();
    const auto reported = reports(events);
    ASSERT_EQ(reported.size(), 1u);
    EXPECT_EQ(reported[0].at, request.to);
    EXPECT_EQ(reported[0].received, !last);
    EXPECT_EQ(reported[0].uncertainty, 10ms);
    EXPECT_EQ(reported[0].received_at, node.now() - 10ms - 4s);
    EXPECT_EQ(ended(events), last);
    node.receive(response, request.to);
    EXPECT_TRUE(reports(node.take_events()).empty()) << "a duplicate response must be ignored";
  }
}

TEST(EventTrace, RetriesUnresponsivePeerThenEnds) {
  LoneNode node = tracer_among(2);
  node.command({.request_id = 9, .what = commands::TraceEvent{.name = "deploy", .sample = 1}});
  EXPECT_EQ(trace_requests(node).size(), 1u);
  node.command({.request_id = 10, .what = commands::TraceEvent{.name = "deploy", .sample = 1}});
  EXPECT_EQ(finished(node),
            (std::vector<Done>{{10, CommandResult::no_capacity, "another event is being traced"}}));
  node.advance(3 * node.options().swim.probe_timeout + 10ms);
  EXPECT_EQ(trace_requests(node).size(), 2u);
  EXPECT_EQ(finished(node), (std::vector<Done>{{9, CommandResult::ok, ""}}));
  node.advance(10s);
  EXPECT_TRUE(trace_requests(node).empty());
}

// The members that one peer hosts are spread over all shards.
TEST(EventTrace, QueriesEachAddressOnceAcrossShards) {
  ShardedNode node(LoneNode::options_named("me"), 3);
  for (int i = 0; i < 60; ++i) {
    const std::string name = "hosted-" + std::to_string(i);
    const Peer hosted_member{.name = name, .host = 100};
    Alive alive = hosted_member.alive(1);
    alive.abilities = ability_extensions;
    node.receive_message(0, alive);
  }
  node.receive(0, user_datagram(deploy(1)));
  node.advance(10ms);
  node.take_packets();
  node.take_events();
  node.command({.request_id = 9, .what = commands::TraceEvent{.name = "deploy", .sample = 30}});
  node.advance(5ms);  // wait for the other shards to respond
  const std::vector<SentTraceRequest> requests = trace_requests(node);
  ASSERT_EQ(requests.size(), 1u);
  const TraceResponse delivery_report{
      .id = deploy_id(1), .echo = requests[0].body.echo, .received = true};
  node.receive(0, report_datagram(requests[0].cookie, delivery_report), requests[0].to);
  node.advance(node.options().swim.probe_timeout + 10ms);
  const std::vector<CapturedEvent> events = node.take_events();
  EXPECT_EQ(reports(events).size(), 2u) << "the local report and the peer's";
  EXPECT_TRUE(ended(events));
}

TEST(EventTrace, ListsNewestEventsWhenNameIsEmpty) {
  LoneNode node = tracer_among(2);
  for (const std::uint64_t time : {2, 3}) node.receive(user_datagram(deploy(time)));
  node.take_events();
  node.take_packets();
  node.command({.request_id = 9, .what = commands::TraceEvent{.name = {}, .sample = 2}});
  const std::vector<CapturedEvent> events = node.take_events();
  const auto reported = reports(events);
  ASSERT_EQ(reported.size(), 2u);
  EXPECT_EQ(reported[0].time, LamportTime{3});
  EXPECT_EQ(reported[1].time, LamportTime{2});
  EXPECT_TRUE(ended(events));
  EXPECT_TRUE(trace_requests(node).empty());
  node.command({.request_id = 9, .what = commands::TraceEvent{.name = "other", .sample = 2}});
  const std::vector<CapturedEvent> none = node.take_events();
  EXPECT_TRUE(reports(none).empty());
  EXPECT_TRUE(ended(none));
}

TEST(EventTrace, ResponseIsSameSizeAsRequest) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(deploy(1)));
  node.receive(user_datagram(deploy(1)));
  node.advance(2s);
  node.take_packets();
  for (const std::uint64_t time : {1, 2}) {
    const ByteVector request =
        report_datagram(SyncCookie{77}, TraceRequest{.id = deploy_id(time), .echo = 5});
    node.receive(request);
    const std::vector<SentPacket> packets = node.take_packets();
    ASSERT_EQ(packets.size(), 1u);
    EXPECT_EQ(packets[0].to, default_sender);
    const ByteVector& response = packets[0].messages.at(0);
    EXPECT_EQ(response.size(), request.size());
    const auto extension = decode_extension(body_of(response));
    ASSERT_TRUE(extension);
    EXPECT_EQ(extension->cookie, SyncCookie{77});
    const auto& delivery_report = std::get<TraceResponse>(extension->body);
    EXPECT_EQ(delivery_report.echo, 5u);
    EXPECT_EQ(delivery_report.received, time == 1) << "the second event was never received";
    EXPECT_EQ(delivery_report.age, time == 1 ? 2'000'000u : 0u);
    EXPECT_EQ(delivery_report.delivery_stats.copies, time == 1 ? 2 : 0);
  }
}

}  // namespace
}  // namespace starling::test
