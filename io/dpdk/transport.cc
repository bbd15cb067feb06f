#include "io/dpdk/transport.h"

#include <rte_lcore.h>
#include <rte_pause.h>

#include <algorithm>

#include "core/base/backoff.h"
#include "io/clock.h"

namespace starling::io {

namespace {

using std::chrono::microseconds;

// How long wait() spins after the last packet. An ack on a fast link arrives within this time, and
// a sleep followed by a wakeup costs less than this.
constexpr Duration spin_max = microseconds(50);
constexpr Duration nap_min = microseconds(50);
// The longest sleep between two polls of the device. It bounds the extra delay of a ping to an idle
// shard.
constexpr Duration nap_max = std::chrono::milliseconds(1);
// The time between two checks of idle kernel sockets. It bounds the extra delay of a stream event,
// and of a datagram on the KernelPath.
constexpr Duration kernel_interval = microseconds(250);
// Caps the timeout so that the deadline does not overflow.
constexpr Duration wait_max = std::chrono::hours(1);

}  // namespace

std::expected<std::unique_ptr<DpdkTransport>, std::string> DpdkTransport::create(
    const TransportOptions& options, const Devices& devices, std::unique_ptr<Transport> kernel) {
  auto shared =
      SharedDevice::open(devices.main, devices.tap, DpdkDatagrams::device_options(options));
  if (!shared) return std::unexpected(std::move(shared.error()));
  return create(options, std::move(*shared), std::move(kernel));
}

std::expected<std::unique_ptr<DpdkTransport>, std::string> DpdkTransport::create(
    const TransportOptions& options, std::shared_ptr<SharedDevice> shared,
    std::unique_ptr<Transport> kernel) {
  std::unique_ptr<DpdkTransport> transport(new DpdkTransport(std::move(kernel)));
  auto datagrams = DpdkDatagrams::create(options, transport->bound(), std::move(shared),
                                         transport->counters_, &transport->kernel_->datagrams());
  if (!datagrams) return std::unexpected(std::move(datagrams.error()));
  transport->datagrams_ = std::move(*datagrams);
  return transport;
}

DpdkTransport::DpdkTransport(std::unique_ptr<Transport> kernel)
    : kernel_(std::move(kernel)), datagram_side_(*this), stream_side_(*this), nap_(nap_min) {}

DpdkTransport::~DpdkTransport() = default;

void DpdkTransport::start() {
  if (started_) return;
  started_ = true;
  // Registration gives the thread an mbuf cache. The transport also works if registration fails.
  if (rte_lcore_id() == LCORE_ID_ANY) registered_ = rte_thread_register() == 0;
}

void DpdkTransport::leave() {
  kernel_->leave();
  if (registered_) rte_thread_unregister();
  registered_ = false;
}

void DpdkTransport::wait(Duration at_most) {
  start();
  at_most = std::min(at_most, wait_max);
  if (datagrams_->gather()) {
    busy_at_ = MonotonicClock::now();
    nap_ = nap_min;
    take_wake();
    return;
  }
  Instant now = MonotonicClock::now();
  const Instant until = now + at_most;
  while (true) {
    if (take_wake() || now >= until) return;
    bool disturbed = false;
    if (now - busy_at_ < spin_max) {
      rte_pause();
      now = MonotonicClock::now();
    } else {
      const Duration nap = std::min(datagrams_->searching() ? nap_min : nap_, until - now);
      sleep(nap);
      const Instant woke = MonotonicClock::now();
      disturbed = woke - now < nap || kernel_->datagrams().may_receive();
      nap_ = Backoff{nap_min, nap_max}.after(nap_);
      now = woke;
    }
    if (datagrams_->gather()) {
      busy_at_ = now;
      nap_ = nap_min;
      return;
    }
    if (disturbed) {
      take_wake();
      return;
    }
  }
}

void DpdkTransport::sleep(Duration at_most) {
  // These pair with wake(). They are sequentially consistent, so at least one of the two threads
  // reads the other's store.
  sleeping_.store(true);
  if (!woken_.load()) kernel_->wait(at_most);
  sleeping_.store(false);
  kernel_due_ = {};
}

bool DpdkTransport::take_wake() {
  // Pairs with the store in wake(): writes made before wake() are visible after the wait.
  return woken_.exchange(false);
}

void DpdkTransport::wake() {
  // These pair with sleep() and take_wake().
  woken_.store(true);
  if (sleeping_.load()) kernel_->wake();
}

TransportStats DpdkTransport::stats() const {
  TransportStats stats = Transport::stats();
  const TransportStats kernel = kernel_->stats();
  stats.send_failed += kernel.send_failed;
  stats.too_large += kernel.too_large;
  stats.accept_failed = kernel.accept_failed;
  stats.socket_drops = kernel.socket_drops;
  // The loads pair with the store in count().
  stats.kernel_sent = kernel_->counters().datagrams_sent;
  stats.kernel_received = kernel_->counters().datagrams_received;
  datagrams_->read_stats(stats);
  return stats;
}

void DpdkTransport::copy_stream_counts() {
  const TransportCounters& kernel = kernel_->counters();
  const auto copy = [](std::atomic<std::uint64_t>& to, const std::atomic<std::uint64_t>& from) {
    to.store(from.load(std::memory_order_relaxed), std::memory_order_relaxed);
  };
  copy(counters_.streams_accepted, kernel.streams_accepted);
  copy(counters_.streams_dialled, kernel.streams_dialled);
  copy(counters_.accept_failed, kernel.accept_failed);
}

std::size_t DpdkTransport::DatagramSide::receive(std::span<RxPacket> burst) {
  transport_->start();
  return transport_->datagrams_->receive(burst);
}

void DpdkTransport::DatagramSide::release(std::span<const RxPacket> burst) {
  transport_->datagrams_->release(burst);
}

std::size_t DpdkTransport::DatagramSide::borrow(std::span<TxPacket> tx_buffers) {
  transport_->start();
  return transport_->datagrams_->borrow(tx_buffers);
}

void DpdkTransport::DatagramSide::send(std::span<const TxPacket> filled) {
  transport_->start();
  transport_->datagrams_->send(filled);
}

void DpdkTransport::StreamSide::submit(std::span<const StreamOp> ops) {
  transport_->kernel_->streams().submit(ops);
  transport_->kernel_due_ = {};
  transport_->copy_stream_counts();
}

std::size_t DpdkTransport::StreamSide::deliver(Sink& sink) {
  const Instant now = MonotonicClock::now();
  if (now < transport_->kernel_due_) return 0;
  Transport& kernel = *transport_->kernel_;
  const std::size_t delivered = kernel.streams().deliver(sink);
  const bool idle = delivered == 0 && !kernel.datagrams().may_receive();
  if (idle) transport_->kernel_due_ = now + kernel_interval;
  if (delivered > 0) transport_->copy_stream_counts();
  return delivered;
}

}  // namespace starling::io
