// A DPDK application that runs a starling node inside its own packet loop.
//
//   dpdk_loop [EAL ARGUMENT...] [-- SECONDS]
//
// The application owns the EAL, the device, the mbuf pool and the loop. In each iteration it passes
// received gossip and empty tx buffers to Shard::poll(), and sends the filled buffers. starling
// uses no thread, socket or clock.
//
// So that the example runs on any machine, the device is backed by rings. A minimal peer at the
// other end sends pings and counts acks. The program prints one line of JSON, and exits with 0 if
// every ping was acked. An application with a real device would drop Wire and look up MACs in its
// own tables.
#include <rte_cycles.h>
#include <rte_eal.h>
#include <rte_eth_ring.h>
#include <rte_ethdev.h>
#include <rte_mempool.h>
#include <rte_ring.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <vector>

#include <starling/dpdk.hpp>
#include <starling/engine.hpp>

namespace starling::example {

namespace {

constexpr std::size_t burst_max = 32;
const Endpoint own{IpAddress::v4(10, 0, 0, 1), 7946};
const Endpoint peer{IpAddress::v4(10, 0, 0, 2), 7946};

// Simulates the rest of the cluster: one peer that only sends pings.
class Wire {
 public:
  explicit Wire(rte_mempool* pool) : pool_(pool) {
    to_device_ = rte_ring_create("to_device", 1024, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    from_device_ =
        rte_ring_create("from_device", 1024, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    STARLING_CHECK(to_device_ != nullptr && from_device_ != nullptr);
  }
  int make_device() {
    return rte_eth_from_rings("wire", &to_device_, 1, &from_device_, 1, SOCKET_ID_ANY);
  }

  void send_pings(const io::MacAddress& device) {
    std::array<TxPacket, burst_max> pings;
    const std::size_t lent = io::lend_mbufs(pool_, pings);
    for (TxPacket& ping : std::span(pings).first(lent)) {
      Writer out(ping.buffer);
      encode(Ping{.sequence = SequenceNumber{static_cast<std::uint32_t>(++pings_)},
                  .node = "embedded",
                  .source = {.address = peer.address.bytes(), .port = peer.port, .node = "pinger"}},
             out);
      ping.bytes = static_cast<std::uint32_t>(out.written().size());
      rte_mbuf* const mbuf = io::finish_datagram(ping, {.destination_mac = device,
                                                        .source = peer.address,
                                                        .destination = own.address,
                                                        .source_port = peer.port,
                                                        .destination_port = own.port});
      STARLING_CHECK(rte_ring_enqueue(to_device_, mbuf) == 0);
    }
  }
  void take_acks() {
    void* packet = nullptr;
    while (rte_ring_dequeue(from_device_, &packet) == 0) {
      auto* const mbuf = static_cast<rte_mbuf*>(packet);
      const io::Frame frame = io::parse_frame(io::frame_of(mbuf), io::LocalAddress::from({}, peer));
      if (frame.kind == io::FrameKind::datagram) ++acks_;
      rte_pktmbuf_free(mbuf);
    }
  }
  std::uint64_t pings() const { return pings_; }
  std::uint64_t acks() const { return acks_; }

 private:
  rte_mempool* pool_;
  rte_ring* to_device_ = nullptr;
  rte_ring* from_device_ = nullptr;
  std::uint64_t pings_ = 0, acks_ = 0;
};

Instant now() {
  const double seconds = static_cast<double>(rte_rdtsc()) / static_cast<double>(rte_get_tsc_hz());
  return Instant(std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds)));
}

// One device, one queue, one member.
class Application {
 public:
  Application(std::uint16_t device, rte_mempool* pool, Engine engine)
      : device_(device), pool_(pool), engine_(std::move(engine)) {
    rte_eth_conf conf{};
    STARLING_CHECK(rte_eth_dev_configure(device_, 1, 1, &conf) == 0);
    STARLING_CHECK(rte_eth_rx_queue_setup(device_, 0, 512, 0, nullptr, pool_) == 0);
    STARLING_CHECK(rte_eth_tx_queue_setup(device_, 0, 512, 0, nullptr) == 0);
    STARLING_CHECK(rte_eth_dev_start(device_) == 0);
    rte_ether_addr address{};
    STARLING_CHECK(rte_eth_macaddr_get(device_, &address) == 0);
    mac_ = io::mac_at(std::as_bytes(std::span(address.addr_bytes)), 0);
    local_ = io::LocalAddress::from(mac_, own);
  }

  const io::MacAddress& mac() const { return mac_; }

  // Runs one iteration of the loop. A real application would add its own work here.
  void run_once() {
    receive();
    lent_ += io::lend_mbufs(pool_, std::span(tx_buffers_).subspan(lent_));
    const PollResult result = engine_.shard().poll(now(), std::span(received_).first(held_),
                                                   std::span(tx_buffers_).first(lent_));
    send(result.tx_count);
    for (const RxPacket& packet : std::span(received_).first(result.rx_consumed)) {
      rte_pktmbuf_free(io::mbuf_of(packet.user_data));
    }
    std::shift_left(received_.begin(), received_.begin() + static_cast<std::ptrdiff_t>(held_),
                    static_cast<std::ptrdiff_t>(result.rx_consumed));
    held_ -= result.rx_consumed;
    reject_stream_ops();
    engine_.events().drain(100, [](const Event&) {});
  }

