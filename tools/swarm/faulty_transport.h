// FaultyTransport: wraps an engine's transport and injects packet loss and network partitions.
//
// All engines share one NetworkFaults object. A datagram is dropped or passed at send time. A
// connect across the partition fails immediately with ENETUNREACH. Streams that are already open
// are not interrupted.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "core/base/rng.h"
#include "io/transport.h"

namespace starling::agent::swarm {

// The current faults. Any thread can read or set them, and a change applies to later sends. Relaxed
// ordering suffices because the values publish no other data.
class NetworkFaults {
 public:
  // Partitions the engines with an index below `side` from the others. 0 heals the partition.
  void split(std::uint32_t side) { side_.store(side, std::memory_order_relaxed); }
  // Drops each datagram with this probability.
  void lose(double probability) { loss_.store(probability, std::memory_order_relaxed); }

  bool active() const {
    return side_.load(std::memory_order_relaxed) != 0 || loss_.load(std::memory_order_relaxed) > 0;
  }
  double loss() const { return loss_.load(std::memory_order_relaxed); }
  bool between(std::uint32_t engine, const Endpoint& other) const;

 private:
  std::atomic<std::uint32_t> side_ = 0;
  std::atomic<double> loss_ = 0;
};

class FaultyTransport final : public io::Transport {
 public:
  struct Options {
    std::uint32_t engine = 0;
    std::uint64_t seed = 0;
  };
  // `faults` must outlive the transport.
  FaultyTransport(std::unique_ptr<io::Transport> inner, const NetworkFaults& faults,
                  const Options& options);

  io::DatagramTransport& datagrams() override { return datagrams_; }
  io::StreamTransport& streams() override { return streams_; }
  void wait(Duration at_most) override { inner_->wait(at_most); }
  void wake() override { inner_->wake(); }
  Endpoint bound() const override { return inner_->bound(); }
  std::string_view name() const override { return inner_->name(); }
  const io::TransportCounters& counters() const override { return inner_->counters(); }
  io::TransportStats stats() const override { return inner_->stats(); }
  void leave() override { inner_->leave(); }
  // The number of datagrams dropped by injected faults. Call on the shard's thread.
  std::uint64_t lost() const { return datagrams_.lost; }

 private:
  struct Datagrams final : io::DatagramTransport {
    Datagrams(io::DatagramTransport& to, const NetworkFaults& shared, const Options& options)
        : inner(&to), faults(&shared), engine(options.engine), rng(options.seed) {}
    std::size_t receive(std::span<RxPacket> burst) override { return inner->receive(burst); }
    void release(std::span<const RxPacket> burst) override { inner->release(burst); }
    std::size_t borrow(std::span<TxPacket> tx_buffers) override {
      return inner->borrow(tx_buffers);
    }
    void send(std::span<const TxPacket> filled) override;
    io::DatagramTransport* inner;
    const NetworkFaults* faults;
    std::uint32_t engine;
    Rng rng;
    std::uint64_t lost = 0;
  };
  struct Streams final : io::StreamTransport {
    Streams(io::StreamTransport& to, const NetworkFaults& shared, std::uint32_t own)
        : inner(&to), faults(&shared), engine(own) {}
    void submit(std::span<const StreamOp> ops) override;
    std::size_t deliver(Sink& sink) override;
    io::StreamTransport* inner;
    const NetworkFaults* faults;
    std::uint32_t engine;
    std::vector<StreamEvent> refused;  // at most one per connect of a poll
  };

  std::unique_ptr<io::Transport> inner_;
  Datagrams datagrams_;
  Streams streams_;
};

}  // namespace starling::agent::swarm
