// Stream floods against a transport with few slots and a backlog, mixed with legitimate requests.
#include "core/sync/stream_admission.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint32_t streams_max = 64;
const IpAddress honest = IpAddress::v4(127, 0, 0, 1), flooder = IpAddress::v4(127, 0, 0, 2);

// A push/pull without nodes.
const ByteVector request = from_hex("0683a44a6f696ec2a54e6f64657300ac5573657253746174654c656e00");

LoneNode node_for_floods(std::uint32_t per_source = 0) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.streams_max = streams_max;
  options.capacity.streams_per_source_max = per_source;
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  return LoneNode(options);
}

// Plays the transport and all peers. Like the kernel's backlog, this one keeps the earliest
// connections and drops the excess.
class AdmissionFixture {
 public:
  static constexpr std::size_t backlog_max = 4096;

  explicit AdmissionFixture(LoneNode& node) : node_(node) {}

  // Opens a connection. If `asks` is true, it sends a request immediately.
  void dial(const IpAddress& from, bool asks) {
    if (backlog_.size() < backlog_max) backlog_.push_back({from, asks, node_.now()});
  }
  // Sends one byte of a request on each of the flooder's streams.
  void drip() {
    for (auto& [id, row] : std::map(rows_)) {
      if (row.asks || row.sent + 1 >= request.size() || !rows_.contains(id)) continue;
      event(id, StreamEvent::Kind::readable, Bytes(request).subspan(rows_[id].sent++, 1));
    }
  }
  // Simulates one millisecond, like one poll of a transport: executes the node's stream operations,
  // then accepts waiting connections.
  void poll_once() {
    settle();
    for (int i = 0; i < 16 && rows_.size() < streams_max && !backlog_.empty(); ++i) {
      const PendingConnection next = backlog_.front();
      backlog_.pop_front();
      const StreamId id{stream_accepted_bit | ++last_};
      rows_[id] = {.from = next.from, .asks = next.asks, .dialed = next.at};
      flooder_streams_max = std::max(flooder_streams_max, held(flooder));
      event(id, StreamEvent::Kind::accepted, {});
      if (next.asks) event(id, StreamEvent::Kind::readable, request);
      settle();  // only a few states can be in flight at a time
    }
    settle();
    node_.advance(1ms);
  }
  std::size_t held(const IpAddress& from) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(rows_, [&](const auto& row) { return row.second.from == from; }));
  }

  std::size_t answered = 0, lost = 0;  // connections that sent a request
  Duration slowest{};
  std::size_t flooder_streams_max = 0;

 private:
  struct PendingConnection {
    IpAddress from;
    bool asks;
    Instant at;
  };
  struct Row {
    IpAddress from;
    bool asks = false;
    Instant dialed;
    bool answered = false;
    std::size_t sent = 0;
  };
  void event(StreamId id, StreamEvent::Kind kind, Bytes bytes) {
    node_.stream_event(
        {.kind = kind, .stream = id, .peer = {rows_[id].from, 40000}, .bytes = bytes});
  }
  void settle() {
    for (auto ops = node_.take_stream_ops(); !ops.empty(); ops = node_.take_stream_ops()) {
      for (const StreamOp& op : ops) {
        const auto at = rows_.find(op.stream);
        if (at == rows_.end()) continue;
        if (op.kind == StreamOp::Kind::write) {
          if (at->second.asks) {
            ++answered;
            slowest = std::max(slowest, node_.now() - at->second.dialed);
          }
          at->second.answered = true;
          event(op.stream, StreamEvent::Kind::written, {});
          continue;
        }
        if (at->second.asks && !at->second.answered) ++lost;
        rows_.erase(at);
      }
    }
  }

  LoneNode& node_;
  std::deque<PendingConnection> backlog_;
  std::map<StreamId, Row> rows_;
  std::uint32_t last_ = 0;
};

struct Flood {
  int per_second;
  bool drips;
  int sources = 1;
};

// Runs a flood for ten seconds, with two legitimate requests per second.
AdmissionFixture flooded(LoneNode& node, const Flood& flood) {
  AdmissionFixture fixture(node);
  int due = 0, dialed = 0;
  for (int ms = 0; ms < 10'000; ++ms) {
    for (due += flood.per_second; due >= 1000; due -= 1000) {
      fixture.dial(
          IpAddress::v4(127, 0, 0, static_cast<std::uint8_t>(2 + dialed++ % flood.sources)), false);
    }
    if (flood.drips && ms % 10 == 0) fixture.drip();
    if (ms % 500 == 250) fixture.dial(honest, true);
    fixture.poll_once();
  }
  for (int ms = 0; ms < 1000; ++ms) fixture.poll_once();
  return fixture;
}

