// Tests receiving, responding to and relaying queries from peers. See queries/asked_test.cc for
// queries that the node starts.
#include "core/query/protocol.h"

#include <set>

#include "tests/core/query/fixture.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(ReceivedQueries, AreRebroadcastOnceAndAcked) {
  LoneNode node = node_with_origin();
  const ByteVector datagram = query_datagram(load_query());
  node.receive(datagram);
  node.receive(datagram);
  const std::vector<SentPacket> sent = node.take_packets();
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0].to, origin.endpoint());
  Scratch scratch;
  const ByteVector message = to_vector(body_of(sent[0].messages[0]));
  const QueryResponse ack = decoded(message, scratch);
  EXPECT_EQ(ack.id, 77u);
  EXPECT_EQ(to_number(ack.time), 4u);
  EXPECT_EQ(ack.from, "me");
  EXPECT_EQ(ack.flags, QueryResponse::flag_ack);
  EXPECT_TRUE(ack.payload.empty());
  EXPECT_EQ(gossiped(node, SerfType::query, 5s).size(), 8u);
  EXPECT_EQ(node.stats().query_time, 5u);
}

TEST(ReceivedQueries, AreReportedWithAllFields) {
  LoneNode node = node_with_origin();
  node.receive(query_datagram(load_query()));
  const std::vector<CapturedEvent> seen = events_of<events::Query>(node);
  ASSERT_EQ(seen.size(), 1u);
  const auto& event = *seen[0].as<events::Query>();
  EXPECT_EQ(seen[0].name(), "load");
  EXPECT_EQ(seen[0].from(), "origin");
  EXPECT_EQ(as_text(seen[0].payload()), "now");
  EXPECT_EQ(to_number(event.time), 4u);
  EXPECT_EQ(event.id, 77u);
  EXPECT_EQ(event.flags, Query::flag_ack);
  EXPECT_EQ(event.requester, origin.endpoint());
  EXPECT_EQ(event.deadline, node.now() + 1s);
  EXPECT_EQ(event.filter_count, 0u);
  EXPECT_NE(event.number, 0u);
}

TEST(ReceivedQueries, FlagsSuppressAckAndRebroadcast) {
  LoneNode node = node_with_origin();
  Query query = load_query();
  query.flags = Query::flag_no_broadcast;
  node.receive(query_datagram(query));
  EXPECT_TRUE(node.take_packets().empty());
  EXPECT_EQ(events_of<events::Query>(node).size(), 1u);
  EXPECT_TRUE(gossiped(node, SerfType::query, 5s).empty());
}

TEST(ReceivedQueries, ForOtherMembersAreOnlyRebroadcast) {
  LoneNode node = node_with_origin();
  const Filters filters({"other", "another"});
  Query query = load_query();
  query.filters = filters.list();
  node.receive(query_datagram(query));
  EXPECT_TRUE(node.take_packets().empty());
  std::vector<TraceKind> traces;
  for (const CapturedEvent& kept : node.take_events()) {
    EXPECT_TRUE(kept.is<events::Trace>());
    traces.push_back(kept.as<events::Trace>()->kind);
    EXPECT_EQ(kept.name(), "load");
  }
  EXPECT_EQ(traces, (std::vector{TraceKind::query_seen, TraceKind::query_for_others}));
  EXPECT_FALSE(gossiped(node, SerfType::query).empty());
}

