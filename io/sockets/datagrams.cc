#include "io/sockets/datagrams.h"

#include <algorithm>
#include <cerrno>

namespace starling::io {

std::expected<std::unique_ptr<SocketDatagrams>, std::string> SocketDatagrams::create(
    const TransportOptions& options, File socket, int family, TransportCounters& counters) {
  auto rx =
      SlotPool::create({.slots = options.receive_slots, .slot_bytes = options.datagram_bytes_max});
  if (!rx) return std::unexpected(std::move(rx.error()));
  auto tx = SlotPool::create({.slots = options.send_slots, .slot_bytes = options.tx_buffer_bytes});
  if (!tx) return std::unexpected(std::move(tx.error()));
  enable_gro(socket.descriptor(), options.datagram_bytes_max);
  return std::unique_ptr<SocketDatagrams>(new SocketDatagrams(
      std::move(socket), family, options.zone, std::move(*rx), std::move(*tx), counters));
}

SocketDatagrams::SocketDatagrams(File socket, int family, Zone zone, SlotPool rx, SlotPool tx,
                                 TransportCounters& counters)
    : socket_(std::move(socket)),
      family_(family),
      zone_(zone),
      rx_slots_(std::move(rx)),
      tx_slots_(std::move(tx)),
      counters_(&counters),
      queue_(rx_slots_.slots()) {}

std::size_t SocketDatagrams::receive(std::span<RxPacket> burst) {
  std::size_t received = queue_.take(burst);
  for (bool more = true; more && received < burst.size();) {
    more = receive_batch(burst.size() - received);
    received += queue_.take(burst.subspan(received));
  }
  count(counters_->datagrams_received, received);
  return received;
}

bool SocketDatagrams::receive_batch(std::size_t messages_max) {
  const std::size_t requested = std::min({batch_max, messages_max, rx_slots_.free()});
  if (requested == 0) {
    count(counters_->receive_pauses);
    return false;
  }
  std::array<std::size_t, batch_max> slots;
  for (std::size_t i = 0; i < requested; ++i) {
    slots[i] = rx_slots_.take();
    const MutableBytes buffer = rx_slots_.at(slots[i]);
    vectors_[i] = {buffer.data(), buffer.size()};
    headers_[i].msg_hdr = {.msg_name = addresses_[i].get(),
                           .msg_namelen = sizeof(sockaddr_storage),
                           .msg_iov = &vectors_[i],
                           .msg_iovlen = 1,
                           .msg_control = controls_[i].bytes.data(),
                           .msg_controllen = gro_control_bytes};
  }
  const int result = ::recvmmsg(socket_.descriptor(), headers_.data(),
                                static_cast<unsigned>(requested), MSG_DONTWAIT, nullptr);
  const std::size_t arrived = result > 0 ? static_cast<std::size_t>(result) : 0;
  for (std::size_t i = 0; i < arrived; ++i) {
    if ((headers_[i].msg_hdr.msg_flags & MSG_TRUNC) != 0) {
      count(counters_->datagrams_too_large);
      rx_slots_.give(slots[i]);
      continue;
    }
    const Bytes control = Bytes(controls_[i].bytes).first(headers_[i].msg_hdr.msg_controllen);
    queue_.push({.from = to_endpoint(addresses_[i].storage),
                 .buffer = static_cast<std::uint32_t>(slots[i]),
                 .segment_bytes = static_cast<std::uint32_t>(gro_segment_bytes(control)),
                 .payload = rx_slots_.at(slots[i]).first(headers_[i].msg_len)});
  }
  // Free the unused slots in reverse order, so that the next batch takes the same slots, which are
  // still in the CPU cache.
  for (std::size_t i = requested; i > arrived; --i) rx_slots_.give(slots[i - 1]);
  return arrived == requested;
}

void SocketDatagrams::release(std::span<const RxPacket> burst) {
  for (const RxPacket& packet : burst) {
    if (queue_.release(packet)) rx_slots_.give(packet.user_data);
  }
}

std::size_t SocketDatagrams::borrow(std::span<TxPacket> tx_buffers) {
  const std::size_t lent = std::min(tx_buffers.size(), tx_slots_.free());
  for (std::size_t i = 0; i < lent; ++i) {
    const std::size_t slot = tx_slots_.take();
    tx_buffers[i] = {.to = {}, .buffer = tx_slots_.at(slot), .bytes = 0, .user_data = slot};
  }
  return lent;
}

void SocketDatagrams::send(std::span<const TxPacket> filled) {
  for (std::size_t at = 0; at < filled.size();) {
    const TxPacket& first = filled[at];
    if (first.bytes == 0) {
      ++at;
      continue;
    }
    const std::size_t run = segmentation_.run(filled.subspan(at));
    if (datagrams_ + run > vectors_max) send_batch();
    const std::span<const TxPacket> packets = filled.subspan(at, run);
    at += run;
    if (!to_socket_address(first.to, family_, zone_, addresses_[messages_])) {
      count(counters_->datagrams_send_failed, run);
      continue;
    }
    msghdr& header = headers_[messages_].msg_hdr;
    header = {.msg_name = addresses_[messages_].get(),
              .msg_namelen = addresses_[messages_].bytes,
              .msg_iov = &vectors_[datagrams_],
              .msg_iovlen = run};
    if (run > 1) segment_headers_[messages_].attach(header, first.bytes);
    for (const TxPacket& packet : packets) {
      CHECK(packet.bytes <= packet.buffer.size());
      vectors_[datagrams_++] = {packet.buffer.data(), packet.bytes};
    }
    ++messages_;
    if (messages_ == batch_max) send_batch();
  }
  send_batch();
  for (const TxPacket& packet : filled) tx_slots_.give(packet.user_data);
}

void SocketDatagrams::send_batch() {
  std::size_t done = 0;
  while (done < messages_) {
    const int result = ::sendmmsg(socket_.descriptor(), headers_.data() + done,
                                  static_cast<unsigned>(messages_ - done), MSG_DONTWAIT);
    const std::size_t taken = result > 0 ? static_cast<std::size_t>(result) : 0;
    for (std::size_t i = done; i < done + taken; ++i) {
      const std::size_t packets = headers_[i].msg_hdr.msg_iovlen;
      count(counters_->datagrams_sent, packets);
      if (packets > 1) count(counters_->datagrams_grouped, packets);
    }
    done += taken;
    if (taken > 0) continue;
    // The first remaining message failed. The others may still succeed.
    const msghdr& refused = headers_[done].msg_hdr;
    if (refused.msg_iovlen > 1 && Segmentation::is_refusal(errno)) {
      segmentation_.refused(errno, refused.msg_iov->iov_len);
      count(counters_->groups_refused);
      send_alone(refused);
    } else {
      count(counters_->datagrams_send_failed, refused.msg_iovlen);
    }
    ++done;
  }
  messages_ = 0;
  datagrams_ = 0;
}

void SocketDatagrams::send_alone(const msghdr& run) {
  for (const iovec& vector : std::span(run.msg_iov, run.msg_iovlen)) {
    const ssize_t sent =
        ::sendto(socket_.descriptor(), vector.iov_base, vector.iov_len, MSG_DONTWAIT,
                 static_cast<const sockaddr*>(run.msg_name), run.msg_namelen);
    count(sent >= 0 ? counters_->datagrams_sent : counters_->datagrams_send_failed);
  }
}

}  // namespace starling::io
