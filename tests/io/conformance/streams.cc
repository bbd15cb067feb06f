#include "tests/io/conformance/streams.h"

#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "io/address.h"
#include "io/file.h"

namespace starling::io {

namespace {

using Kind = StreamEvent::Kind;

// A peer with its own socket, which can half-close and stay open, unlike a transport.
class PlainPeer {
 public:
  explicit PlainPeer(const Endpoint& to) {
    SocketAddress address;
    EXPECT_TRUE(to_socket_address(to, AF_INET, Zone::none, address));
    EXPECT_EQ(::connect(socket_.descriptor(), address.get(), address.bytes), 0);
  }
  // Returns false if the connection was reset.
  bool send(std::string_view text) {
    return ::send(socket_.descriptor(), text.data(), text.size(), MSG_NOSIGNAL) > 0;
  }
  void half_close() { shutdown(socket_.descriptor(), SHUT_WR); }
  // Returns all input so far.
  const std::string& input() {
    std::array<char, 65536> buffer;
    for (ssize_t n;
         (n = recv(socket_.descriptor(), buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0;)
      input_.append(buffer.data(), static_cast<std::size_t>(n));
    return input_;
  }

 private:
  File socket_{socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  std::string input_;
};

std::string pattern(std::size_t bytes) {
  std::string text(bytes, '\0');
  for (std::size_t i = 0; i < bytes; ++i) text[i] = static_cast<char>((i * 131) >> 3);
  return text;
}

TEST_P(StreamConformance, CarriesBytesBothWays) {
  // The source address that the kernel selects for loopback connections.
  const Endpoint usual{IpAddress::v4(127, 0, 0, 1), 0};
  OPEN_PAIR({.bind = usual});
  EXPECT_TRUE(is_accepted(accepted));
  EXPECT_EQ(b.seen.first(Kind::accepted).peer.address, usual.address);
  const std::string request = "state?", response = pattern(100'000);
  a.write(dialled, request);
  ASSERT_TRUE(poll_until([&] { return b.seen.bytes_of(accepted) == request; }));
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::written) == 1; }));
  b.write(accepted, response);
  ASSERT_TRUE(poll_until([&] { return a.seen.bytes_of(dialled).size() == response.size(); }));
  EXPECT_EQ(a.seen.bytes_of(dialled), response);
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::written) == 1; }));
  expect_no_events();
}

TEST_P(StreamConformance, ClosedStreamEndsNoWaitWhileAChildHasItsSocket) {
  OPEN_PAIR();
  const pid_t child = fork();
  if (child == 0) _exit(static_cast<int>(sleep(60)));
  ASSERT_GT(child, 0);
  a.close(dialled);
  b.write(accepted, "unread");
  for (int i = 0; i < 20; ++i) poll_once();
  // A busy machine can only lower this number. A transport may also cap its waits at 1 ms.
  int waits = 0;
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(50);
  for (; std::chrono::steady_clock::now() < end; ++waits) a.poll_once();
  kill(child, SIGKILL);
  waitpid(child, nullptr, 0);
  EXPECT_LE(waits, 100);
}

TEST_P(StreamConformance, CarriesBytesOverIpv6) {
  OPEN_PAIR({.bind = loopback_v6()});
  EXPECT_EQ(b.seen.first(Kind::accepted).peer.address, loopback_v6().address);
  a.write(dialled, "six");
  ASSERT_TRUE(poll_until([&] { return b.seen.bytes_of(accepted) == "six"; }));
}

TEST_P(StreamConformance, ReportsARefusedConnect) {
  OPEN(a);  // open first, or a could be assigned the port that is freed below
  Endpoint unbound;
  {
    Side gone;
    OPEN(gone);
    unbound = gone.transport->bound();
    gone.poll_once();
    gone.transport->leave();
  }
  a.connect(dialled, unbound);
  ASSERT_TRUE(until([&] { return !a.seen.events.empty(); }, [&] { a.poll_once(); }));
  ASSERT_EQ(a.seen.events.size(), 1U);
  EXPECT_EQ(a.seen.events[0].kind, Kind::failed);
  EXPECT_EQ(a.seen.events[0].stream, dialled);
  EXPECT_EQ(a.seen.events[0].error_number, ECONNREFUSED);
  // The id is free again.
  a.connect(dialled, unbound);
  ASSERT_TRUE(until([&] { return a.seen.events.size() == 2; }, [&] { a.poll_once(); }));
}

