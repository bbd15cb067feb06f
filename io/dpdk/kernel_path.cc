#include "io/dpdk/kernel_path.h"

#include <linux/filter.h>
#include <netinet/udp.h>
#include <sys/socket.h>

namespace starling::io {

namespace {

// Sizes of a UDP datagram with its header.
constexpr std::uint32_t whole_ipv4_bytes_max = 1500 - ipv4_bytes;
constexpr std::uint32_t whole_ipv6_bytes_max = 1280 - ipv6_bytes;
constexpr int ipv4_flags_offset = 6;
constexpr std::uint16_t dont_fragment = 0x4000;

}  // namespace

bool may_be_reassembled(Bytes frame, const Frame& datagram) {
  const std::size_t bytes = udp_bytes + datagram.payload.size();
  if (datagram.from.address.bytes().size() != 4) return bytes > whole_ipv6_bytes_max;
  return bytes > whole_ipv4_bytes_max ||
         (big16(frame, ethernet_bytes + ipv4_flags_offset) & dont_fragment) == 0;
}

bool filter_copies(int udp_socket, InterfaceIndex interface, KernelShare share) {
  const auto at = [](int offset) { return static_cast<std::uint32_t>(offset); };
  constexpr std::uint32_t keep = UINT32_MAX, drop = 0;
  // The same rule as may_be_reassembled(). A jump gives the instructions to skip if true and if
  // false.
  auto code = std::to_array<sock_filter>({
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at(SKF_AD_OFF + SKF_AD_IFINDEX)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, static_cast<std::uint32_t>(interface), 1, 0),
      BPF_STMT(BPF_RET | BPF_K, keep),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at(SKF_AD_OFF + SKF_AD_PROTOCOL)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ethertype_ipv4, 2, 0),
      // IPv6
      BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0),
      BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, whole_ipv6_bytes_max, 4, 5),
      // IPv4
      BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0),
      BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, whole_ipv4_bytes_max, 2, 0),
      BPF_STMT(BPF_LD | BPF_H | BPF_ABS, at(SKF_NET_OFF + ipv4_flags_offset)),
      BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, dont_fragment, 1, 0),
      // Results
      BPF_STMT(BPF_RET | BPF_K, share == KernelShare::reassembled ? keep : drop),
      BPF_STMT(BPF_RET | BPF_K, drop),
  });
  // With UDP_GRO, the kernel would merge datagrams before the packet socket receives them.
  const int off = 0;
  ::setsockopt(udp_socket, SOL_UDP, UDP_GRO, &off, sizeof off);
  const sock_fprog program{static_cast<unsigned short>(code.size()), code.data()};
  return ::setsockopt(udp_socket, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
}

std::size_t KernelPath::receive(std::span<RxPacket> burst) {
  if (!socket_->may_receive()) return 0;
  const std::size_t received = socket_->receive(burst);
  for (RxPacket& packet : burst.first(received)) packet.user_data = packet.user_data << 1 | 1;
  return received;
}

void KernelPath::release(RxPacket packet) {
  packet.user_data >>= 1;
  socket_->release(std::span(&packet, 1));
}

bool KernelPath::stage(const TxPacket& packet) {
  if (staged_packets_ == staged_.size()) flush();
  TxPacket& copy = staged_[staged_packets_];
  if (socket_->borrow(std::span(&copy, 1)) == 0) return false;
  ++staged_packets_;
  if (packet.bytes > copy.buffer.size()) return false;  // flush() returns the empty buffer
  put_bytes(copy.buffer, 0, packet.buffer.first(packet.bytes));
  copy.to = packet.to;
  copy.bytes = packet.bytes;
  copy.ungrouped = packet.ungrouped;
  return true;
}

void KernelPath::flush() {
  if (staged_packets_ > 0)
    socket_->send(std::span(staged_).first(std::exchange(staged_packets_, 0)));
}

}  // namespace starling::io