TEST(StreamAdmission, FloodFromOneSourceDoesNotBlockOthers) {
  for (const Flood& flood : {Flood{40, false}, Flood{100, false}, Flood{500, false},
                             Flood{50, true}, Flood{2500, true}}) {
    SCOPED_TRACE(std::to_string(flood.per_second) + (flood.drips ? ", dripping" : ", silent"));
    LoneNode node = node_for_floods();
    const AdmissionFixture fixture = flooded(node, flood);
    EXPECT_EQ(fixture.answered, 20u);
    EXPECT_EQ(fixture.lost, 0u);
    EXPECT_LE(fixture.slowest, 250ms);
    EXPECT_LE(fixture.held(flooder), node.options().capacity.source_streams());
  }
}

TEST(StreamAdmission, FloodFromSeveralSourcesDoesNotBlockOthers) {
  for (const int sources : {2, 5, 20}) {
    SCOPED_TRACE(sources);
    LoneNode node = node_for_floods();
    const AdmissionFixture fixture =
        flooded(node, {.per_second = 300, .drips = false, .sources = sources});
    EXPECT_EQ(fixture.answered, 20u);
    EXPECT_LE(fixture.slowest, 500ms);
  }
}

// Half of a large cluster starts at once behind one address. The connections fill all slots before
// the first request arrives, and none may be rejected.
TEST(StreamAdmission, BurstIsNotTreatedAsFlood) {
  LoneNode node = node_for_floods();
  AdmissionFixture fixture(node);
  for (int i = 0; i < 500; ++i) fixture.dial(flooder, true);
  for (int ms = 0; ms < 1000; ++ms) fixture.poll_once();
  EXPECT_EQ(fixture.answered, 500u);
  EXPECT_EQ(fixture.lost, 0u);
  for (std::uint32_t i = 0; i < streams_max; ++i) fixture.dial(flooder, false);
  for (int ms = 0; ms < 90; ++ms) fixture.poll_once();
  EXPECT_EQ(fixture.held(flooder), streams_max) << "the connections may just be slow";
  for (int ms = 0; ms < 200; ++ms) fixture.poll_once();
  EXPECT_EQ(fixture.held(flooder), node.options().capacity.source_streams());
}

// A stream that sends a large message over a slow link stays open, while idle streams from the same
// source are closed.
TEST(StreamAdmission, KeepsSlowButActiveStream) {
  LoneNode node = node_for_floods();
  const StreamId slow{stream_accepted_bit | 1};
  const auto event = [&](StreamId id, StreamEvent::Kind kind, Bytes bytes) {
    node.stream_event({.kind = kind, .stream = id, .peer = {flooder, 40000}, .bytes = bytes});
  };
  event(slow, StreamEvent::Kind::accepted, {});
  // A user message of 64 KiB.
  event(slow, StreamEvent::Kind::readable,
        from_hex("0881aa557365724d73674c656e"
                 "ce00010000"));
  const ByteVector part(1024, std::byte{1});
  std::uint32_t last = 1;
  for (int ms = 0; ms < 1000; ms += 50) {
    for (int i = 0; i < 5; ++i) {
      event(StreamId{stream_accepted_bit | ++last}, StreamEvent::Kind::accepted, {});
    }
    event(slow, StreamEvent::Kind::readable, part);
    for (const StreamOp& op : node.take_stream_ops()) ASSERT_NE(op.stream, slow) << ms;
    node.advance(50ms);
  }
  EXPECT_LE(node.stats().streams, 1 + node.options().capacity.source_streams());
}

TEST(StreamAdmission, PerSourceLimitCanAllowAllSessions) {
  LoneNode node = node_for_floods(streams_max);
  AdmissionFixture fixture(node);
  for (std::uint32_t i = 0; i < streams_max; ++i) fixture.dial(flooder, false);
  for (int ms = 0; ms < 1000; ++ms) fixture.poll_once();
  EXPECT_EQ(fixture.held(flooder), streams_max);
}

// A node with a key, and untrusted senders. A frame cannot be authenticated until it is complete.
class FrameFlood : public testing::Test {
 protected:
  static constexpr std::size_t frame = 1 << 20, together = 3 << 20, kept = 256 << 10;
  static EngineOptions options() {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.streams_max = 32;
    options.capacity.stream_frame_bytes_max = frame;
    options.capacity.stream_buffer_bytes = together;
    options.swim.probe_interval = Duration::zero();
    options.swim.push_pull_interval = Duration::zero();
    EXPECT_TRUE(options.keyring.add(*AesKey::from(from_hex("000102030405060708090a0b0c0d0e0f"))));
    return options;
  }
  void event(std::uint32_t id, StreamEvent::Kind kind, Bytes bytes = {},
             const IpAddress& from = flooder) {
    node_.stream_event({.kind = kind,
                        .stream = StreamId{stream_accepted_bit | id},
                        .peer = {from, 40000},
                        .bytes = bytes});
  }
  // Sends a frame except for its last byte.
  void send_nearly_all(std::uint32_t id) {
    event(id, StreamEvent::Kind::accepted);
    event(id, StreamEvent::Kind::readable, FrameHeader(frame, "").bytes());
    const std::vector<std::byte> piece(64 << 10);
    for (std::size_t sent = 0; sent + piece.size() < frame; sent += piece.size()) {
      event(id, StreamEvent::Kind::readable, piece);
    }
    event(id, StreamEvent::Kind::readable, Bytes(piece).subspan(1));
  }