TEST_P(StreamConformance, HoldsBackABigWriteUntilTheReaderReads) {
  OPEN_PAIR();
  const std::string big = pattern(8u << 20);
  a.write(dialled, big);
  // While the reader does not poll, only the socket buffers can take data.
  for (int i = 0; i < 50; ++i) a.poll_once();
  EXPECT_EQ(a.seen.count(Kind::written), 0U);
  // Each call yields at most one chunk of this stream.
  std::size_t chunks_max = 0, chunk_bytes_max = 0;
  ASSERT_TRUE(until([&] { return b.seen.bytes_of(accepted).size() == big.size(); },
                    [&] {
                      for (int i = 0; i < 16; ++i) {
                        const std::size_t before = b.seen.events.size();
                        b.poll_once();
                        chunks_max = std::max(chunks_max, b.seen.events.size() - before);
                        if (b.seen.events.size() > before) {
                          chunk_bytes_max =
                              std::max(chunk_bytes_max, b.seen.events.back().bytes.size());
                        }
                        a.poll_once(Duration::zero());
                      }
                    }));
  EXPECT_EQ(chunks_max, 1U);
  EXPECT_LE(chunk_bytes_max, 65'536U);
  EXPECT_EQ(b.seen.bytes_of(accepted), big);
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::written) == 1; }));
}

TEST_P(StreamConformance, CarriesBigWritesBothWaysAtOnce) {
  OPEN_PAIR();
  const std::string up = pattern(3u << 20), down = pattern(2u << 20);
  a.write(dialled, up);
  b.write(accepted, down);
  ASSERT_TRUE(poll_until([&] {
    return a.seen.count(Kind::written) == 1 && b.seen.count(Kind::written) == 1 &&
           a.seen.bytes_of(dialled).size() == down.size() &&
           b.seen.bytes_of(accepted).size() == up.size();
  }));
  EXPECT_EQ(a.seen.bytes_of(dialled), down);
  EXPECT_EQ(b.seen.bytes_of(accepted), up);
}

TEST_P(StreamConformance, CloseAfterWriteSendsAllBytesThenFin) {
  OPEN_PAIR();
  const std::string state = pattern(1u << 20);
  b.write(accepted, state);
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::written) == 1; }));
  b.close(accepted);
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::closed) == 1; }));
  EXPECT_EQ(a.seen.bytes_of(dialled), state);
  EXPECT_EQ(a.seen.count(Kind::failed), 0U);
  expect_no_events();
}

TEST_P(StreamConformance, HalfClosedStreamLastsWhileAResponseIsOwed) {
  OPEN(b);
  b.seen.responds = true;
  PlainPeer peer(b.transport->bound());
  const auto poll_b_until = [&](auto done) { return until(done, [&] { b.poll_once(); }); };
  peer.half_close();
  ASSERT_TRUE(poll_b_until([&] { return b.seen.asked; }));
  b.write(b.seen.first(Kind::accepted).stream, "response");
  ASSERT_TRUE(poll_b_until([&] { return peer.input() == "response"; }));
  b.seen.asked = false;
  ASSERT_TRUE(poll_b_until([&] { return b.seen.asked; }));
  EXPECT_EQ(b.seen.count(Kind::closed), 0U);
  b.seen.responds = false;
  ASSERT_TRUE(poll_b_until([&] { return b.seen.count(Kind::closed) == 1; }));
}

TEST_P(StreamConformance, HalfClosedStreamLastsUntilItsResponseIsWritten) {
  OPEN(b);
  b.seen.responds = true;
  PlainPeer peer(b.transport->bound());
  peer.half_close();
  ASSERT_TRUE(until([&] { return b.seen.asked; }, [&] { b.poll_once(); }));
  const std::string response = pattern(8u << 20);
  b.write(b.seen.first(Kind::accepted).stream, response);
  b.seen.responds = false;
  const auto is_complete = [&] {
    return peer.input().size() == response.size() && b.seen.count(Kind::closed) == 1;
  };
  ASSERT_TRUE(until(is_complete, [&] { b.poll_once(); }));
  EXPECT_TRUE(peer.input() == response);
}

