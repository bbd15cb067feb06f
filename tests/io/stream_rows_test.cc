#include "io/stream_rows.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <map>
#include <random>

namespace starling::io {

namespace {

using std::chrono::milliseconds;
using Phase = StreamRows::Phase;

std::string_view text_of(StreamRows::Task::Kind kind) {
  constexpr std::array<std::string_view, 6> names{"connect",    "write",      "read",
                                                  "end output", "keep alive", "close"};
  return names[static_cast<std::size_t>(kind)];
}

std::string_view text_of(StreamEvent::Kind kind) {
  constexpr std::array<std::string_view, 6> names{"accepted", "connected", "readable",
                                                  "written",  "closed",    "failed"};
  return names[static_cast<std::size_t>(kind)];
}

// Acts as both the shard and the transport of a table with streams_max = 2.
class StreamRowsTest : public testing::Test, public StreamTransport::Sink {
 protected:
  static constexpr StreamId dialled{7};

  void on_event(const StreamEvent& event) override {
    if (!reported_events.empty()) reported_events += ", ";
    reported_events += text_of(event.kind);
    if (!event.bytes.empty()) reported_events += " " + std::string(as_text(event.bytes));
    if (event.error_number != 0) reported_events += " " + std::to_string(event.error_number);
    last = event.stream;
  }
  void submit(StreamOp::Kind kind, StreamId id = dialled, std::string_view text = "") {
    rows.submit({.kind = kind, .stream = id, .to = peer, .bytes = as_bytes(text)}, now);
  }
  void write(std::string_view text) { submit(StreamOp::Kind::write, dialled, text); }
  // Drains the transport's tasks and returns them as text: "connect 0, write 0".
  std::string tasks() {
    std::string all;
    while (const auto task = rows.next_task()) {
      if (!all.empty()) all += ", ";
      all += std::string(text_of(task->kind)) + " " + std::to_string(task->row);
      if (task->kind == StreamRows::Task::Kind::close_socket) rows.free(task->row);
    }
    return all;
  }
  // Delivers the shard's events and returns them as text: "connected, written".
  std::string events() {
    reported_events.clear();
    const std::size_t reported = rows.deliver(now, *this);
    EXPECT_EQ(reported == 0, reported_events.empty());
    return reported_events;
  }
  // Opens an outbound stream in row 0.
  void open_stream() {
    submit(StreamOp::Kind::connect);
    ASSERT_EQ(tasks(), "connect 0");
    rows.connected(0);
    ASSERT_EQ(events(), "connected");
  }

