// Tests queries that a node starts: gossiping, collecting replies on one or several shards, and
// ending.
#include <set>

#include "tests/core/query/fixture.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

const commands::Query load{
    .name = "load", .payload = as_bytes("now"), .timeout = 2s, .want_acks = true};
Command ask_command(const commands::Query& query = load) {
  return {.request_id = 9, .what = query};
}

// The query that the node gossips.
struct Asked {
  explicit Asked(LoneNode& node) {
    const auto sent = gossiped(node, SerfType::query);
    EXPECT_FALSE(sent.empty());
    if (sent.empty()) return;
    message = sent[0];
    const auto decoded = decode_query(body_of(message), scratch);
    EXPECT_TRUE(decoded);
    query = decoded.value_or(Query{});
  }
  ByteVector message;
  Scratch scratch;
  Query query;
};

ByteVector answer_to(const Query& query, std::string_view from, std::uint32_t flags,
                     std::string_view payload = {}) {
  return user_datagram(QueryResponse{.time = query.time,
                                     .id = query.id,
                                     .from = from,
                                     .flags = flags,
                                     .payload = as_bytes(payload)});
}

TEST(LocalQueries, AreGossipedWithAllFields) {
  LoneNode node = node_with_origin();
  const Filters filters({"a"}, {{"role", "web"}});
  commands::Query query = load;
  query.filters = filters.bytes;
  query.filter_count = filters.count;
  query.relay_factor = 2;
  node.command(ask_command(query));
  EXPECT_EQ(finished(node), (std::vector<Done>{{9, CommandResult::ok, ""}}));
  const Asked asked(node);
  EXPECT_EQ(to_number(asked.query.time), 1u);
  EXPECT_TRUE(equal(asked.query.address, IpAddress::v4(127, 0, 0, 1).bytes()));
  EXPECT_EQ(asked.query.port, 7946);
  EXPECT_EQ(asked.query.source_node, "me");
  EXPECT_EQ(asked.query.flags, Query::flag_ack | Query::flag_receipts);
  EXPECT_EQ(asked.query.relay_factor, 2);
  EXPECT_EQ(asked.query.timeout_ns, 2'000'000'000);
  EXPECT_EQ(asked.query.name, "load");
  EXPECT_EQ(as_text(asked.query.payload), "now");
  EXPECT_EQ(asked.query.filters.size(), 2u);
  EXPECT_LT(asked.query.id, 1u << 31);
  EXPECT_EQ(node.stats().query_time, 2u);
}

TEST(LocalQueries, UseSerfDefaultTimeout) {
  LoneNode node = node_with_origin();  // two members: 200 ms * 16 * ceil(log10 3)
  commands::Query query = load;
  query.timeout = Duration::zero();
  const Command command = ask_command(query);
  node.command(command);
  EXPECT_EQ(Asked(node).query.timeout_ns, 3'200'000'000);
  for (std::uint8_t i = 0; i < 8; ++i) {  // ten members: ceil(log10 11)
    const std::string name = "m" + std::to_string(i);
    node.receive_message(Peer{.name = name, .host = static_cast<std::uint8_t>(20 + i)}.alive(1));
  }
  node.take_packets();
  node.advance(10s);  // finish gossiping the first query
  node.take_packets();
  node.command(command);
  EXPECT_EQ(Asked(node).query.timeout_ns, 6'400'000'000);
}

TEST(LocalQueries, ReportEachAckAndResponseOnce) {
  LoneNode node = node_with_origin();
  node.command(ask_command());
  node.take_events();
  const Asked asked(node);
  for (int twice = 0; twice < 2; ++twice) {
    node.receive(answer_to(asked.query, "origin", QueryResponse::flag_ack));
    node.receive(answer_to(asked.query, "origin", 0, "0.7"));
  }
  std::vector<CapturedEvent> events = node.take_events();
  std::erase_if(events, [](const CapturedEvent& kept) { return kept.is<events::Trace>(); });
  ASSERT_EQ(events.size(), 2u);
  EXPECT_TRUE(events[0].is<events::QueryAck>());
  EXPECT_EQ(events[0].request_id(), 9u);
  EXPECT_EQ(events[0].from(), "origin");
  EXPECT_TRUE(events[1].is<events::QueryResponse>());
  EXPECT_EQ(events[1].from(), "origin");
  EXPECT_EQ(as_text(events[1].payload()), "0.7");
  EXPECT_EQ(node.stats().counters.query_acks_duplicate, 1u);
  EXPECT_EQ(node.stats().counters.query_responses_duplicate, 1u);
}

TEST(LocalQueries, OwnRepliesBypassNetwork) {
  LoneNode node = node_with_origin();
  node.command(ask_command());
  std::vector<CapturedEvent> events = node.take_events();
  std::erase_if(events, [](const CapturedEvent& kept) { return kept.is<events::Trace>(); });
  ASSERT_EQ(events.size(), 3u);  // the command's completion comes first
  EXPECT_TRUE(events[0].is<events::Done>());
  EXPECT_TRUE(events[1].is<events::QueryAck>());
  EXPECT_EQ(events[1].from(), "me");
  EXPECT_TRUE(events[2].is<events::Query>());
  EXPECT_TRUE(node.take_packets().empty());
  EXPECT_EQ(respond(node, events[2].number(), "mine").result, CommandResult::ok);
}

TEST(LocalQueries, EndAtDeadlineAndIgnoreLaterReplies) {
  LoneNode node = node_with_origin();
  node.command(ask_command());
  const Asked asked(node);  // a second has passed
  node.advance(990ms);
  EXPECT_TRUE(events_of<events::QueryDone>(node).empty());
  node.advance(20ms);
  const std::vector<CapturedEvent> done = events_of<events::QueryDone>(node);
  ASSERT_EQ(done.size(), 1u);
  EXPECT_EQ(done[0].request_id(), 9u);
  node.receive(answer_to(asked.query, "origin", 0, "late"));
  EXPECT_TRUE(events_of<events::QueryResponse>(node).empty());
  EXPECT_EQ(node.stats().counters.query_answers_unmatched, 1u);
}

TEST(LocalQueries, EndEarlyOnEndQueryCommand) {
  LoneNode node = node_with_origin();
  node.command(ask_command());
  const Asked asked(node);
  node.receive(answer_to(asked.query, "origin", QueryResponse::flag_ack));
  node.take_events();
  for (int twice = 0; twice < 2; ++twice) {
    node.command({.request_id = 10, .what = commands::EndQuery{.query_request_id = 9}});
    node.advance(2ms);
    EXPECT_EQ(events_of<events::QueryDone>(node).size(), twice == 0 ? 1u : 0u);
  }
  // Late relayed copies are neither counted as unmatched nor reported.
  node.receive(answer_to(asked.query, "origin", QueryResponse::flag_ack));
  node.receive(answer_to(asked.query, "origin", 0, "late"));
  EXPECT_EQ(node.stats().counters.query_answers_unmatched, 0u);
  node.advance(10s);
  for (const CapturedEvent& kept : node.take_events()) {
    EXPECT_NE(kept.request_id(), 9u);
  }
}

TEST(LocalQueries, RepliesWithWrongIdOrTimeAreUnmatched) {
  LoneNode node = node_with_origin();
  node.command(ask_command());
  const Asked asked(node);
  node.take_events();
  Query other = asked.query;
  ++other.id;
  node.receive(answer_to(other, "origin", 0, "x"));
  other = asked.query;
  other.time = LamportTime{77};
  node.receive(answer_to(other, "origin", 0, "x"));
  std::vector<std::string> reasons;
  for (const CapturedEvent& kept : node.take_events()) {
    EXPECT_FALSE(kept.is<events::QueryResponse>());
    if (kept.is(TraceKind::reply_unmatched)) {
      reasons.push_back(kept.text());
    }
  }
  EXPECT_EQ(reasons,
            (std::vector<std::string>{"query reply ID mismatch", "reply for non-running query"}));
}

TEST(LocalQueries, UnrequestedAcksAreIgnored) {
  LoneNode node = node_with_origin();
  commands::Query query = load;
  query.want_acks = false;
  node.command(ask_command(query));
  const Asked asked(node);
  EXPECT_EQ(asked.query.flags, Query::flag_receipts);
  node.receive(answer_to(asked.query, "origin", QueryResponse::flag_ack));
  EXPECT_TRUE(events_of<events::QueryAck>(node).empty());
}

TEST(LocalQueries, OversizedQueryFailsWithoutAdvancingClock) {
  LoneNode node = node_with_origin();
  const std::string payload(1000, 'x');
  commands::Query query = load;
  query.payload = as_bytes(payload);
  node.command(ask_command(query));
  EXPECT_EQ(
      finished(node),
      (std::vector<Done>{{9, CommandResult::too_large, "query exceeds limit of 1024 bytes"}}));
  EXPECT_EQ(node.stats().query_time, 1u);
}

TEST(LocalQueries, AreLimitedByOpenQueriesMax) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.open_queries_max = 2;
  LoneNode node(options);
  for (int i = 0; i < 3; ++i) node.command(ask_command());
  const std::vector<Done> done = finished(node);
  ASSERT_EQ(done.size(), 3u);
  EXPECT_EQ(done[1].result, CommandResult::ok);
  EXPECT_EQ(done[2], (Done{9, CommandResult::no_capacity, "too many queries are open"}));
  node.advance(3s);
  EXPECT_EQ(events_of<events::QueryDone>(node).size(), 2u);
  node.command(ask_command());
  EXPECT_EQ(finished(node)[0].result, CommandResult::ok);
}

// ---- several shards -----------------------------------------------------------------------------

TEST(ShardedQueries, RepliesAreCollectedOnceFromAnyShard) {
  constexpr std::uint32_t shards = 3;
  EngineOptions options = LoneNode::options_named("me");
  options.swim.push_pull_interval = options.swim.probe_interval = Duration::zero();
  ShardedNode node(options, shards);
  for (std::uint8_t i = 0; i < 12; ++i) {
    const std::string name = "m" + std::to_string(i);
    node.receive_message(i % shards,
                         Peer{.name = name, .host = static_cast<std::uint8_t>(20 + i)}.alive(1));
  }
  node.take_packets();
  node.take_events();
  node.command(ask_command());
  node.advance(500ms);
  Query asked;
  Scratch scratch;
  ByteVector kept_message;
  for (const auto& [to, message] : serf_messages(node.take_packets(), SerfType::query)) {
    kept_message = message;
  }
  ASSERT_FALSE(kept_message.empty());
  asked = decode_query(body_of(kept_message), scratch).value();
  EXPECT_EQ(asked.flags, Query::flag_ack | Query::flag_receipts);
  for (std::uint32_t shard = 0; shard < shards; ++shard) {
    node.receive(shard, answer_to(asked, "m" + std::to_string(shard), 0, "x"));
    node.receive(shard, answer_to(asked, "m0", QueryResponse::flag_ack));
  }
  std::multiset<std::string> acks, responses;
  for (const CapturedEvent& kept : node.take_events()) {
    if (kept.is<events::QueryAck>()) acks.insert(kept.from());
    if (kept.is<events::QueryResponse>()) responses.insert(kept.from());
  }
  EXPECT_EQ(acks, (std::multiset<std::string>{"me", "m0"}));
  EXPECT_EQ(responses, (std::multiset<std::string>{"m0", "m1", "m2"}));

  // For a peer's query, the relays are chosen from all shards.
  Query query = load_query();
  query.relay_factor = 6;
  query.flags |= Query::flag_no_broadcast;
  node.receive(2, query_datagram(query));
  std::multiset<Endpoint> through;
  for (const auto& [to, message] : serf_messages(node.take_packets(), SerfType::relay)) {
    through.insert(to);
  }
  EXPECT_GE(through.size(), 4u);
  EXPECT_LE(through.size(), 6u);
  EXPECT_EQ(std::set(through.begin(), through.end()).size(), through.size());
}

}  // namespace
}  // namespace starling::test