TEST_P(StreamConformance, CloseWithUnreadInputPreservesWrittenBytes) {
  OPEN_PAIR();
  // b has not read all of a's bytes when it closes: a plain close would reset the connection.
  const std::string response = pattern(60'000);
  a.write(dialled, pattern(100'000));
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::written) == 1; }));
  b.write(accepted, response);
  ASSERT_TRUE(until([&] { return b.seen.count(Kind::written) == 1; }, [&] { b.poll_once(); }));
  b.close(accepted);
  const std::size_t at_close = b.seen.events.size();
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::closed) == 1; }));
  EXPECT_EQ(a.seen.bytes_of(dialled), response);
  EXPECT_EQ(a.seen.count(Kind::failed), 0U);
  for (int i = 0; i < 20; ++i) poll_once();
  EXPECT_EQ(b.seen.events.size(), at_close);  // no events after close
}

TEST_P(StreamConformance, CloseWithAPendingWriteAbandonsIt) {
  OPEN_PAIR();
  const std::string big = pattern(8u << 20);
  a.write(dialled, big);
  a.poll_once();
  a.close(dialled);
  const std::size_t at_close = a.seen.events.size();
  ASSERT_TRUE(
      poll_until([&] { return b.seen.count(Kind::closed) + b.seen.count(Kind::failed) == 1; }));
  EXPECT_LT(b.seen.bytes_of(accepted).size(), big.size());
  EXPECT_EQ(a.seen.events.size(), at_close);
  // The id can be reused immediately.
  a.connect(dialled, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::connected) == 2; }));
}

TEST_P(StreamConformance, CloseOfPendingConnectDeliversNoEvent) {
  OPEN(a);
  OPEN(b);
  for (int i = 0; i < 20; ++i) {
    a.connect(dialled, b.transport->bound());
    a.close(dialled);
  }
  for (int i = 0; i < 50; ++i) poll_once();
  EXPECT_TRUE(a.seen.events.empty());
  a.connect(dialled, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::connected) == 1; }));
}

TEST_P(StreamConformance, PeerResetFailsPendingWrite) {
  OPEN_PAIR();
  const std::string big = pattern(8u << 20);
  a.write(dialled, big);
  for (int i = 0; i < 5; ++i) a.poll_once();
  b.transport->leave();
  b.transport.reset();  // with unread input: the peer sees a reset
  ASSERT_TRUE(until([&] { return a.seen.count(Kind::failed) + a.seen.count(Kind::closed) == 1; },
                    [&] { a.poll_once(); }));
  EXPECT_EQ(a.seen.count(Kind::failed), 1U);
  EXPECT_EQ(a.seen.count(Kind::written), 0U);
  const int number = a.seen.first(Kind::failed).error_number;
  EXPECT_TRUE(number == ECONNRESET || number == EPIPE) << number;
}

TEST_P(StreamConformance, OperationsOnEndedStreamAreIgnored) {
  OPEN_PAIR();
  a.close(dialled);
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::closed) == 1; }));
  a.close(dialled);
  a.write(dialled, "late");
  b.write(accepted, "late");
  b.close(accepted);
  expect_no_events();
}

TEST_P(StreamConformance, AcceptedIdIsNotReusedImmediately) {
  OPEN_PAIR();
  a.close(dialled);
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::closed) == 1; }));
  a.connect(dialled, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::accepted) == 2; }));
  EXPECT_EQ(b.seen.count(Kind::accepted, accepted), 1U);
}

TEST_P(StreamConformance, ConcurrentStreamsDoNotMixBytes) {
  OPEN(a);
  OPEN(b);
  constexpr std::uint32_t streams = 40;
  std::vector<std::string> texts;
  for (std::uint32_t i = 0; i < streams; ++i) texts.push_back("stream " + std::to_string(i));
  for (std::uint32_t i = 0; i < streams; ++i) a.connect(StreamId{i}, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::connected) == streams; }));
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::accepted) == streams; }));
  for (std::uint32_t i = 0; i < streams; ++i) a.write(StreamId{i}, texts[i]);
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::readable) == streams; }));
  std::vector<std::string> seen;
  for (const SeenEvent& event : b.seen.events) {
    if (event.kind == Kind::accepted) seen.push_back(b.seen.bytes_of(event.stream));
  }
  std::ranges::sort(seen);
  std::ranges::sort(texts);
  EXPECT_EQ(seen, texts);
}

