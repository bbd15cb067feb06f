#include "io/dpdk/datagrams.h"

#include <algorithm>

#include "io/address.h"
#include "io/clock.h"
#include "io/dpdk/mbuf_burst.h"

namespace starling::io {

namespace {

// Interval between retries of the packets that wait for neighbor resolution.
constexpr Duration waiting_retry_interval = std::chrono::milliseconds(1);
// Maximum bursts per receive(), so that a flood of unrelated frames cannot stall the shard.
constexpr int bursts_max = 8;

}  // namespace

Device::Options DpdkDatagrams::device_options(const TransportOptions& options) {
  return {
      .tx_buffer_bytes = options.tx_buffer_bytes,
      // Received, lent and waiting packets, plus one burst in each direction.
      .packets_held_max = options.receive_slots + 2 * options.send_slots + 2 * Device::burst_max,
      .shards = options.shards,
      .vlan = options.dpdk_vlan};
}

std::expected<std::unique_ptr<DpdkDatagrams>, std::string> DpdkDatagrams::create(
    const TransportOptions& options, const Endpoint& bound, DeviceNumber device,
    std::optional<DeviceNumber> tap, TransportCounters& counters) {
  auto shared = SharedDevice::open(device, tap, device_options(options));
  if (!shared) return std::unexpected(std::move(shared.error()));
  return create(options, bound, std::move(*shared), counters);
}

std::expected<std::unique_ptr<DpdkDatagrams>, std::string> DpdkDatagrams::create(
    const TransportOptions& options, const Endpoint& bound, std::shared_ptr<SharedDevice> shared,
    TransportCounters& counters, DatagramTransport* kernel) {
  std::unique_ptr<DpdkDatagrams> datagrams(
      new DpdkDatagrams(options, bound, std::move(shared), counters));
  if (kernel != nullptr) datagrams->kernel_ = std::make_unique<KernelPath>(*kernel);
  if (datagrams->shared_->interface() != InterfaceIndex::none) {
    const auto routes = datagrams->shared_->routes(datagrams->local_);
    if (!routes) return std::unexpected(routes.error());
    datagrams->routes_ = *routes;
    return datagrams;
  }
  if (datagrams->local_.any) {
    return std::unexpected("bind " + to_text(bound) + ": DPDK device " +
                           datagrams->device().name() +
                           " has no kernel interface; bind to a specific address");
  }
  datagrams->neighbours_.emplace(Neighbours::Options{.local = datagrams->local_});
  return datagrams;
}

DpdkDatagrams::DpdkDatagrams(const TransportOptions& options, const Endpoint& bound,
                             std::shared_ptr<SharedDevice> shared, TransportCounters& counters)
    : counters_(&counters),
      receive_slots_(options.receive_slots),
      send_slots_(options.send_slots),
      datagram_bytes_max_(options.datagram_bytes_max),
      bound_(bound),
      shared_(std::move(shared)),
      shard_(options.shard),
      local_(LocalAddress::from(device().mac(), bound)),
      kernel_reassembles_(device().kernel_gets_copies() && !shared_->exception_path()),
      waiting_(options.send_slots) {}

DpdkDatagrams::~DpdkDatagrams() {
  for (std::size_t i = arrived_taken_; i < arrived_packets_; ++i) {
    rte_pktmbuf_free(mbuf_of(arrived_[i].user_data));
  }
  for (const Waiting& waiting : std::span(waiting_).first(waiting_packets_)) {
    rte_pktmbuf_free(waiting.mbuf);
  }
}

std::string DpdkDatagrams::text() const {
  std::string text = device().name() + " (" + std::string(device().driver()) + ")";
  if (const std::string layout = shared_->layout(); !layout.empty()) text += ", " + layout;
  if (shared_->exception_path()) {
    text += ", exception path via " + shared_->exception_path()->name();
  }
  text += routes_ != nullptr ? ", kernel neighbor resolution" : ", built-in neighbor resolution";
  return text;
}

bool DpdkDatagrams::gather() {
  bool active = arrived_taken_ < arrived_packets_;
  if (!active) {
    std::array<rte_mbuf*, Device::burst_max> packets;
    const std::size_t got = shared_->receive(shard_, packets);
    more_ = got == packets.size();
    take(std::span(packets).first(got));
    active = got > 0;
  }
  if (shard_ == 0 && shared_->pump() > 0) active = true;
  drain_discoveries();
  if (waiting_packets_ > 0) {
    const Instant now = MonotonicClock::now();
    if (now >= waiting_retry_at_) send_waiting(now);
  }
  return active;
}

void DpdkDatagrams::take(std::span<rte_mbuf*> packets) {
  arrived_packets_ = arrived_taken_ = 0;
  std::array<rte_mbuf*, Device::burst_max> others;
  std::size_t other_packets = 0;
  for (rte_mbuf* const mbuf : packets) rte_prefetch0(rte_pktmbuf_mtod(mbuf, const void*));
  for (rte_mbuf* const mbuf : packets) {
    const Frame frame = parse_frame(frame_of(mbuf), local_);
    const bool discovery =
        frame.kind == FrameKind::arp || frame.kind == FrameKind::neighbour_discovery;
    if (frame.kind == FrameKind::datagram) {
      const bool damaged = device().verifies() && (mbuf->ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK) ==
                                                      RTE_MBUF_F_RX_L4_CKSUM_BAD;
      const bool too_large = frame.payload.size() > datagram_bytes_max_;
      if (too_large) count(counters_->datagrams_too_large);
      if (damaged) count(counters_->frames_damaged);
      const bool copy = kernel_reassembles_ && may_be_reassembled(frame_of(mbuf), frame);
      if (!damaged && !too_large && !copy) {
        // Assigned field by field, because copying the whole struct right after its fields were
        // stored is slower.
        RxPacket& packet = arrived_[arrived_packets_++];
        packet.from.address = frame.from.address;
        packet.from.port = frame.from.port;
        packet.bytes = frame.payload;
        packet.user_data = user_data_of(mbuf);
        continue;
      }
    } else if (kernel_reassembles_) {
      // The kernel handles its own copy, even of a frame that the packet socket truncated.
    } else if (frame.kind == FrameKind::bad) {
      count(counters_->frames_damaged);
    } else if (shared_->exception_path()) {
      others[other_packets++] = mbuf;
      continue;
    } else if (frame.kind == FrameKind::fragment) {
      // Only the kernel reassembles fragments.
      count(counters_->datagrams_too_large);
    } else if (discovery && neighbours_) {
      on_discovery(MonotonicClock::now(), mbuf);
    }
    rte_pktmbuf_free(mbuf);
  }
  if (other_packets > 0) shared_->to_kernel(shard_, std::span(others).first(other_packets));
}

void DpdkDatagrams::send_raw(std::size_t bytes, rte_mbuf* mbuf) {
  rte_pktmbuf_append(mbuf, static_cast<std::uint16_t>(bytes));
  shared_->send(shard_, std::span(&mbuf, 1));
}

void DpdkDatagrams::on_discovery(Instant now, rte_mbuf* mbuf) {
  std::array<std::byte, discovery_bytes_max> answer;
  const std::size_t bytes = neighbours_->on_discovery(now, frame_of(mbuf), answer);
  shared_->share_discovery(shard_, mbuf);
  // The frame may have resolved a neighbor that packets are waiting for.
  waiting_retry_at_ = now;
  rte_mbuf* const reply = bytes > 0 ? rte_pktmbuf_alloc(device().pool()) : nullptr;
  if (reply == nullptr) return;
  std::memcpy(rte_pktmbuf_mtod(reply, std::byte*), answer.data(), bytes);
  send_raw(bytes, reply);
}

// Updates the neighbor cache from the ARP and neighbor discovery frames that other shards received.
// Sends no replies, because those shards already did.
void DpdkDatagrams::drain_discoveries() {
  while (rte_mbuf* const mbuf = shared_->next_discovery(shard_)) {
    const Instant now = MonotonicClock::now();
    std::array<std::byte, discovery_bytes_max> answer;
    neighbours_->on_discovery(now, frame_of(mbuf), answer);
    waiting_retry_at_ = now;
    rte_pktmbuf_free(mbuf);
  }
}

void DpdkDatagrams::send_requests() {
  std::array<std::byte, discovery_bytes_max> buffer;
  while (const std::size_t bytes = neighbours_->take_request(buffer)) {
    rte_mbuf* const mbuf = rte_pktmbuf_alloc(device().pool());
    if (mbuf == nullptr) return;
    std::memcpy(rte_pktmbuf_mtod(mbuf, std::byte*), buffer.data(), bytes);
    send_raw(bytes, mbuf);
  }
}

std::size_t DpdkDatagrams::receive(std::span<RxPacket> burst) {
  if (held_ >= receive_slots_) {
    count(counters_->receive_pauses);
    return 0;
  }
  const std::size_t requested = std::min(burst.size(), receive_slots_ - held_);
  // The kernel gets half of the burst at most, so that a flood on one path cannot block the other.
  std::size_t received = kernel_ ? kernel_->receive(burst.first((requested + 1) / 2)) : 0;
  for (int bursts = 0; received < requested && bursts < bursts_max; ++bursts) {
    if (arrived_taken_ == arrived_packets_ && !gather()) break;
    const std::size_t now = std::min(requested - received, arrived_packets_ - arrived_taken_);
    std::copy_n(arrived_.begin() + static_cast<std::ptrdiff_t>(arrived_taken_), now,
                burst.begin() + static_cast<std::ptrdiff_t>(received));
    arrived_taken_ += now;
    received += now;
    if (!more_ && arrived_taken_ == arrived_packets_) break;
  }
  held_ += received;
  count(counters_->datagrams_received, received);
  return received;
}

void DpdkDatagrams::release(std::span<const RxPacket> burst) {
  CHECK(held_ >= burst.size());
  for (const RxPacket& packet : burst) {
    if (KernelPath::owns(packet)) [[unlikely]] {
      kernel_->release(packet);
    } else {
      rte_pktmbuf_free(mbuf_of(packet.user_data));
    }
  }
  held_ -= burst.size();
}

std::size_t DpdkDatagrams::borrow(std::span<TxPacket> tx_buffers) {
  const std::size_t requested = std::min(tx_buffers.size(), send_slots_ - lent_);
  const std::size_t lent = lend_mbufs(device().pool(), tx_buffers.first(requested));
  lent_ += lent;
  return lent;
}

void DpdkDatagrams::send(std::span<const TxPacket> filled) {
  if (filled.empty()) return;
  CHECK(lent_ >= filled.size());
  lent_ -= filled.size();
  if (routes_ != nullptr) return send_routed(filled);
  send_on_link(filled);
}

void DpdkDatagrams::send_routed(std::span<const TxPacket> filled) {
  routes_->update(route_view_);
  for (const TxPacket& packet : filled) {
    rte_mbuf* const mbuf = mbuf_of(packet.user_data);
    if (packet.bytes == 0) {
      rte_pktmbuf_free(mbuf);
      continue;
    }
    CHECK(packet.bytes <= packet.buffer.size());
    const Endpoint to{unmapped(packet.to.address), packet.to.port};
    const std::size_t ip_bytes = headers_bytes(to.address) - ethernet_bytes + packet.bytes;
    if (!reachable(to.address)) {
      drop(mbuf);
      continue;
    }
    const RouteTable::Match& route =
        route_cache_.find(*route_view_.table, route_view_.version, to.address);
    if (route.use(ip_bytes)) {
      stage(mbuf, packet.bytes, to, route.hop);
    } else if (kernel_ && kernel_->stage(packet)) {
      rte_pktmbuf_free(mbuf);
    } else {
      drop(mbuf);
    }
  }
  flush();
  if (kernel_) kernel_->flush();
}

void DpdkDatagrams::send_on_link(std::span<const TxPacket> filled) {
  const Instant now = MonotonicClock::now();
  for (const TxPacket& packet : filled) {
    rte_mbuf* const mbuf = mbuf_of(packet.user_data);
    if (packet.bytes == 0) {
      rte_pktmbuf_free(mbuf);
      continue;
    }
    CHECK(packet.bytes <= packet.buffer.size());
    send_or_wait(now, mbuf, packet.bytes, {unmapped(packet.to.address), packet.to.port});
  }
  flush();
  send_requests();
}

bool DpdkDatagrams::reachable(const IpAddress& to) const {
  if (to.empty()) return false;
  return local_.any || to.bytes().size() == local_.address.bytes().size();
}

void DpdkDatagrams::send_or_wait(Instant now, rte_mbuf* mbuf, std::size_t bytes,
                                 const Endpoint& to) {
  const std::size_t headers = headers_bytes(to.address);
  if (!reachable(to.address) || headers - ethernet_bytes + bytes > device().mtu()) {
    return drop(mbuf);
  }
  const Neighbours::Found found = neighbours_->find(now, to.address);
  if (found.answer == Neighbours::Answer::known) return stage(mbuf, bytes, to, found.hop);
  if (found.answer == Neighbours::Answer::unreachable || waiting_packets_ == waiting_.size()) {
    return drop(mbuf);
  }
  waiting_[waiting_packets_++] = {mbuf, to, bytes};
}

void DpdkDatagrams::send_waiting(Instant now) {
  waiting_retry_at_ = now + waiting_retry_interval;
  const std::size_t packets = std::exchange(waiting_packets_, 0);
  for (std::size_t i = 0; i < packets; ++i) {
    // send_or_wait() puts a packet that must keep waiting back at an index of at most i. It
    // therefore overwrites no unvisited packet, and the order is preserved.
    const Waiting waiting = waiting_[i];
    send_or_wait(now, waiting.mbuf, waiting.bytes, waiting.to);
  }
  flush();
  send_requests();
}

void DpdkDatagrams::stage(rte_mbuf* mbuf, std::size_t bytes, const Endpoint& to,
                          const NextHop& hop) {
  finish_mbuf(mbuf, bytes,
              {.source_mac = device().mac(),
               .destination_mac = hop.mac,
               .source = hop.source,
               .destination = to.address,
               .source_port = bound_.port,
               .destination_port = to.port},
              device().checksums());
  outgoing_[outgoing_packets_++] = mbuf;
  if (outgoing_packets_ == outgoing_.size()) flush();
}

void DpdkDatagrams::flush() {
  if (outgoing_packets_ == 0) return;
  const std::size_t sent = shared_->send(shard_, std::span(outgoing_).first(outgoing_packets_));
  count(counters_->datagrams_sent, sent);
  count(counters_->datagrams_send_failed, outgoing_packets_ - sent);
  outgoing_packets_ = 0;
}

void DpdkDatagrams::drop(rte_mbuf* mbuf) {
  count(counters_->datagrams_send_failed);
  rte_pktmbuf_free(mbuf);
}

}  // namespace starling::io
