#include "io/uring/transport.h"

#include <fcntl.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>

#include "io/clock.h"
#include "io/errno_text.h"

namespace starling::io {

namespace {

// io_uring waits for readiness itself. With O_NONBLOCK, operations would fail immediately instead.
void set_blocking(const File& file) {
  const int flags = ::fcntl(file.descriptor(), F_GETFL);
  ::fcntl(file.descriptor(), F_SETFL, flags & ~O_NONBLOCK);
}

}  // namespace

std::expected<std::unique_ptr<UringTransport>, std::string> UringTransport::create(
    const TransportOptions& options, BoundSockets& sockets) {
  if (auto unsupported_reason = Ring::unsupported_reason())
    return std::unexpected(std::move(*unsupported_reason));
  std::unique_ptr<UringTransport> transport(new UringTransport);
  auto ring = Ring::create();
  if (!ring) return std::unexpected(std::move(ring.error()));
  transport->ring_ = std::move(*ring);
  // The eventfd is blocking because the ring reads it. A write blocks only after 2^64 - 2 unread
  // wakeups.
  transport->wake_ = File(::eventfd(0, EFD_CLOEXEC));
  if (!transport->wake_.open()) return std::unexpected("open eventfd: " + errno_text(errno));

  auto datagrams =
      UringDatagrams::create(options, *transport->ring_, sockets.family, transport->counters_);
  if (!datagrams) return std::unexpected(std::move(datagrams.error()));
  transport->datagrams_ = std::move(*datagrams);
  auto streams = UringStreams::create(options, *transport->ring_, sockets.listener.descriptor(),
                                      transport->counters_);
  if (!streams) return std::unexpected(std::move(streams.error()));
  transport->streams_ = std::move(*streams);
  const int descriptor = sockets.datagrams.descriptor();
  const int result = io_uring_register_files(transport->ring_->get(), &descriptor, 1);
  if (result < 0) return std::unexpected("register the socket: " + errno_text(-result));

  enable_gro(descriptor, options.datagram_bytes_max);
  transport->sockets_ = std::move(sockets);
  set_blocking(transport->sockets_.datagrams);
  if (transport->sockets_.listener.open()) set_blocking(transport->sockets_.listener);
  return transport;
}

UringTransport::~UringTransport() {
  if (ring_ != nullptr && ring_->owned_by_this_thread()) leave();
  ring_.reset();
}

std::string UringTransport::size_text() const {
  return std::to_string(ring_->submissions_max()) + " submission entries, " +
         std::to_string(ring_->completions_max()) + " completion entries, " +
         std::to_string(datagrams_->buffers()) + " receive buffers";
}

void UringTransport::start() {
  if (ring_->started()) return;
  ring_->start();
  arm_wake();
  datagrams_->arm();
  streams_->arm_accepts();
  ring_->submit();
}

void UringTransport::arm_wake() {
  io_uring_sqe* const sqe = ring_->prepare({.kind = RingTag::Kind::wake});
  io_uring_prep_read(sqe, wake_.descriptor(), &wakes_, sizeof wakes_, 0);
}

void UringTransport::leave() {
  if (left_ || !ring_->started()) return;
  CHECK(ring_->owned_by_this_thread());
  left_ = true;
  // Pending operations would keep the address bound for a while after the ring is destroyed.
  ring_->cancel_all();
  ring_->take([](RingTag tag, int result, unsigned) {
    // Close connections that were accepted but never reported to the shard.
    if (tag.kind == RingTag::Kind::accept && result >= 0) File(result).close();
  });
  io_uring_unregister_files(ring_->get());
  streams_.reset();
  const std::lock_guard lock(closing_);
  final_socket_drops_ = socket_drops(sockets_.datagrams.descriptor());
  sockets_.datagrams.close();
  sockets_.listener.close();
}

TransportStats UringTransport::stats() const {
  TransportStats stats = Transport::stats();
  const std::lock_guard lock(closing_);
  const File& socket = sockets_.datagrams;
  stats.socket_drops = socket.open() ? socket_drops(socket.descriptor()) : final_socket_drops_;
  return stats;
}

void UringTransport::gather() {
  start();
  ring_->refresh();
  take_completions();
}

void UringTransport::take_completions() {
  // Handling a completion can prepare a write, which must be submitted before the shard runs again
  // because the shard owns the bytes. That write's completion can prepare another write, hence the
  // loop. Each pass fills a socket buffer. After rounds_max passes, the next poll handles the
  // remaining completions.
  constexpr int rounds_max = 8;
  for (int round = 0; round < rounds_max; ++round) {
    ring_->take([&](RingTag tag, int result, unsigned flags) {
      switch (tag.kind) {
        case RingTag::Kind::ignored:
          break;
        case RingTag::Kind::wake:
          woken_ = true;
          arm_wake();
          break;
        case RingTag::Kind::receive:
          datagrams_->on_received(result, flags);
          break;
        case RingTag::Kind::send:
          datagrams_->on_send_failed();
          break;
        case RingTag::Kind::send_run:
          datagrams_->on_run_failed(tag, result);
          break;
        case RingTag::Kind::accept:
        case RingTag::Kind::connect:
        case RingTag::Kind::read:
        case RingTag::Kind::write:
        case RingTag::Kind::writable:
          streams_->on_completion(tag, result, flags);
          break;
      }
    });
    if (datagrams_->needs_arming()) datagrams_->arm();
    if (!streams_->take_urgent()) return;
    ring_->submit();
  }
}

void UringTransport::wait(Duration at_most) {
  gather();
  const bool ready_now = woken_ || datagrams_->received() || streams_->due();
  woken_ = false;
  if (ready_now || at_most <= Duration::zero()) return;
  if (const Instant due = streams_->next_due(); due != Instant::max()) {
    at_most = std::clamp(due - MonotonicClock::now(), Duration::zero(), at_most);
  }
  ring_->wait(at_most);
  take_completions();
  woken_ = false;
}

void UringTransport::wake() {
  const std::uint64_t one = 1;
  [[maybe_unused]] const ssize_t written = ::write(wake_.descriptor(), &one, sizeof one);
}

std::size_t UringTransport::DatagramSide::receive(std::span<RxPacket> burst) {
  transport_->gather();
  return transport_->datagrams_->receive(burst);
}

void UringTransport::DatagramSide::release(std::span<const RxPacket> burst) {
  transport_->datagrams_->release(burst);
}

std::size_t UringTransport::DatagramSide::borrow(std::span<TxPacket> tx_buffers) {
  return transport_->datagrams_->borrow(tx_buffers);
}

void UringTransport::DatagramSide::send(std::span<const TxPacket> filled) {
  transport_->start();
  transport_->datagrams_->send(filled);
  transport_->take_completions();
  if (transport_->datagrams_->finish_send(filled)) transport_->take_completions();
  transport_->datagrams_->count_sent();
}

void UringTransport::StreamSide::submit(std::span<const StreamOp> ops) {
  transport_->start();
  transport_->streams_->submit(ops);
  // Submit now, so that the kernel copies the bytes of each write before the shard can free them.
  transport_->ring_->submit();
  transport_->take_completions();
}

std::size_t UringTransport::StreamSide::deliver(Sink& sink) {
  transport_->gather();
  return transport_->streams_->deliver(sink);
}

}  // namespace starling::io
