// DpdkTransport: datagrams by DPDK, streams by the kernel.
//
// The kernel's ports are opened first: they hold the address, the TCP listener, and a UDP socket
// that hears nothing (mute()). Waiting is adaptive, because DPDK has to be asked: for a moment
// after the last packet it asks without a pause, then in naps that grow while nothing comes; a
// stream or wake() ends a nap. An idle node costs a per cent or two of a core.
//
// Opened by any thread, used by one, woken by any.
#pragma once

#include <atomic>

#include "io/dpdk/datagrams.h"

namespace starling::io {

class DpdkTransport final : public Transport {
 public:
  struct Devices {
    DeviceNumber main{};
    std::optional<DeviceNumber> tap;  // the exception path
  };
  // `kernel`: ports bound where datagrams are to come from, whose own datagrams are muted.
  static std::expected<std::unique_ptr<DpdkTransport>, std::string> create(
      const TransportOptions& options, const Devices& devices, std::unique_ptr<Transport> kernel);
  // One of several shards that share a device.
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
  void leave() override;

  // What was taken, for the start-up line.
  std::string text() const { return datagrams_->text(); }

 private:
  // Makes the shard's thread known to DPDK, once, by its first call.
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
  // Takes over the kernel's counts of streams.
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
  void copy_stream_counts();

  TransportCounters counters_;
  std::unique_ptr<Transport> kernel_;
  std::unique_ptr<DpdkDatagrams> datagrams_;
  DatagramSide datagram_side_;
  StreamSide stream_side_;
  std::atomic<bool> woken_ = false;
  bool started_ = false;
  bool registered_ = false;  // this thread got its place in DPDK from us
  Duration nap_{};
  Instant busy_at_{};
};

}  // namespace starling::io
