#include "agent/bench/messages.h"

#include <gtest/gtest.h>

#include "agent/bench/schedule.h"
#include "agent/bench/tally.h"
#include "wire/direct_message.h"

namespace starling::agent {
namespace {

TEST(BenchCall, LargestCallRoundTripsWithinDirectMessage) {
  const BenchCall call{.id = UINT64_MAX,
                       .operation = BenchOperation::start,
                       .run = UINT32_MAX,
                       .offset_ns = -bench_clock_ns_max,
                       .sender_hashes = std::vector(bench_senders_max, UINT64_MAX),
                       .sender = 63,
                       .load = {bench_clock_ns_max, bench_rate_max, bench_rate_max * 3'600,
                                1'000'000, "saturate:16,32"}};
  const std::string message = encode_bench_call(call);
  EXPECT_LE(message.size(), direct_message_bytes_max);
  const auto decoded = decode_bench_call(as_bytes(message));
  ASSERT_TRUE(decoded);
  EXPECT_EQ(encode_bench_call(*decoded), message);
  for (std::size_t size = 0; size < message.size(); ++size) {
    EXPECT_FALSE(decode_bench_call(as_bytes(message).first(size))) << size;
  }
}

TEST(BenchReply, LargestReplyRoundTripsWithinDirectMessage) {
  constexpr std::uint64_t most = UINT64_MAX;
  const BenchReply reply{
      .id = most,
      .report = {.received = most,
                 .in_gaps = most,
                 .duplicates = most,
                 .reordered = most,
                 .last_received_ns = bench_clock_ns_max,
                 .backlog_us = most,
                 // The latency of a run of one hour fits in 32 bits.
                 .latency_us = std::vector<std::uint64_t>(bench_quantiles.size(), UINT32_MAX),
                 .accepted = most,
                 .refused = most,
                 .disruptions = most,
                 .wait_peers_ns = most,
                 .wait_local_ns = most,
                 .wait_rate_ns = most,
                 .slowest_reporter = std::string(255, 'x'),
                 .gossip_copies = most,
                 .log_packets = most,
                 .log_duplicates = most,
                 .bytes_out = most,
                 .gossip_rate_max = most,
                 .serf_members = most}};
  const std::string message = encode_bench_reply(reply);
  EXPECT_LE(message.size(), direct_message_bytes_max);
  const auto decoded = decode_bench_reply(as_bytes(message));
  ASSERT_TRUE(decoded);
  EXPECT_EQ(encode_bench_reply(*decoded), message);
}

TEST(BenchMessages, ValuesOutOfRangeAreRejected) {
  for (const BenchCall& call :
       {BenchCall{.operation = BenchOperation{0}}, BenchCall{.operation = BenchOperation{6}},
        BenchCall{.run = 1ULL << 32}, BenchCall{.offset_ns = INT64_MIN},
        BenchCall{.sender_hashes = std::vector<std::uint64_t>(65)},
        BenchCall{.operation = BenchOperation::start}}) {
    EXPECT_FALSE(decode_bench_call(as_bytes(encode_bench_call(call))));
  }
  for (const BenchReply& reply :
       {BenchReply{.status = BenchStatus{4}}, BenchReply{.now_ns = INT64_MAX},
        BenchReply{.report = {.last_received_ns = INT64_MIN}},
        BenchReply{.report = {.latency_us = {1}}}}) {
    EXPECT_FALSE(decode_bench_reply(as_bytes(encode_bench_reply(reply))));
  }
}

}  // namespace
}  // namespace starling::agent
