// DpdkTransport: a transport that carries datagrams through DPDK and streams through the kernel.
//
// It wraps a socket transport, which reserves the address and holds the TCP listener. That
// transport's UDP socket carries the datagrams of the KernelPath. Idle kernel sockets are checked
// on a timer, so the other polls make no system call.
//
// By default, the agent never calls wait(). A packet cannot end a sleep, so wait() spins for 50
// microseconds after the last packet, and then sleeps for intervals that grow to 1 ms. A stream
// event or wake() ends a sleep.
//
// Any thread may create it, one thread uses it, and any thread may call wake(). io/transport.h
// documents the overrides.
#pragma once

#include <atomic>

#include "io/dpdk/datagrams.h"

namespace starling::io {

class DpdkTransport final : public Transport {
 public:
  // The devices of a single-shard node.
  struct Devices {
    DeviceNumber main{};              // carries the datagrams
    std::optional<DeviceNumber> tap;  // the TAP device for the exception path, if any
  };
  // Opens `devices` for a single-shard node. Takes ownership of `kernel`, a transport that is bound
  // to the node's address. Returns the errors of SharedDevice::open()
  // and DpdkDatagrams::create().
  static std::expected<std::unique_ptr<DpdkTransport>, std::string> create(
      const TransportOptions& options, const Devices& devices, std::unique_ptr<Transport> kernel);
  // Creates the transport for shard `options.shard` on the open device `shared`. `kernel` is as
  // above. Returns the errors of DpdkDatagrams::create().
  static std::expected<std::unique_ptr<DpdkTransport>, std::string> create(
      const TransportOptions& options, std::shared_ptr<SharedDevice> shared,
      std::unique_ptr<Transport> kernel);
  ~DpdkTransport() override;

  DatagramTransport& datagrams() override { return datagram_side_; }
  StreamTransport& streams() override { return stream_side_; }
  void wait(Duration at_most) override;
  void wake() override;
  Endpoint bound() const override { return kernel_->bound(); }
  std::string_view name() const override { return "dpdk"; }
  const TransportCounters& counters() const override { return counters_; }
  TransportStats stats() const override;
  std::optional<unsigned> numa_node() const override { return datagrams_->device().numa_node(); }
  void leave() override;

  // Describes the device and its setup for the startup log.
  std::string text() const { return datagrams_->text(); }

 private:
  // Adapter that registers the shard's thread with DPDK on the first call.
  class DatagramSide final : public DatagramTransport {
   public:
    explicit DatagramSide(DpdkTransport& transport) : transport_(&transport) {}
    std::size_t receive(std::span<RxPacket> burst) override;
    void release(std::span<const RxPacket> burst) override;
    std::size_t borrow(std::span<TxPacket> tx_buffers) override;
    void send(std::span<const TxPacket> filled) override;

   private:
    DpdkTransport* transport_;
  };
  // Adapter that forwards to the kernel transport and copies its stream counters.
  class StreamSide final : public StreamTransport {
   public:
    explicit StreamSide(DpdkTransport& transport) : transport_(&transport) {}
    void submit(std::span<const StreamOp> ops) override;
    std::size_t deliver(Sink& sink) override;

   private:
    DpdkTransport* transport_;
  };

  explicit DpdkTransport(std::unique_ptr<Transport> kernel);
  void start();
  void sleep(Duration at_most);
  bool take_wake();
  void copy_stream_counts();

  TransportCounters counters_;
  std::unique_ptr<Transport> kernel_;
  std::unique_ptr<DpdkDatagrams> datagrams_;
  DatagramSide datagram_side_;
  StreamSide stream_side_;
  std::atomic<bool> woken_ = false;
  std::atomic<bool> sleeping_ = false;
  bool started_ = false;
  bool registered_ = false;  // start() registered the thread with DPDK, so leave() unregisters it
  Duration nap_{};
  Instant busy_at_{};
  Instant kernel_due_{};  // deliver() skips the kernel sockets until then
};

}  // namespace starling::io