TEST(ReceivedQueries, WithTagFiltersAreAckedOnCommand) {
  LoneNode node = node_with_origin();
  const Filters filters({"me"}, {{"role", "web"}});
  Query query = load_query();
  query.filters = filters.list();
  node.receive(query_datagram(query));
  EXPECT_TRUE(node.take_packets().empty());
  const std::vector<CapturedEvent> seen = events_of<events::Query>(node);
  ASSERT_EQ(seen.size(), 1u);
  EXPECT_EQ(seen[0].filter_count(), 2u);
  EXPECT_TRUE(equal(seen[0].as<events::Query>()->filters, filters.bytes));
  node.command(
      {.request_id = 3, .what = commands::Acknowledge{.query = seen[0].number(), .name = "me"}});
  EXPECT_EQ(finished(node), (std::vector<Done>{{3, CommandResult::ok, ""}}));
  const auto acks = serf_messages(node.take_packets(), SerfType::query_response);
  ASSERT_EQ(acks.size(), 1u);
  Scratch scratch;
  EXPECT_EQ(decoded(acks[0].second, scratch).flags, QueryResponse::flag_ack);
  node.command({.request_id = 4,
                .what = commands::Acknowledge{.query = seen[0].number(), .name = "unknown"}});
  EXPECT_EQ(finished(node)[0].result, CommandResult::not_hosted);
}

TEST(ReceivedQueries, AreAckedByEveryMatchingHostedMember) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  options.hosted = {{"two", {IpAddress::v4(127, 0, 0, 1), 7946}, ""},
                    {"three", {IpAddress::v4(127, 0, 0, 1), 7946}, ""}};
  LoneNode node(options);
  const auto ackers = [&](const Query& query) {
    node.take_packets();
    node.receive(query_datagram(query));
    std::set<std::string> names;
    for (const auto& [to, message] : serf_messages(node.take_packets(), SerfType::query_response)) {
      Scratch scratch;
      names.insert(std::string(decoded(message, scratch).from));
    }
    return names;
  };
  EXPECT_EQ(ackers(load_query()), (std::set<std::string>{"me", "two", "three"}));
  EXPECT_EQ(events_of<events::Query>(node).size(), 1u);
  const Filters filters({"two"});
  Query query = load_query();
  query.id = 78;
  query.filters = filters.list();
  EXPECT_EQ(ackers(query), (std::set<std::string>{"two"}));
  // Only the first hosted member responds, and this query does not match it.
  EXPECT_TRUE(events_of<events::Query>(node).empty());
}

TEST(ReceivedQueries, AcksAreBatchedWhenMembersExceedTxBuffers) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  options.capacity.members_max = options.capacity.hosted_max = 1'024;
  for (int i = 1; i < 500; ++i) {
    options.hosted.push_back({"h" + std::to_string(i), {IpAddress::v4(127, 0, 0, 1), 7946}, ""});
  }
  LoneNode node(options);
  node.receive_message(origin.alive(1));
  node.take_packets();
  Query query = load_query();
  query.relay_factor = 2;
  node.receive(query_datagram(query));
  EXPECT_EQ(serf_messages(node.take_packets(), SerfType::query_response).size(), 500u);
}

// ---- responding ---------------------------------------------------------------------------------

TEST(QueryResponses, AreSentDirectlyToOriginatorOnce) {
  LoneNode node = node_with_origin();
  node.receive(query_datagram(load_query()));
  node.take_packets();
  const std::uint64_t query = events_of<events::Query>(node).at(0).number();
  EXPECT_EQ(respond(node, query, "0.5"), (Done{31, CommandResult::ok, ""}));
  const auto sent = serf_messages(node.take_packets(), SerfType::query_response);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0].first, origin.endpoint());
  Scratch scratch;
  const QueryResponse response = decoded(sent[0].second, scratch);
  EXPECT_EQ(response.flags, 0u);
  EXPECT_EQ(as_text(response.payload), "0.5");
  EXPECT_EQ(respond(node, query, "0.5"),
            (Done{31, CommandResult::already_responded, "response already sent"}));
  EXPECT_TRUE(serf_messages(node.take_packets(), SerfType::query_response).empty());
}

