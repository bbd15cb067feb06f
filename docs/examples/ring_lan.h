// RingLan: a simulated network for dpdk_balancer.cc, backed by DPDK rings.
//
// It contains three back ends, which are cluster members, and clients that send as fast as the
// balancer accepts. One back end fails halfway through. RingLan checks that every packet arrives,
// has valid checksums, and reaches the same back end as the rest of its flow. The balancer's thread
// drives it, one burst at a time.
#pragma once

#include <rte_eth_ring.h>
#include <rte_ring.h>
#include <sys/random.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>

#include <starling/dpdk.hpp>
#include <starling/engine.hpp>
#include <starling/tags.hpp>
#include <starling/transport.hpp>

namespace starling::example {

inline std::string tags_of(std::initializer_list<Tag> tags) {
  std::array<std::byte, meta_bytes_max> buffer;
  Writer out(buffer);
  encode_meta(std::span(tags.begin(), tags.size()), out);
  return std::string(as_text(out.written()));
}

class RingLan {
 public:
  static constexpr std::size_t burst = 32;
  static constexpr std::uint16_t first_port = 9001;

  RingLan(rte_mempool* pool, const Endpoint& service, const Endpoint& members, Duration run_time,
          Instant start)
      : pool_(pool), service_(service), members_(members), duration_(run_time), start_(start) {
    to_device_ = rte_ring_create("to_device", 1024, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    from_device_ =
        rte_ring_create("from_device", 1024, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    STARLING_CHECK(to_device_ != nullptr && from_device_ != nullptr);

    // One engine hosts all three back ends; pings name their target.
    EngineOptions options;
    options.name = "back-1";
    options.advertise = members;
    options.meta = tags_of({{"backend", "9001"}, {"detect", "1s"}});
    options.hosted = {{"back-2", members, tags_of({{"backend", "9002"}, {"detect", "1s"}})},
                      {"back-3", members, tags_of({{"backend", "9003"}, {"detect", "1s"}})}};
    STARLING_CHECK(::getentropy(options.entropy.data(), options.entropy.size()) == 0);
    options.environment = starling::io::system_environment();
    options.swim.streams = false;
    options.capacity.members_max = 64;
    auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options)});
    STARLING_CHECK(memory.has_value());
    memory_ = std::move(*memory);
    auto engine = Engine::create(options, memory_.bytes(), start);
    STARLING_CHECK(engine.has_value());
    engine_.emplace(std::move(*engine));
  }
  int make_device() {
    return rte_eth_from_rings("lan", &to_device_, 1, &from_device_, 1, SOCKET_ID_ANY);
  }

  // Returns the simulated time, which advances at most 2 ms per call, so that it stops while a busy
  // machine stalls the program.
  Instant time_at(Instant real) {
    now_ += std::min<Duration>(real - real_, std::chrono::milliseconds(2));
    real_ = real;
    return now_;
  }

  // Receives the balancer's output and sends the next burst.
  void run_once(Instant now, const io::MacAddress& balancer) {
    std::array<rte_mbuf*, 4 * burst> mbufs;
    const unsigned got = rte_ring_dequeue_burst(
        from_device_, reinterpret_cast<void**>(mbufs.data()), mbufs.size(), nullptr);
    for (rte_mbuf* const mbuf : std::span(mbufs).first(got)) take(now, mbuf);
    run_members(now, balancer);
    // Once the ring is empty, every earlier request has either arrived or been lost.
    if (rte_ring_count(to_device_) > 0) return;
    if (steady_ == Instant{} && seen_ == 7) {
      steady_ = now;
      lost_before_ = sent_ - arrived_;
      served_by_.fill(unassigned);
    }
    if (steady_ != Instant{} && killed_ == Instant{} && now >= steady_ + duration_ / 2) {
      killed_ = now;
      engine_->commands().send({.what = commands::Abandon{"back-3"}});
    }
    if (!over(now)) send_requests(balancer);
  }
  bool over(Instant now) const {
    return steady_ == Instant{} ? now > start_ + std::chrono::seconds(30)
                                : now > steady_ + duration_;
  }

  // Prints the results and returns whether the run passed. Call after the run has ended and the
  // balancer has left.
  bool report_results() const {
    const std::uint64_t lost = sent_ - arrived_ - lost_before_;
    const double switched =
        std::chrono::duration<double>(std::max(last_to_dead_, killed_) - killed_).count();
    const double seconds = std::chrono::duration<double>(last_ - start_).count();
    std::printf(
        "{\"arrived\": %llu, \"a_second\": %.0f, \"lost\": %llu, \"damaged\": %llu, "
        "\"moved\": %llu, \"switched_after_s\": %.3f}\n",
        static_cast<unsigned long long>(arrived_), static_cast<double>(arrived_) / seconds,
        static_cast<unsigned long long>(lost), static_cast<unsigned long long>(damaged_),
        static_cast<unsigned long long>(moved_), switched);
    return seen_ == 7 && lost == 0 && damaged_ == 0 && moved_ == 0 && killed_ != Instant{} &&
           switched > 0 && switched <= 1.0;  // the detection time
  }

 private:
  static constexpr std::size_t flows = 4096;
  static constexpr std::uint16_t first_client_port = 10'000;
  static constexpr std::uint8_t unassigned = 0xff;