TEST_P(StreamConformance, InboundConnectionsBeyondLimitWaitInBacklog) {
  OPEN(a);
  OPEN(b, {.bind = loopback_v4(), .streams_max = 2});
  for (std::uint32_t i = 0; i < 5; ++i) a.connect(StreamId{i}, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::accepted) == 2; }));
  for (int i = 0; i < 20; ++i) poll_once();
  EXPECT_EQ(b.seen.count(Kind::accepted), 2U);
  // Each closed stream admits one waiting connection.
  for (std::size_t gone = 0; gone < 3; ++gone) {
    std::vector<StreamId> ids;
    for (const SeenEvent& event : b.seen.events) {
      if (event.kind == Kind::accepted) ids.push_back(event.stream);
    }
    b.close(ids[gone]);
    ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::accepted) == 3 + gone; }));
  }
  // Accepted streams do not count against the limit on outbound streams.
  b.connect(StreamId{1}, a.transport->bound());
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::connected) == 1; }));
}

TEST_P(StreamConformance, LongLivedStreamDoesNotCountAgainstLimit) {
  OPEN(a);
  OPEN(b, {.bind = loopback_v4(), .streams_max = 1});
  a.connect(StreamId{1}, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::accepted) == 1; }));
  const StreamId long_lived = b.seen.first(Kind::accepted).stream;
  b.keep(long_lived);
  a.keep(StreamId{1});
  a.connect(StreamId{2}, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::accepted) == 2; }));
  a.write(StreamId{1}, "still there");
  ASSERT_TRUE(poll_until([&] { return b.seen.bytes_of(long_lived) == "still there"; }));
  a.close(StreamId{1});
  ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::closed, long_lived) == 1; }));
}

TEST_P(StreamConformance, DialsBeyondTheLimitFail) {
  OPEN(a, {.bind = loopback_v4(), .streams_max = 2});
  OPEN(b);
  for (std::uint32_t i = 0; i < 3; ++i) a.connect(StreamId{i}, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return a.seen.events.size() == 3; }));
  EXPECT_EQ(a.seen.count(Kind::connected), 2U);
  EXPECT_EQ(a.seen.first(Kind::failed).stream, StreamId{2});
  EXPECT_EQ(a.seen.first(Kind::failed).error_number, ENOBUFS);
}

TEST_P(StreamConformance, SocketClosesAfterLingerMaxWithoutPeerFin) {
  OPEN(b, {.bind = loopback_v4(), .linger_max = std::chrono::milliseconds(50)});
  PlainPeer peer(b.transport->bound());
  ASSERT_TRUE(until([&] { return b.seen.count(Kind::accepted) == 1; }, [&] { b.poll_once(); }));
  b.close(b.seen.first(Kind::accepted).stream);
  EXPECT_TRUE(until([&] { return !peer.send("x"); }, [&] { b.poll_once(); }));
}

TEST_P(StreamConformance, SurvivesAThousandShortStreams) {
  OPEN(a);
  OPEN(b);
  for (std::size_t i = 0; i < 1000; ++i) {
    a.connect(dialled, b.transport->bound());
    a.poll_once(Duration::zero());
    ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::accepted) == 1; }));
    ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::connected) == 1; }));
    const StreamId id = b.seen.first(Kind::accepted).stream;
    a.write(dialled, "ping");
    ASSERT_TRUE(poll_until([&] { return b.seen.bytes_of(id) == "ping"; }));
    b.write(id, "ack");
    ASSERT_TRUE(poll_until([&] { return b.seen.count(Kind::written) == 1; }));
    b.close(id);
    ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::closed) == 1; }));
    ASSERT_EQ(a.seen.bytes_of(dialled), "ack");
    a.seen.events.clear();
    b.seen.events.clear();
  }
}

}  // namespace

}  // namespace starling::io
