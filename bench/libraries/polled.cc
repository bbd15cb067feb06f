// starling's polled node, in a loop on a UDP socket with segmentation offload.
#include "bench/libraries/c_api.h"
#include "io/address.h"
#include "io/bind.h"
#include "io/sockets/transport.h"
#include "io/thread/run_shard.h"
#include "lib/c/base.h"

namespace starling::bench {
namespace {

std::uint64_t poll_time_ns() {
  return static_cast<std::uint64_t>(io::MonotonicClock::now().time_since_epoch().count());
}

class Polled final : public CApi {
 public:
  explicit Polled(Place place) : CApi(place) {
    set("disable_streams", "true");
    check(starling_create(config_, nullptr, 0, poll_time_ns(), &node_));
    const io::TransportOptions options{
        .bind = io::endpoint_from(Place::address(place.member), 0)->endpoint,
        .tx_buffer_bytes = starling_tx_buffer_size(node_)};
    transport_ = io::SocketTransport::create(options, io::bind_sockets(options).value()).value();
    lent_ = transport_->datagrams().borrow(buffers_);
  }

  void receive(int timeout_ms) override {
    const std::uint64_t now = poll_time_ns(), due = starling_deadline(node_);
    if (timeout_ms > 0 && due > now)
      transport_->wait(
          std::min<Duration>(std::chrono::milliseconds(timeout_ms), Duration(due - now)));
    const auto packets = std::span(packets_).first(transport_->datagrams().receive(packets_));
    std::array<starling_rx, io::rx_batch_max> rx;
    std::ranges::transform(packets, rx.begin(), [](const RxPacket& packet) {
      return starling_rx{capi::address_of(packet.from), packet.bytes.data(), packet.bytes.size()};
    });
    auto rest = std::span(rx).first(packets.size());
    do rest = rest.subspan(poll(rest));
    while (!rest.empty());
    transport_->datagrams().release(packets);
  }

 private:
  std::size_t poll(std::span<const starling_rx> rx) {
    std::array<starling_tx, Shard::rx_burst_preferred> tx;
    for (std::size_t i = 0; i < lent_; ++i) {
      tx[i].buffer = buffers_[i].buffer.data();
      tx[i].capacity = buffers_[i].buffer.size();
    }
    starling_poll_result result;
    check(starling_poll(node_, 0, poll_time_ns(), rx.data(), rx.size(), tx.data(), lent_, &result));
    for (std::size_t i = 0; i < result.tx_count; ++i) {
      buffers_[i].to = capi::endpoint_of(tx[i].to);
      buffers_[i].bytes = static_cast<decltype(TxPacket::bytes)>(tx[i].length);
    }
    transport_->datagrams().send(std::span(buffers_).first(result.tx_count));
    lent_ = io::refill_tx(transport_->datagrams(), buffers_, lent_, result.tx_count);
    read_events(0);
    return result.rx_consumed;
  }

  std::unique_ptr<io::Transport> transport_;
  std::array<RxPacket, io::rx_batch_max> packets_;
  std::array<TxPacket, Shard::rx_burst_preferred> buffers_;
  std::size_t lent_ = 0;
};

}  // namespace

std::unique_ptr<Library> open_library(Place place) {
  return std::make_unique<Polled>(place);
}

}  // namespace starling::bench