  void take(Instant now, rte_mbuf* mbuf) {
    const Bytes frame = io::frame_of(mbuf);
    const io::Frame gossip = io::parse_frame(frame, io::LocalAddress::from(mac_, members_));
    if (gossip.kind == io::FrameKind::datagram && held_ < received_.size()) {
      received_[held_++] = io::received(mbuf, gossip);
      return;
    }
    if (gossip.kind == io::FrameKind::arp) {
      answer_arp(frame);
    } else if (gossip.kind == io::FrameKind::other) {
      serve(now, frame);
    }
    rte_pktmbuf_free(mbuf);
  }
  void answer_arp(Bytes frame) {
    const io::Neighbour own{members_.address, mac_};
    const auto asked = io::read_discovery(frame, own);
    if (!asked || !asked->targets_own_address || !asked->sender) return;
    rte_mbuf* const mbuf = rte_pktmbuf_alloc(pool_);
    STARLING_CHECK(mbuf != nullptr);
    const MutableBytes buffer{rte_pktmbuf_mtod(mbuf, std::byte*), io::discovery_bytes_max};
    const std::size_t bytes = io::write_answer(buffer, own, *asked->sender);
    rte_pktmbuf_append(mbuf, static_cast<std::uint16_t>(bytes));
    STARLING_CHECK(rte_ring_enqueue(to_device_, mbuf) == 0);
  }
  // Checks and records a request that reached a back end.
  void serve(Instant now, Bytes frame) {
    constexpr std::size_t udp = io::ethernet_bytes + io::ipv4_bytes;
    const std::uint16_t port = io::big16(frame, udp + 2);
    const std::size_t back_end = port - first_port;
    const io::Frame request =
        io::parse_frame(frame, io::LocalAddress::from(mac_, {members_.address, port}));
    const Bytes datagram = frame.subspan(udp);
    const bool whole = request.kind == io::FrameKind::datagram && back_end < 3 &&
                       io::pseudo_header_sum(frame.subspan(26, 4), frame.subspan(30, 4),
                                             io::protocol_udp, datagram.size())
                               .add(datagram)
                               .folded() == 0xffff;
    ++arrived_;
    last_ = now;
    if (!whole) {
      ++damaged_;
      return;
    }
    seen_ |= 1u << back_end;
    if (back_end == 2) last_to_dead_ = now;
    // Only flows of the failed back end may move.
    std::uint8_t& served_by = served_by_[request.from.port - first_client_port];
    const bool known = steady_ != Instant{} && served_by != unassigned;
    if (known && served_by != back_end && served_by != 2) ++moved_;
    served_by = static_cast<std::uint8_t>(back_end);
  }

  void run_members(Instant now, const io::MacAddress& balancer) {
    lent_ += io::lend_mbufs(pool_, std::span(tx_buffers_).subspan(lent_));
    const PollResult result = engine_->shard().poll(now, std::span(received_).first(held_),
                                                    std::span(tx_buffers_).first(lent_));
    for (const TxPacket& packet : std::span(tx_buffers_).first(result.tx_count)) {
      rte_mbuf* const mbuf = io::finish_datagram(packet, {.source_mac = mac_,
                                                          .destination_mac = balancer,
                                                          .source = members_.address,
                                                          .destination = packet.to.address,
                                                          .source_port = members_.port,
                                                          .destination_port = packet.to.port});
      if (rte_ring_enqueue(to_device_, mbuf) != 0) rte_pktmbuf_free(mbuf);
    }
    std::shift_left(tx_buffers_.begin(), tx_buffers_.begin() + static_cast<std::ptrdiff_t>(lent_),
                    static_cast<std::ptrdiff_t>(result.tx_count));
    lent_ -= result.tx_count;
    for (const RxPacket& packet : std::span(received_).first(result.rx_consumed)) {
      rte_pktmbuf_free(io::mbuf_of(packet.user_data));
    }
    std::shift_left(received_.begin(), received_.begin() + static_cast<std::ptrdiff_t>(held_),
                    static_cast<std::ptrdiff_t>(result.rx_consumed));
    held_ -= result.rx_consumed;
    engine_->events().drain(100, [](const Event&) {});
  }

  void send_requests(const io::MacAddress& balancer) {
    std::array<rte_mbuf*, burst> mbufs;
    if (rte_pktmbuf_alloc_bulk(pool_, mbufs.data(), burst) != 0) return;
    for (rte_mbuf* const mbuf : mbufs) {
      const auto flow = static_cast<std::uint16_t>(sent_++ % flows);
      std::memcpy(rte_pktmbuf_mtod(mbuf, std::byte*), "what is the time?", 18);
      io::finish_mbuf(mbuf, 18,
                      {.source_mac = mac_,
                       .destination_mac = balancer,
                       .source = IpAddress::v4(10, 0, 0, 77),
                       .destination = service_.address,
                       .source_port = static_cast<std::uint16_t>(first_client_port + flow),
                       .destination_port = service_.port});
    }
    STARLING_CHECK(rte_ring_enqueue_bulk(to_device_, reinterpret_cast<void**>(mbufs.data()), burst,
                                         nullptr) == burst);
  }

  rte_mempool* pool_;
  const Endpoint service_, members_;
  const Duration duration_;
  const Instant start_;
  Instant now_ = start_, real_ = start_;
  const io::MacAddress mac_{{std::byte{2}, {}, {}, {}, {}, std::byte{2}}};
  rte_ring* to_device_ = nullptr;
  rte_ring* from_device_ = nullptr;
  io::MappedMemory memory_;
  std::optional<Engine> engine_;
  std::array<RxPacket, 2 * burst> received_;
  std::size_t held_ = 0;
  std::array<TxPacket, Shard::tx_buffers_preferred> tx_buffers_;
  std::size_t lent_ = 0;
  std::array<std::uint8_t, flows> served_by_{};  // by flow; valid once all three are active
  unsigned seen_ = 0;                            // bit mask of back ends that received a request
  Instant steady_{}, killed_{}, last_to_dead_{}, last_{};
  std::uint64_t sent_ = 0, arrived_ = 0, lost_before_ = 0, damaged_ = 0, moved_ = 0;
};

}  // namespace starling::example
