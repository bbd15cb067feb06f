// SocketTransport: datagrams and streams with non-blocking sockets and epoll.
//
// It is the fallback where io_uring is forbidden, and the baseline for benchmarks. Any thread may
// create it, one thread uses it, and any thread may call wake(). io/transport.h documents the
// overrides.
#pragma once

#include <array>

#include "io/sockets/datagrams.h"
#include "io/sockets/streams.h"

namespace starling::io {

class SocketTransport final : public Transport {
 public:
  // Creates the transport and takes ownership of `sockets`, from bind_sockets(). Returns an error,
  // and closes the sockets, if epoll, the eventfd or the buffers cannot be set up.
  static std::expected<std::unique_ptr<SocketTransport>, std::string> create(
      const TransportOptions& options, BoundSockets sockets);

  DatagramTransport& datagrams() override { return *datagrams_; }
  StreamTransport& streams() override { return deliverer_; }
  void wait(Duration at_most) override;
  void wake() override;
  Endpoint bound() const override { return bound_; }
  std::string_view name() const override { return "sockets"; }
  const TransportCounters& counters() const override { return counters_; }
  TransportStats stats() const override;

 private:
  // Adapter that fetches epoll events before it delivers stream events.
  class Deliverer final : public StreamTransport {
   public:
    explicit Deliverer(SocketTransport& transport) : transport_(&transport) {}
    void submit(std::span<const StreamOp> ops) override { transport_->streams_->submit(ops); }
    std::size_t deliver(Sink& sink) override { return transport_->deliver(sink); }

   private:
    SocketTransport* transport_;
  };
  // Maximum events per epoll call.
  static constexpr int ready_max = 64;

  SocketTransport() : deliverer_(*this) {}
  std::size_t deliver(StreamTransport::Sink& sink);
  // Waits up to `at_most` for epoll events and stores those of the streams and listener in ready_.
  void poll(Duration at_most);

  TransportCounters counters_;
  Poller poller_;
  File wake_;
  Endpoint bound_;
  std::unique_ptr<SocketDatagrams> datagrams_;
  std::unique_ptr<SocketStreams> streams_;
  Deliverer deliverer_;
  std::array<epoll_event, ready_max> ready_{};
  int ready_count_ = 0;
  bool woken_ = false;
  bool fresh_ = false;  // ready_ was filled by wait() since the last deliver()
  bool precise_timeouts_ = true;
};

}  // namespace starling::io
