// Tests of matching acks to probes (protocol/memberlist section 11).
#include "core/detector/probe_index.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

SequenceNumber next_ping(LoneNode& node) {
  for (int i = 0; i < 5'000; ++i) {
    node.advance(1ms);
    for (const ByteVector& message : node.take_messages(MessageType::ping)) {
      Scratch scratch;
      return decode_ping(body_of(message), scratch)->sequence;
    }
  }
  ADD_FAILURE() << "no probe was sent";
  return {};
}

TEST(ProbeIndex, AckEndsOnlyProbeWithSameSequenceNumber) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  node.receive_message(Peer{.name = "target", .host = 2}.alive(1));
  const SequenceNumber first = next_ping(node);
  node.advance(1s);  // the first probe is over
  const SequenceNumber second = next_ping(node);
  const std::uint64_t ended = node.stats().counters.probes_ended;
  node.receive_message(Ack{.sequence = first, .payload = {}});
  EXPECT_EQ(node.stats().counters.probes_ended, ended);
  EXPECT_EQ(node.stats().counters.quorum_probes_alive, 1u) << "a late ack restarts the suspicion";
  node.receive_message(Ack{.sequence = second, .payload = {}});
  EXPECT_EQ(node.stats().counters.probes_ended, ended + 1);
}

}  // namespace
}  // namespace starling::test