  LoneNode node_{options()};
};

TEST_F(FrameFlood, IncompleteFramesShareMemoryLimitAndAreReleased) {
  for (std::uint32_t id = 1; id <= 20; ++id) {
    send_nearly_all(id);
    node_.advance(200ms);  // let the stream go idle
  }
  EXPECT_EQ(node_.stats().streams, 2u);
  EXPECT_EQ(node_.stats().counters.stream_buffer_overflows, 18u);
  node_.advance(11s);
  EXPECT_EQ(node_.stats().streams, 0u);
  EXPECT_GE(node_.take_idle_bytes(together), together - kept);
  EXPECT_EQ(node_.take_idle_bytes(together), 0u) << "idle bytes must be reported only once";
}

TEST_F(FrameFlood, AcceptsAuthenticFrameDuringFlood) {
  for (std::uint32_t id = 1; id <= 3; ++id) send_nearly_all(id);
  node_.advance(200ms);  // let the streams go idle
  // A minimal state, padded to the maximum frame size.
  ByteVector state = request;
  state.resize(frame - encrypt_overhead_v1);
  const FrameHeader header(frame, "");
  ByteVector sealed(frame);
  Cipher cipher(options().keyring);
  ASSERT_EQ(cipher.seal(1, Nonce{}, header.associated(), state, sealed), frame);
  event(9, StreamEvent::Kind::accepted, {}, honest);
  event(9, StreamEvent::Kind::readable, header.bytes(), honest);
  for (Bytes rest = sealed; !rest.empty();) {
    const Bytes piece = rest.first(std::min<std::size_t>(rest.size(), 64 << 10));
    event(9, StreamEvent::Kind::readable, piece, honest);
    rest = rest.subspan(piece.size());
  }
  EXPECT_EQ(node_.stats().counters.push_pulls_served, 1u);
}

// Peers that send their requests within one poll and read the responses when the test directs.
class Crowd {
 public:
  explicit Crowd(LoneNode& node) : node_(node) {}

  StreamId ask(const IpAddress& from) {
    const StreamId id{stream_accepted_bit | ++last_};
    node_.stream_event({.kind = StreamEvent::Kind::accepted, .stream = id, .peer = {from, 40000}});
    node_.stream_event({.kind = StreamEvent::Kind::readable, .stream = id, .bytes = request});
    return id;
  }
  // Returns the streams that were written to since the last call.
  std::vector<StreamId> answered() {
    std::vector<StreamId> streams;
    for (const StreamOp& op : node_.take_stream_ops()) {
      if (op.kind == StreamOp::Kind::write) streams.push_back(op.stream);
    }
    return streams;
  }
  void read(StreamId id) { node_.stream_event({.kind = StreamEvent::Kind::written, .stream = id}); }

 private:
  LoneNode& node_;
  std::uint32_t last_ = 0;
};

TEST(StreamAdmission, ServesAllSimultaneousJoins) {
  for (const bool one_address : {false, true}) {
    LoneNode node = node_for_floods();
    Crowd crowd(node);
    for (std::uint8_t i = 0; i < 40; ++i)
      crowd.ask(one_address ? honest : IpAddress::v4(10, 0, 0, i));
    std::size_t answered = 0;
    for (int ms = 0; ms < 100; ++ms) {
      for (const StreamId id : crowd.answered()) {
        crowd.read(id);
        ++answered;
      }
      node.advance(1ms);
    }
    EXPECT_EQ(answered, 40u);
  }
}

TEST(StreamAdmission, PeerThatNeverReadsDoesNotBlockOthers) {
  LoneNode node = node_for_floods();
  Crowd crowd(node);
  for (int second = 0; second < 5; ++second) {
    for (std::uint32_t i = 0; i < streams_max; ++i) crowd.ask(flooder);
    node.advance(1s);
    crowd.answered();
    const StreamId joiner = crowd.ask(honest);
    EXPECT_EQ(crowd.answered(), std::vector{joiner});
    crowd.read(joiner);
  }
}

}  // namespace
}  // namespace starling::test
