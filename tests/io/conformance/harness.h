// Shared helpers for the transport conformance tests: opening each kind of transport, and bounded
// loops that stand in for a shard.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "io/clock.h"
#include "io/transport.h"
#include "io/transport_options.h"
#include "tests/support/own_address.h"

namespace starling::io {

// Opens transports of one kind for a test suite. If this machine cannot, `transport` is null and
// `skip` gives the reason.
struct TransportKind {
  std::string name;
  struct Result {
    std::unique_ptr<Transport> transport;
    std::string skip;
  };
  std::function<Result(const TransportOptions&)> open;
};
inline void PrintTo(const TransportKind& kind, std::ostream* out) {
  *out << kind.name;
}
inline std::string name_of(const testing::TestParamInfo<TransportKind>& info) {
  return info.param.name;
}

TransportKind sockets_kind();
TransportKind uring_kind();

inline Endpoint loopback_v4() {
  return {test::own_address(), 0};
}
inline Endpoint loopback_v6() {
  std::array<std::byte, 16> raw{};
  raw[15] = std::byte{1};
  return {IpAddress(raw), 0};
}

// Upper bound for every wait. Expected events arrive within half of it, even on a machine that
// starves the test of CPU for many seconds.
constexpr Duration io_test_timeout = std::chrono::seconds(60);

// Calls `step` until `done` returns true. Returns false if io_test_timeout elapses first.
bool until(const std::function<bool()>& done, const std::function<void()>& step);

struct Received {
  Endpoint from;
  std::string text;
};

// Sends one datagram.
void send_text(Transport& transport, const Endpoint& to, std::string_view text);
// Receives until at least `count` datagrams have arrived or io_test_timeout elapses.
std::vector<Received> receive_texts(Transport& transport, std::size_t count);

struct SeenEvent {
  StreamEvent::Kind kind;
  StreamId stream;
  Endpoint peer;
  std::string bytes;
  int error_number;
};

// Collects stream events; the bytes are copied.
class Recorder final : public StreamTransport::Sink {
 public:
  void on_event(const StreamEvent& event) override {
    events.push_back({event.kind, event.stream, event.peer, std::string(as_text(event.bytes)),
                      event.error_number});
  }
  bool owes_response(StreamId) override {
    asked = true;
    return responds;
  }
  std::size_t count(StreamEvent::Kind kind) const;
  std::size_t count(StreamEvent::Kind kind, StreamId stream) const;
  // Returns the first event of `kind`. Aborts if there is none.
  const SeenEvent& first(StreamEvent::Kind kind) const;
  // All bytes read from a stream.
  std::string bytes_of(StreamId stream) const;

  std::vector<SeenEvent> events;
  bool responds = false, asked = false;
};

// A transport and the stream events that it delivered.
struct Side {
  std::unique_ptr<Transport> transport;
  Recorder seen;

  void poll_once(Duration wait_at_most = std::chrono::milliseconds(1)) {
    transport->wait(wait_at_most);
    transport->streams().deliver(seen);
  }
  void submit(const StreamOp& op) { transport->streams().submit(std::span(&op, 1)); }
  void connect(StreamId id, const Endpoint& to) {
    submit({.kind = StreamOp::Kind::connect, .stream = id, .to = to, .bytes = {}});
  }
  void write(StreamId id, std::string_view text) {
    submit({.kind = StreamOp::Kind::write, .stream = id, .to = {}, .bytes = as_bytes(text)});
  }
  void close(StreamId id) {
    submit({.kind = StreamOp::Kind::close, .stream = id, .to = {}, .bytes = {}});
  }
  void keep(StreamId id) {
    submit({.kind = StreamOp::Kind::keep, .stream = id, .to = {}, .bytes = {}});
  }
};

// Opens transports of the suite's kind. Skips the test, with the reason, if they are unavailable.
class Conformance : public testing::TestWithParam<TransportKind> {
 protected:
  void open(Side& side, TransportOptions options = {.bind = loopback_v4()}) {
    // Extend the default linger time, so that a one-second stall of the test does not close
    // streams.
    if (options.linger_max == TransportOptions().linger_max)
      options.linger_max = 6 * io_test_timeout;
    TransportKind::Result result = GetParam().open(options);
    if (result.transport == nullptr) GTEST_SKIP() << result.skip;
    side.transport = std::move(result.transport);
  }
};

}  // namespace starling::io

// Opening may skip the test; a skip inside a helper must end the test body as well.
#define OPEN(...)    \
  open(__VA_ARGS__); \
  if (IsSkipped()) return
