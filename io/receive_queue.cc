#include "io/receive_queue.h"

#include <netinet/in.h>
#include <netinet/udp.h>

#include <algorithm>
#include <cstring>

#include "wire/base/check.h"

namespace starling::io {

void enable_gro(int socket, std::size_t buffer_bytes) {
  // The kernel would truncate a run that exceeds the buffer.
  if (buffer_bytes < UINT16_MAX) return;
  const int yes = 1;
  ::setsockopt(socket, SOL_UDP, UDP_GRO, &yes, sizeof yes);
}

std::size_t gro_segment_bytes(Bytes control) {
  // The socket enables no other control message, so this one is the first.
  cmsghdr header;
  int bytes = 0;
  if (control.size() < CMSG_LEN(sizeof bytes)) return 0;
  std::memcpy(&header, control.data(), sizeof header);
  if (header.cmsg_level != SOL_UDP || header.cmsg_type != UDP_GRO) return 0;
  std::memcpy(&bytes, control.data() + CMSG_LEN(0), sizeof bytes);
  return static_cast<std::size_t>(std::max(bytes, 0));
}

void ReceiveQueue::push(const Arrival& arrival) {
  CHECK(unreleased_[arrival.buffer] == 0);
  const bool is_run = arrival.segment_bytes > 0 && !arrival.payload.empty();
  unreleased_[arrival.buffer] =
      is_run ? static_cast<std::uint32_t>(arrival.payload.size() - 1) / arrival.segment_bytes + 1
             : 1;
  arrivals_[(first_ + waiting_++) % arrivals_.size()] = arrival;
}

std::size_t ReceiveQueue::take(std::span<RxPacket> burst) {
  std::size_t taken = 0;
  while (taken < burst.size() && waiting_ > 0) {
    Arrival& arrival = arrivals_[first_];
    const bool last = arrival.segment_bytes == 0 || arrival.payload.size() <= arrival.segment_bytes;
    const Bytes datagram = last ? arrival.payload : arrival.payload.first(arrival.segment_bytes);
    burst[taken++] = {.from = arrival.from, .bytes = datagram, .user_data = arrival.buffer};
    arrival.payload = arrival.payload.subspan(datagram.size());
    if (last) first_ = --waiting_ == 0 ? 0 : (first_ + 1) % arrivals_.size();
  }
  return taken;
}

bool ReceiveQueue::release(const RxPacket& packet) {
  CHECK(packet.user_data < unreleased_.size() && unreleased_[packet.user_data] > 0);
  return --unreleased_[packet.user_data] == 0;
}

}  // namespace starling::io