 private:
  void receive() {
    std::array<rte_mbuf*, burst_max> mbufs;
    if (held_ + mbufs.size() > received_.size()) return;
    const std::uint16_t got = rte_eth_rx_burst(device_, 0, mbufs.data(), burst_max);
    for (rte_mbuf* const mbuf : std::span(mbufs).first(got)) {
      const io::Frame frame = io::parse_frame(io::frame_of(mbuf), local_);
      if (frame.kind == io::FrameKind::datagram) {
        received_[held_++] = io::received(mbuf, frame);
      } else {
        rte_pktmbuf_free(mbuf);  // a real application would handle its own traffic here
      }
    }
  }
  void send(std::size_t filled) {
    std::array<rte_mbuf*, 2 * Shard::tx_buffers_preferred> mbufs;
    std::uint16_t count = 0;
    for (const TxPacket& packet : std::span(tx_buffers_).first(filled)) {
      // A sender can request a reply at an IPv6 address, but this device has only IPv4.
      const IpAddress to = unmapped(packet.to.address);
      if (to.bytes().size() != own.address.bytes().size()) {
        rte_pktmbuf_free(io::mbuf_of(packet.user_data));
        continue;
      }
      mbufs[count++] = io::finish_datagram(packet, {.source_mac = mac_,
                                                    .source = own.address,
                                                    .destination = to,
                                                    .source_port = own.port,
                                                    .destination_port = packet.to.port});
    }
    const std::uint16_t sent = rte_eth_tx_burst(device_, 0, mbufs.data(), count);
    if (sent < count)
      rte_pktmbuf_free_bulk(mbufs.data() + sent, static_cast<unsigned>(count - sent));
    std::shift_left(tx_buffers_.begin(), tx_buffers_.begin() + static_cast<std::ptrdiff_t>(lent_),
                    static_cast<std::ptrdiff_t>(filled));
    lent_ -= filled;
  }
  // An application with a TCP stack would perform these operations. This one fails every connect.
  void reject_stream_ops() {
    for (const StreamOp& op : engine_.shard().take_stream_ops()) {
      if (op.kind != StreamOp::Kind::connect) continue;
      refused_.push_back({.kind = StreamEvent::Kind::failed,
                          .stream = op.stream,
                          .peer = op.to,
                          .bytes = {},
                          .error_number = ENETUNREACH});
    }
    for (const StreamEvent& event : refused_) engine_.shard().on_stream(now(), event);
    refused_.clear();
  }

  std::uint16_t device_;
  rte_mempool* pool_;
  Engine engine_;
  io::MacAddress mac_;
  io::LocalAddress local_;
  std::array<RxPacket, 2 * burst_max> received_;
  std::size_t held_ = 0;
  std::array<TxPacket, 2 * Shard::tx_buffers_preferred> tx_buffers_;
  std::size_t lent_ = 0;
  std::vector<StreamEvent> refused_;
};

EngineOptions member() {
  EngineOptions options;
  options.services = {.kv = false, .ordering = false};
  options.name = "embedded";
  options.advertise = own;
  options.ungrouped = true;
  // Required with a keyring. Without one, it prevents untrusted senders from forging cookies.
  if (::getentropy(options.entropy.data(), options.entropy.size()) != 0) std::abort();
  options.environment = starling::io::system_environment();
  options.capacity.members_max = 1024;
  return options;
}

int run(int argc, char** argv) {
  const int taken = rte_eal_init(argc, argv);
  if (taken < 0) {
    std::fprintf(stderr, "dpdk_loop: failed to initialize the EAL with these arguments\n");
    return 77;
  }
  const double seconds = argc > taken + 1 ? std::atof(argv[taken + 1]) : 1.0;
  rte_mempool* const pool =
      rte_pktmbuf_pool_create("packets", 4095, 256, 0, RTE_MBUF_DEFAULT_BUF_SIZE, SOCKET_ID_ANY);
  STARLING_CHECK(pool != nullptr);
  Wire wire(pool);
  const int device = wire.make_device();
  STARLING_CHECK(device >= 0);

  // The application provides the zeroed memory; huge pages also work.
  const EngineOptions options = member();
  const std::size_t bytes = (Engine::footprint(options) + 63) / 64 * 64;
  void* const memory = std::aligned_alloc(64, bytes);
  STARLING_CHECK(memory != nullptr);
  std::memset(memory, 0, bytes);
  auto engine = Engine::create(options, {static_cast<std::byte*>(memory), bytes}, now());
  STARLING_CHECK(engine.has_value());
  {
    Application application(static_cast<std::uint16_t>(device), pool, std::move(*engine));
    const Instant end =
        now() + std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
    while (now() < end) {
      wire.send_pings(application.mac());
      application.run_once();
      wire.take_acks();
    }
  }
  std::free(memory);
  std::printf("{\"pings\": %llu, \"acks\": %llu, \"seconds\": %.1f}\n",
              static_cast<unsigned long long>(wire.pings()),
              static_cast<unsigned long long>(wire.acks()), seconds);
  return wire.acks() == wire.pings() && wire.acks() > 0 ? 0 : 1;
}

}  // namespace

}  // namespace starling::example

int main(int argc, char** argv) {
  return starling::example::run(argc, argv);
}