TEST(QueryResponses, EachHostedMemberRespondsOnceToUnfilteredQuery) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  options.hosted = {{"two", {IpAddress::v4(127, 0, 0, 1), 7946}, ""}};
  LoneNode node(options);
  node.receive(query_datagram(load_query()));
  node.take_packets();
  const std::uint64_t query = events_of<events::Query>(node).at(0).number();
  const auto answer_as = [&](std::string_view name, std::uint64_t number) {
    node.command(
        {.request_id = 31,
         .what = commands::Respond{.query = number, .name = name, .payload = as_bytes("x")}});
    const std::vector<Done> done = finished(node);
    std::string from;
    for (const auto& [to, message] : serf_messages(node.take_packets(), SerfType::query_response)) {
      Scratch scratch;
      from += decoded(message, scratch).from;
    }
    return std::pair(done.at(0).result, from);
  };
  EXPECT_EQ(answer_as("two", query), std::pair(CommandResult::ok, std::string("two")));
  EXPECT_EQ(answer_as("two", query), std::pair(CommandResult::already_responded, std::string()));
  EXPECT_EQ(answer_as("", query), std::pair(CommandResult::ok, std::string("me")));
  EXPECT_EQ(answer_as("me", query), std::pair(CommandResult::already_responded, std::string()));
  EXPECT_EQ(answer_as("three", query), std::pair(CommandResult::not_hosted, std::string()));

  const Filters filters({"me"});
  Query filtered = load_query();
  filtered.id = 78;
  filtered.filters = filters.list();
  node.receive(query_datagram(filtered));
  node.take_packets();
  const std::uint64_t second = events_of<events::Query>(node).at(0).number();
  EXPECT_EQ(answer_as("two", second), std::pair(CommandResult::refused, std::string()));
  EXPECT_EQ(answer_as("", second), std::pair(CommandResult::ok, std::string("me")));
}

TEST(QueryResponses, OversizedResponseCanBeRetried) {
  LoneNode node = node_with_origin();
  node.receive(query_datagram(load_query()));
  const std::uint64_t query = events_of<events::Query>(node).at(0).number();
  const Done refused{31, CommandResult::too_large, "response exceeds limit of 1024 bytes"};
  EXPECT_EQ(respond(node, query, std::string(5000, 'x')), refused);
  // The limit covers the whole encoding: type byte, keys, numbers and name (trap 17).
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(QueryResponse{.time = LamportTime{4},
                       .id = 77,
                       .from = "me",
                       .flags = 0,
                       .payload = as_bytes(std::string(900, 'x'))},
         out);
  const std::size_t overhead = out.size() - 900;
  EXPECT_EQ(respond(node, query, std::string(1024 - overhead + 1, 'x')), refused);
  EXPECT_EQ(respond(node, query, std::string(1024 - overhead, 'x')).result, CommandResult::ok);
}

TEST(QueryResponses, AreRejectedAfterDeadline) {
  LoneNode node = node_with_origin();
  node.receive(query_datagram(load_query()));
  const std::uint64_t query = events_of<events::Query>(node).at(0).number();
  node.advance(1001ms);
  node.take_events();
  const Done late{31, CommandResult::too_late, "response is past the deadline"};
  EXPECT_EQ(respond(node, query, "x"), late);
  EXPECT_EQ(respond(node, query + 50, "x"), late);
}

TEST(QueryResponses, ExtremeTimeoutsDoNotOverflow) {
  LoneNode node = node_with_origin();
  for (const std::int64_t timeout : {INT64_MAX, INT64_MIN, std::int64_t{0}}) {
    Query query = load_query();
    query.id += static_cast<std::uint32_t>(timeout & 0xff) + 1 + (timeout < 0 ? 500 : 0);
    query.timeout_ns = timeout;
    node.receive(query_datagram(query));
  }
  EXPECT_EQ(events_of<events::Query>(node).size(), 3u);
}

// ---- relays -------------------------------------------------------------------------------------

// Adds four members. The third is dead, and the fourth has an old protocol version.
void add_relays(LoneNode& node) {
  for (std::uint8_t i = 0; i < 4; ++i) {
    const std::string name = "relay" + std::to_string(i);
    const Peer peer{.name = name, .host = static_cast<std::uint8_t>(10 + i)};
    Alive alive = peer.alive(1);
    const VersionNumbers old =
        encode_versions({.protocol_min = 1, .protocol_max = 4, .protocol_current = 2});
    if (i == 3) alive.versions = old;
    node.receive_message(alive);
    if (i == 2) node.receive_message(dead(name, 1, "origin"));
  }
  node.take_packets();
  node.take_events();
}

