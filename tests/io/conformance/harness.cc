#include "tests/io/conformance/harness.h"

#include <array>
#include <cstring>

#include "io/open.h"

namespace starling::io {

namespace {

TransportKind::Result open_with(TransportOptions options, TransportChoice choice) {
  options.choice = choice;
  auto opened = open_transport(options);
  if (opened) return {std::move(opened->transport), ""};
  return {nullptr, opened.error()};
}

}  // namespace

TransportKind sockets_kind() {
  return {.name = "sockets", .open = [](const TransportOptions& options) {
            TransportKind::Result result = open_with(options, TransportChoice::sockets);
            // Every system has sockets: no reason to skip.
            EXPECT_NE(result.transport, nullptr) << result.skip;
            return result;
          }};
}

TransportKind uring_kind() {
  return {.name = "uring", .open = [](const TransportOptions& options) {
            return open_with(options, TransportChoice::uring);
          }};
}

bool until(const std::function<bool()>& done, const std::function<void()>& step) {
  const Instant give_up = MonotonicClock::now() + io_test_timeout;
  while (!done()) {
    if (MonotonicClock::now() > give_up) return false;
    step();
  }
  return true;
}

void send_text(Transport& transport, const Endpoint& to, std::string_view text) {
  TxPacket tx_buffer;
  ASSERT_EQ(transport.datagrams().borrow(std::span(&tx_buffer, 1)), 1U);
  ASSERT_GE(tx_buffer.buffer.size(), text.size());
  std::memcpy(tx_buffer.buffer.data(), text.data(), text.size());
  tx_buffer.to = to;
  tx_buffer.bytes = static_cast<std::uint32_t>(text.size());
  transport.datagrams().send(std::span(&tx_buffer, 1));
}

std::vector<Received> receive_texts(Transport& transport, std::size_t count) {
  std::vector<Received> all;
  std::array<RxPacket, 128> burst;
  until([&] { return all.size() >= count; },
        [&] {
          transport.wait(std::chrono::milliseconds(5));
          const std::size_t received = transport.datagrams().receive(burst);
          for (const RxPacket& packet : std::span(burst).first(received)) {
            all.push_back({packet.from, std::string(as_text(packet.bytes))});
          }
          transport.datagrams().release(std::span(burst).first(received));
        });
  return all;
}

std::size_t Recorder::count(StreamEvent::Kind kind) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(events, [&](const SeenEvent& seen) { return seen.kind == kind; }));
}

std::size_t Recorder::count(StreamEvent::Kind kind, StreamId stream) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      events, [&](const SeenEvent& seen) { return seen.kind == kind && seen.stream == stream; }));
}

const SeenEvent& Recorder::first(StreamEvent::Kind kind) const {
  const auto found =
      std::ranges::find_if(events, [&](const SeenEvent& seen) { return seen.kind == kind; });
  if (found == events.end()) std::abort();
  return *found;
}

std::string Recorder::bytes_of(StreamId stream) const {
  std::string all;
  for (const SeenEvent& seen : events) {
    if (seen.kind == StreamEvent::Kind::readable && seen.stream == stream) all += seen.bytes;
  }
  return all;
}

}  // namespace starling::io
