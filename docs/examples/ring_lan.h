// RingLan: a simulated network for dpdk_balancer.cc, backed by DPDK rings.
//
// It contains three back ends, which are cluster members, and clients that send as fast as the
// balancer accepts. One back end fails halfway through. RingLan checks that every packet arrives,
// has valid checksums, and reaches the same back end as the rest of its flow. The balancer's thread
// drives it, one burst at a time.
#pragma once

#include "dpdk_member.h"

namespace example {

class RingLan {
 public:
  static constexpr Endpoint own{RTE_IPV4(10, 0, 0, 1), 7946}, service{RTE_IPV4(10, 0, 0, 9), 53},
      seed{RTE_IPV4(10, 0, 0, 2), 7946};

  RingLan(const Device& device, uint64_t run_time) : device_(device), duration_(run_time) {
    for (uint32_t i = 0; i < members_.size(); ++i) {
      starling::Config config = Member::config("back-" + std::to_string(i), address_of(i));
      config.set("detect", "1s").set("tags", "backend=" + std::to_string(first_port + i));
      if (i > 0) config.set("retry_join", seed.text());
      members_[i].emplace(config, device_.pool(), start_);
    }
  }

  // Returns the simulated time, which advances at most 2 ms per call, so that it stops while a busy
  // machine stalls the program.
  uint64_t time_at(uint64_t real) {
    now_ += std::min(real - real_, 2 * millisecond);
    real_ = real;
    return now_;
  }

  // Receives the balancer's output and sends the next burst. The balancer must have emptied its
  // queue, so that every earlier request has either arrived or been lost.
  void run_once(uint64_t now) {
    for (std::span<rte_mbuf*> mbufs; !(mbufs = device_.receive()).empty();) {
      for (rte_mbuf* const mbuf : mbufs) take(now, mbuf);
    }
    run_members(now);
    if (steady_ == 0 && seen_ == 7) {
      steady_ = now;
      lost_before_ = sent_ - arrived_;
      served_by_.fill(unassigned);
    }
    if (steady_ != 0 && killed_ == 0 && now >= steady_ + duration_ / 2) {
      killed_ = now;
      members_[2].reset();
    }
    if (!over(now)) send_requests();
    device_.flush();
  }
  // Returns true once each back end has received a request.
  bool steady() const { return steady_ != 0; }
  bool over(uint64_t now) const {
    return now > (steady_ == 0 ? start_ + 30 * second : steady_ + duration_);
  }

  // Prints the results and returns whether the run passed. Call after the run has ended and the
  // balancer has left.
  bool report_results() const {
    const uint64_t lost = sent_ - arrived_ - lost_before_;
    const double switched = static_cast<double>(std::max(last_to_dead_, killed_) - killed_) / 1e9;
    const double seconds = static_cast<double>(last_ - start_) / 1e9;
    std::printf(
        "{\"arrived\": %llu, \"a_second\": %.0f, \"lost\": %llu, \"damaged\": %llu, "
        "\"moved\": %llu, \"switched_after_s\": %.3f}\n",
        static_cast<unsigned long long>(arrived_), static_cast<double>(arrived_) / seconds,
        static_cast<unsigned long long>(lost), static_cast<unsigned long long>(damaged_),
        static_cast<unsigned long long>(moved_), switched);
    return seen_ == 7 && lost == 0 && damaged_ == 0 && moved_ == 0 && killed_ != 0 &&
           switched > 0 && switched <= 1.0;  // the detection time
  }

 private:
  static constexpr std::size_t flows = 4096;
  static constexpr uint16_t first_port = 9001, first_client_port = 10'000;
  static constexpr uint8_t unassigned = 0xff;

  static Endpoint address_of(uint32_t back_end) { return {seed.ip + back_end, seed.port}; }

  void take(uint64_t now, rte_mbuf* mbuf) {
    if (const rte_arp_hdr* const arp = arp_in(mbuf)) {
      device_.answer(*arp);
    } else if (const auto datagram = datagram_in(mbuf); !datagram) {
      ++damaged_;
    } else if (datagram->to().port != seed.port) {
      serve(now, *datagram);
    } else if (auto& member = members_.at(datagram->to().ip - seed.ip)) {
      return member->receive(mbuf, *datagram);
    }
    rte_pktmbuf_free(mbuf);
  }
  // Checks and records a request that reached a back end.
  void serve(uint64_t now, const Datagram& request) {
    const uint32_t back_end = request.to().ip - seed.ip;
    const bool whole = back_end < 3 && request.to().port == first_port + back_end &&
                       rte_ipv4_udptcp_cksum(request.ip, request.udp) == 0xffff;
    ++arrived_;
    last_ = now;
    if (!whole) {
      ++damaged_;
      return;
    }
    seen_ |= 1u << back_end;
    if (back_end == 2) last_to_dead_ = now;
    // Only flows of the failed back end may move.
    uint8_t& served_by = served_by_[request.from().port - first_client_port];
    const bool known = steady_ != 0 && served_by != unassigned;
    if (known && served_by != back_end && served_by != 2) ++moved_;
    served_by = static_cast<uint8_t>(back_end);
  }

  void run_members(uint64_t now) {
    for (uint32_t i = 0; i < members_.size(); ++i) {
      if (!members_[i] || !members_[i]->due(now)) continue;
      members_[i]->poll(now, [&](rte_mbuf* mbuf, Endpoint to) {
        add_headers(mbuf, {.from = address_of(i), .to = to});
        to == own ? device_.send(mbuf) : take(now, mbuf);
      });
    }
  }

  void send_requests() {
    std::array<rte_mbuf*, burst_max> mbufs;
    if (rte_pktmbuf_alloc_bulk(device_.pool(), mbufs.data(), burst_max) != 0) return;
    for (rte_mbuf* const mbuf : mbufs) {
      const auto port = static_cast<uint16_t>(first_client_port + sent_++ % flows);
      std::memcpy(rte_pktmbuf_mtod(mbuf, char*), "what is the time?", 18);
      rte_pktmbuf_append(mbuf, 18);
      device_.send(add_headers(mbuf, {.from = {RTE_IPV4(10, 0, 0, 77), port}, .to = service}));
    }
  }

  Device device_;
  const uint64_t duration_, start_ = now_ns();
  uint64_t now_ = start_, real_ = start_;
  std::array<std::optional<Member>, 3> members_;
  std::array<uint8_t, flows> served_by_{};  // by flow; valid once all three are active
  unsigned seen_ = 0;                       // bit mask of back ends that received a request
  uint64_t steady_{}, killed_{}, last_to_dead_{}, last_{};
  uint64_t sent_ = 0, arrived_ = 0, lost_before_ = 0, damaged_ = 0, moved_ = 0;
};

}  // namespace example