TEST(QueryRelays, RepliesAreAlsoSentThroughEligibleMembers) {
  LoneNode node = node_with_origin();
  add_relays(node);
  Query query = load_query();
  query.relay_factor = 3;
  query.flags |= Query::flag_no_broadcast;
  node.receive(query_datagram(query));
  const std::vector<SentPacket> packets = node.take_packets();
  EXPECT_EQ(serf_messages(packets, SerfType::query_response).size(), 1u);
  const auto relays = serf_messages(packets, SerfType::relay);
  // The eligible relays are origin, relay0 and relay1.
  std::set<Endpoint> through;
  for (const auto& [to, message] : relays) {
    through.insert(to);
    Scratch scratch;
    const auto relay = decode_relay(body_of(message), scratch);
    ASSERT_TRUE(relay);
    EXPECT_TRUE(equal(relay->address, origin.address.bytes()));
    EXPECT_EQ(relay->port, 7946);
    EXPECT_EQ(relay->node, "origin");
    Scratch inner_scratch;
    EXPECT_EQ(relay->inner.front(), std::byte{5});
    const auto ack = decode_query_response(relay->inner.subspan(1), inner_scratch);
    EXPECT_EQ(ack->from, "me");
  }
  EXPECT_EQ(relays.size(), through.size());
  EXPECT_LE(through.size(), 3u);
  EXPECT_GE(through.size(), 1u);
  for (const Endpoint& endpoint : through) {
    EXPECT_NE(endpoint.address, IpAddress::v4(127, 0, 0, 12));
    EXPECT_NE(endpoint.address, IpAddress::v4(127, 0, 0, 13));
  }
}

TEST(QueryRelays, AreSkippedInSmallCluster) {
  LoneNode node = node_with_origin();
  Query query = load_query();
  query.relay_factor = 2;
  node.receive(query_datagram(query));
  EXPECT_TRUE(serf_messages(node.take_packets(), SerfType::relay).empty());
}

TEST(QueryRelays, ResponseTooLargeToRelayReturnsError) {
  LoneNode node = node_with_origin();
  Query query = load_query();
  query.relay_factor = 1;
  node.receive(query_datagram(query));
  node.take_packets();
  const std::uint64_t number = events_of<events::Query>(node).at(0).number();
  EXPECT_EQ(respond(node, number, std::string(960, 'x')),
            (Done{31, CommandResult::too_large, "relayed response exceeds limit of 1024 bytes"}));
  // The direct copy was still sent.
  EXPECT_EQ(serf_messages(node.take_packets(), SerfType::query_response).size(), 1u);
}

TEST(QueryRelays, PeerRepliesAreForwarded) {
  LoneNode node = node_with_origin();
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  encode_relay_header(
      {.address = origin.address.bytes(), .port = 7946, .zone = {}, .node = "x", .inner = {}}, out,
      SignedStyle::unsigned_form);
  encode(QueryResponse{.time = LamportTime{1}, .id = 5, .from = "far", .flags = 0, .payload = {}},
         out);
  node.receive(out.written());
  const auto sent = serf_messages(node.take_packets(), SerfType::query_response);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0].first, origin.endpoint());
  EXPECT_EQ(node.stats().counters.query_answers_relayed, 1u);
}

TEST(NameConflicts, AreReportedOnlyForHostedNames) {
  LoneNode node = node_with_origin();
  node.receive_message(Peer{.name = "me", .host = 66}.alive(3));
  node.receive_message(Peer{.name = "origin", .host = 67}.alive(3));
  const std::vector<CapturedEvent> conflicts = events_of<events::Conflict>(node);
  ASSERT_EQ(conflicts.size(), 1u);
  EXPECT_EQ(conflicts[0].name(), "me");
  EXPECT_EQ(conflicts[0].endpoint(), (Endpoint{IpAddress::v4(127, 0, 0, 66), 7946}));
}

}  // namespace
}  // namespace starling::test
