// SocketTransport: datagrams and streams by ordinary system calls, waiting by epoll.
//
// The port for places that forbid io_uring, and the yardstick for those that do not. Created by any
// thread, used by one, woken by any.
#pragma once

#include <array>

#include "io/sockets/datagrams.h"
#include "io/sockets/streams.h"

namespace starling::io {

class SocketTransport final : public Transport {
 public:
  static std::expected<std::unique_ptr<SocketTransport>, std::string> create(
      const TransportOptions& options, BoundSockets sockets);

  DatagramTransport& datagrams() override { return *datagrams_; }
  StreamTransport& streams() override { return deliverer_; }
  void wait(Duration at_most) override;
  void wake() override;
  Endpoint bound() const override { return bound_; }
  std::string_view name() const override { return "sockets"; }
  const TransportCounters& counters() const override { return counters_; }

 private:
  // The stream port as the shard sees it: asks the poller first.
  class Deliverer final : public StreamTransport {
   public:
    explicit Deliverer(SocketTransport& transport) : transport_(&transport) {}
    void submit(std::span<const StreamOp> ops) override { transport_->streams_->submit(ops); }
    std::size_t deliver(Sink& sink) override { return transport_->deliver(sink); }

   private:
    SocketTransport* transport_;
  };
  // One system call's worth of events.
  static constexpr int ready_max = 64;

  SocketTransport() : deliverer_(*this) {}
  std::size_t deliver(StreamTransport::Sink& sink);
  // Returns at once when `at_most` is zero. Fills ready_.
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
  bool fresh_ = false;  // ready_ is what the last wait saw
  bool precise_timeouts_ = true;
};

}  // namespace starling::io