  const Endpoint peer{IpAddress::v4(10, 0, 0, 1), 7946};
  StreamRows rows{{.streams_max = 2, .linger_max = milliseconds(1'000), .long_lived_max = 1}};
  Instant now{milliseconds(5'000)};
  std::string reported_events;
  StreamId last{};
};

TEST_F(StreamRowsTest, CarriesRequestAndResponse) {
  open_stream();
  write("state?");
  EXPECT_EQ(tasks(), "write 0");
  EXPECT_EQ(as_text(rows[0].unwritten), "state?");
  rows.wrote(0, 2);
  EXPECT_EQ(events(), "");
  EXPECT_EQ(as_text(rows[0].unwritten), "ate?");
  rows.wrote(0, 4);
  EXPECT_EQ(events(), "written");
  rows.received(0, as_bytes("alive"));
  EXPECT_TRUE(rows.due());
  EXPECT_EQ(events(), "readable alive");
  EXPECT_EQ(tasks(), "read 0");
  rows.peer_ended(0);
  EXPECT_EQ(events(), "closed");
  EXPECT_EQ(tasks(), "close 0");
  EXPECT_TRUE(rows.idle());
}

TEST_F(StreamRowsTest, LongLivedStreamDoesNotCountAgainstLimit) {
  const auto try_accept = [&] { return rows.accepted(peer).has_value(); };
  EXPECT_TRUE(try_accept() && try_accept() && !try_accept());
  EXPECT_EQ(events(), "accepted, accepted");
  const StreamId one = last;
  submit(StreamOp::Kind::keep, one);
  submit(StreamOp::Kind::keep, one);
  EXPECT_EQ(tasks(), "keep alive 1");
  EXPECT_TRUE(try_accept() && !try_accept());
  EXPECT_EQ(events(), "accepted");
  submit(StreamOp::Kind::keep, last);
  EXPECT_EQ(tasks(), "keep alive 2");
  EXPECT_FALSE(try_accept()) << "only one stream may be long-lived";
  rows.peer_ended(1);
  EXPECT_EQ(events(), "closed");
  EXPECT_EQ(tasks(), "close 1");
  EXPECT_FALSE(try_accept()) << "the closed stream did not count against streams_max";
}

TEST_F(StreamRowsTest, ClosedEventWaitsForPendingWrite) {
  open_stream();
  write("answer");
  rows.peer_ended(0);
  EXPECT_EQ(events(), "");
  rows.wrote(0, 6);
  EXPECT_EQ(events(), "written");
  write("its rest");
  EXPECT_EQ(events(), "");
  rows.wrote(0, 8);
  EXPECT_EQ(events(), "written");
  EXPECT_EQ(events(), "closed");
}

TEST_F(StreamRowsTest, ClosedStreamLingersUntilPeerEnds) {
  open_stream();
  rows.received(0, as_bytes("never read"));
  submit(StreamOp::Kind::close);
  EXPECT_EQ(tasks(), "end output 0, read 0");
  rows.received(0, as_bytes("dropped"));
  EXPECT_EQ(tasks(), "read 0");
  EXPECT_EQ(events(), "");
  // The id can be reused immediately.
  submit(StreamOp::Kind::connect);
  EXPECT_EQ(tasks(), "connect 1");
  rows.peer_ended(0);
  EXPECT_EQ(events(), "");
  EXPECT_EQ(tasks(), "close 0");
}

TEST_F(StreamRowsTest, LingeringEndsAfterLingerMax) {
  open_stream();
  submit(StreamOp::Kind::close);
  const auto accepted = rows.accepted(peer);
  ASSERT_TRUE(accepted);
  EXPECT_EQ(events(), "accepted");
  now += milliseconds(400);
  submit(StreamOp::Kind::close, last);
  EXPECT_EQ(tasks(), "end output 0, end output 1");
  EXPECT_EQ(rows.next_due(), now + milliseconds(600));
  now = rows.next_due();
  EXPECT_EQ(events(), "");
  EXPECT_EQ(tasks(), "close 0");
  now = rows.next_due();
  EXPECT_EQ(events(), "");
  EXPECT_EQ(tasks(), "close 1");
  EXPECT_EQ(rows.next_due(), Instant::max());
}

TEST_F(StreamRowsTest, CloseAbandonsPendingWrite) {
  open_stream();
  write("half of it");
  rows.wrote(0, 4);
  submit(StreamOp::Kind::close);
  EXPECT_EQ(tasks(), "write 0, close 0");
  EXPECT_EQ(events(), "");
}

TEST_F(StreamRowsTest, FirstFailureIsDeliveredAfterPendingInput) {
  open_stream();
  write("question");
  rows.failed(0, EPIPE);
  rows.received(0, as_bytes("no"));
  rows.failed(0, ECONNRESET);
  rows.wrote(0, 1);  // a late completion of the earlier write
  EXPECT_EQ(events(), "readable no, failed " + std::to_string(EPIPE));
}

TEST_F(StreamRowsTest, FailedConnectDeliversOnlyFailedEvent) {
  submit(StreamOp::Kind::connect);
  rows.failed(0, ECONNREFUSED);
  EXPECT_EQ(events(), "failed " + std::to_string(ECONNREFUSED));
  EXPECT_EQ(tasks(), "connect 0, close 0");
}

TEST_F(StreamRowsTest, ConnectsBeyondLimitFailUnlessAlreadyClosed) {
  for (std::uint32_t id = 0; id < 4; ++id) submit(StreamOp::Kind::connect, StreamId{id});
  EXPECT_EQ(tasks(), "connect 0, connect 1");
  submit(StreamOp::Kind::close, StreamId{3});
  EXPECT_EQ(events(), "failed " + std::to_string(ENOBUFS));
  EXPECT_EQ(last, StreamId{2});
}

TEST_F(StreamRowsTest, OldestLingeringStreamIsEvictedAtLimit) {
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(rows.accepted(peer));
    ASSERT_EQ(events(), "accepted");
    now += milliseconds(1);
    submit(StreamOp::Kind::close, last);
  }
  EXPECT_EQ(tasks(), "end output 0, end output 1, end output 2, close 0");
}

TEST_F(StreamRowsTest, PeersBeyondTheLimitAreNotAccepted) {
  EXPECT_EQ(rows.space(), 2U);
  ASSERT_TRUE(rows.accepted(peer));
  ASSERT_TRUE(rows.accepted(peer));
  EXPECT_EQ(rows.space(), 0U);
  EXPECT_FALSE(rows.accepted(peer));
}

TEST_F(StreamRowsTest, ResultsForEndedStreamAreIgnored) {
  open_stream();
  const std::uint32_t serial = rows[0].serial;
  write("bytes");
  submit(StreamOp::Kind::close);
  // The transport has not closed the socket yet.
  rows.wrote(0, 5);
  rows.received(0, as_bytes("late"));
  rows.peer_ended(0);
  rows.failed(0, ECANCELED);
  EXPECT_EQ(rows[0].phase, Phase::gone);
  EXPECT_EQ(events(), "");
  EXPECT_EQ(tasks(), "write 0, close 0");
  EXPECT_EQ(rows[0].phase, Phase::free);
  EXPECT_NE(rows[0].serial, serial);
}

// Simulates a shard and a kernel that perform random legal actions in random order.
class RandomStreamDriver : public StreamTransport::Sink {
 public:
  explicit RandomStreamDriver(unsigned seed) : random_(seed) {}

  void on_event(const StreamEvent& event) override {
    Known& stream = known_[event.stream];
    const bool first =
        event.kind == StreamEvent::Kind::accepted || event.kind == StreamEvent::Kind::connected;
    if (first) {
      EXPECT_FALSE(stream.open);
      stream.open = true;
    } else if (event.kind != StreamEvent::Kind::failed) {
      EXPECT_TRUE(stream.open) << "the stream was never announced, or has already ended";
    }
    if (event.kind == StreamEvent::Kind::written) {
      EXPECT_TRUE(std::exchange(stream.writing, false));
    }
    if (event.kind == StreamEvent::Kind::closed || event.kind == StreamEvent::Kind::failed) {
      known_.erase(event.stream);
    }
  }

  void step() {
    now_ += milliseconds(pick(300));
    pick(3) == 0 ? kernel() : shard();
    while (const auto task = rows_.next_task()) {
      if (task->kind == StreamRows::Task::Kind::close_socket) rows_.free(task->row);
    }
    if (pick(2) == 0) rows_.deliver(now_, *this);
  }

  // Closes every stream, lets the linger time pass, and expects all rows to be free.
  void end() {
    rows_.deliver(now_, *this);  // announces the streams that were just accepted
    for (const auto& [id, stream] : known_) submit(StreamOp::Kind::close, id);
    known_.clear();
    now_ += milliseconds(1'000);
    rows_.deliver(now_, *this);
    EXPECT_TRUE(known_.empty());
    while (const auto task = rows_.next_task()) {
      if (task->kind == StreamRows::Task::Kind::close_socket) rows_.free(task->row);
    }
    for (std::size_t row = 0; row < rows_.size(); ++row) EXPECT_EQ(rows_[row].phase, Phase::free);
    EXPECT_TRUE(rows_.idle());
    EXPECT_EQ(rows_.space(), streams_max);
  }

 private:
  struct Known {
    bool open = false, writing = false;
  };
  static constexpr std::size_t streams_max = 3;

  unsigned pick(unsigned below) { return std::uniform_int_distribution(0U, below - 1)(random_); }
  void submit(StreamOp::Kind kind, StreamId id, Bytes bytes = {}) {
    rows_.submit({.kind = kind, .stream = id, .to = {}, .bytes = bytes}, now_);
  }

  void shard() {
    if (known_.empty() || pick(4) == 0) {
      const StreamId id{next_id_++};
      known_[id] = {};
      return submit(StreamOp::Kind::connect, id);
    }
    const auto chosen = std::next(known_.begin(), pick(static_cast<unsigned>(known_.size())));
    auto& [id, stream] = *chosen;
    if (pick(3) == 0) {
      submit(StreamOp::Kind::close, id);
      known_.erase(chosen);
    } else if (!stream.open) {
      return;
    } else if (pick(8) == 0) {
      submit(StreamOp::Kind::keep, id);
    } else if (!stream.writing) {
      stream.writing = true;
      submit(StreamOp::Kind::write, id, as_bytes(std::string_view("bytes").substr(pick(6))));
    }
  }

  void kernel() {
    const std::size_t row = pick(static_cast<unsigned>(rows_.size()));
    const StreamRows::Stream& stream = rows_[row];
    if (stream.phase == Phase::free) {
      const bool space = rows_.space() > 0;
      EXPECT_EQ(rows_.accepted({}).has_value(), space);
    } else if (pick(8) == 0) {
      rows_.failed(row, ECONNRESET);
    } else if (stream.phase == Phase::connecting) {
      rows_.connected(row);
    } else if (!stream.unwritten.empty()) {
      rows_.wrote(row, 1 + pick(static_cast<unsigned>(stream.unwritten.size())));
    } else if (pick(4) == 0) {
      rows_.peer_ended(row);
    } else if (stream.chunk.empty() && !stream.peer_ended) {
      rows_.received(row, as_bytes("chunk"));
    }
  }

  std::mt19937 random_;
  StreamRows rows_{
      {.streams_max = streams_max, .linger_max = milliseconds(1'000), .long_lived_max = 2}};
  Instant now_{milliseconds(1)};
  std::map<StreamId, Known> known_;
  std::uint32_t next_id_ = 0;
};

TEST(StreamRows, RandomOperationsLeaveAllRowsFree) {
  for (unsigned seed = 0; seed < 300 && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RandomStreamDriver driver(seed);
    for (int i = 0; i < 300; ++i) driver.step();
    driver.end();
  }
}

}  // namespace

}  // namespace starling::io
