#include "sim/world/machine.h"

#include <gtest/gtest.h>

#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

const Instant start{std::chrono::hours(1)};

class Recorder : public MachineOutput {
 public:
  void on_packet(NodeId, const Endpoint& to, Bytes bytes) override {
    packets.push_back({to, std::string(as_text(bytes))});
  }
  void on_stream_ops(NodeId, std::span<const StreamOp> ops) override {
    for (const StreamOp& op : ops) kinds.push_back(op.kind);
  }
  void on_event(NodeId, const Event& event) override {
    events += event.as<events::Trace>() == nullptr;
  }

  std::vector<std::pair<Endpoint, std::string>> packets;
  std::vector<StreamOp::Kind> kinds;
  std::size_t events = 0;
};

class MachineTest : public testing::Test {
 protected:
  EngineOptions options() const {
    EngineOptions options;
    options.name = name_of(a);
    options.advertise = endpoint_of(a);
    options.capacity.members_max = 16;
    options.capacity.event_ring_bytes = 1u << 16;
    options.capacity.command_ring_bytes = 1u << 14;
    return options;
  }
  Datagram ping() {
    std::array<std::byte, 256> buffer;
    Writer out(buffer);
    encode(Ping{.sequence = SequenceNumber{77}, .node = name_of(a), .source = {}}, out);
    Datagram datagram{start, 1, b, a, endpoint_of(b), {}};
    datagram.bytes.assign(out.written().begin(), out.written().end());
    return datagram;
  }

  Recorder recorder_;
  PollBuffers buffers_{EngineOptions{}.tx_buffer_bytes()};
  Machine machine_{a, buffers_, recorder_};
  Links links_{2, {}, 1};
  Report report_;
  Network network_{links_, Random(1), true, report_};
  Random random_{3};
};

TEST_F(MachineTest, SendsAckForPingToOutput) {
  machine_.start(options(), start);
  EXPECT_TRUE(machine_.ready(start));
  EXPECT_LT(machine_.poll(start, random_, network_, 100), 100U);
  EXPECT_GT(recorder_.events, 0U);
  EXPECT_FALSE(machine_.ready(start));
  machine_.put(ping(), network_);
  EXPECT_TRUE(machine_.ready(start));
  machine_.poll(start, random_, network_, 100);
  ASSERT_EQ(recorder_.packets.size(), 1U);
  EXPECT_EQ(recorder_.packets[0].first, endpoint_of(b))
      << "a ping without a source is acked to its sender";
}

TEST_F(MachineTest, StallHoldsMessagesWhileTimersRun) {
  machine_.start(options(), start);
  machine_.poll(start, random_, network_, 100);
  machine_.put(ping(), network_);
  machine_.stall();
  machine_.stall();
  EXPECT_FALSE(machine_.ready(start)) << "input must be held back";
  EXPECT_LT(machine_.next_due(), start + std::chrono::seconds(2)) << "timers must still be due";
  machine_.unstall();
  EXPECT_TRUE(machine_.stalled()) << "nested";
  machine_.unstall();
  EXPECT_TRUE(machine_.ready(start));
  machine_.poll(start, random_, network_, 100);
  ASSERT_EQ(recorder_.packets.size(), 1U);
  // Outgoing datagrams are held back too.
  machine_.stall();
  const Command event{.what = commands::UserEvent{.name = "late", .payload = {}}};
  ASSERT_TRUE(machine_.send(event));
  Datagram again = ping();
  machine_.put(std::move(again), network_);
  machine_.poll(start, random_, network_, 100);
  EXPECT_EQ(recorder_.packets.size(), 1U);
  machine_.unstall();
  machine_.poll(start, random_, network_, 100);
  EXPECT_EQ(recorder_.packets.size(), 2U);
}

TEST_F(MachineTest, PausedProcessIsNotPolledAndKeepsDatagrams) {
  machine_.start(options(), start);
  machine_.poll(start, random_, network_, 100);
  EXPECT_TRUE(machine_.pause());
  EXPECT_FALSE(machine_.pause()) << "nested: no change";
  machine_.put(ping(), network_);
  EXPECT_FALSE(machine_.ready(start + std::chrono::hours(1)));
  EXPECT_FALSE(machine_.resume());
  EXPECT_TRUE(machine_.resume());
  machine_.poll(start + std::chrono::seconds(1), random_, network_, 100);
  EXPECT_EQ(recorder_.packets.size(), 1U);
}

TEST_F(MachineTest, IgnoresCallsWithoutProcess) {
  machine_.put(ping(), network_);
  EXPECT_FALSE(machine_.ready(start));
  EXPECT_EQ(machine_.next_due(), Instant::max());
  EXPECT_FALSE(machine_.send({}));
  EXPECT_FALSE(machine_.pause());
  machine_.start(options(), start);
  machine_.put(ping(), network_);
  machine_.stop();
  EXPECT_EQ(machine_.next_due(), Instant::max());
}

}  // namespace
}  // namespace starling::sim
