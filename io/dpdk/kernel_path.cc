#include "io/dpdk/kernel_path.h"

#include <linux/filter.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "io/address.h"

namespace starling::io {

namespace {

// Sizes of a UDP datagram with its header.
constexpr std::uint32_t whole_ipv4_bytes_max = 1500 - ipv4_bytes;
constexpr std::uint32_t whole_ipv6_bytes_max = 1280 - ipv6_bytes;
constexpr int ipv4_flags_offset = 6;
constexpr std::uint16_t dont_fragment = 0x4000;
// The last four bytes of the source address.
constexpr int ipv4_source_offset = 12, ipv6_source_offset = 20;

bool attach_program(const File& socket, int option, std::span<sock_filter> code) {
  const sock_fprog program{static_cast<unsigned short>(code.size()), code.data()};
  return ::setsockopt(socket.descriptor(), SOL_SOCKET, option, &program, sizeof program) == 0;
}

}  // namespace

bool may_be_reassembled(Bytes frame, const Frame& datagram) {
  const std::size_t bytes = udp_bytes + datagram.payload.size();
  if (datagram.from.address.bytes().size() != 4) return bytes > whole_ipv6_bytes_max;
  return bytes > whole_ipv4_bytes_max ||
         (big16(frame, ethernet_bytes + ipv4_flags_offset) & dont_fragment) == 0;
}

std::expected<File, int> divert_copies(int udp_socket, std::uint32_t shards,
                                       InterfaceIndex interface, KernelShare share) {
  const auto at = [](int offset) { return static_cast<std::uint32_t>(offset); };
  const std::uint32_t skip_rule = share == KernelShare::none ? 8 : 0;
  // Returns the index of a socket in the order of binding. A jump gives the instructions to skip if
  // true and if false.
  auto select = std::to_array<sock_filter>({
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at(SKF_AD_OFF + SKF_AD_IFINDEX)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, static_cast<std::uint32_t>(interface), 0, 10),
      BPF_STMT(BPF_JMP | BPF_JA, skip_rule),
      // The same rule as may_be_reassembled().
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at(SKF_AD_OFF + SKF_AD_PROTOCOL)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ethertype_ipv4, 2, 0),
      // IPv6
      BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0),
      BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, whole_ipv6_bytes_max - udp_bytes, 5, 4),
      // IPv4
      BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0),
      BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, whole_ipv4_bytes_max - udp_bytes, 3, 0),
      BPF_STMT(BPF_LD | BPF_H | BPF_ABS, at(SKF_NET_OFF + ipv4_flags_offset)),
      BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, dont_fragment, 0, 1),
      // A copy goes to the new socket.
      BPF_STMT(BPF_RET | BPF_K, shards),
      // Otherwise the source address selects a shard.
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at(SKF_AD_OFF + SKF_AD_PROTOCOL)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ethertype_ipv4, 2, 0),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at(SKF_NET_OFF + ipv6_source_offset)),
      BPF_STMT(BPF_JMP | BPF_JA, 1),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, at(SKF_NET_OFF + ipv4_source_offset)),
      BPF_STMT(BPF_ALU | BPF_MOD | BPF_K, shards),
      BPF_STMT(BPF_RET | BPF_A, 0),
  });
  auto drop = std::to_array<sock_filter>({BPF_STMT(BPF_RET | BPF_K, 0)});
  SocketAddress address;
  address.bytes = sizeof address.storage;
  if (::getsockname(udp_socket, address.get(), &address.bytes) != 0) return std::unexpected(errno);
  File sink(::socket(address.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!sink.open()) return std::unexpected(errno);
  const int on = 1, off = 0;
  ::setsockopt(sink.descriptor(), IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  for (const int socket : {udp_socket, sink.descriptor()}) {
    ::setsockopt(socket, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
  }
  if (!attach_program(sink, SO_ATTACH_FILTER, drop) ||
      ::bind(sink.descriptor(), address.get(), address.bytes) != 0 ||
      !attach_program(sink, SO_ATTACH_REUSEPORT_CBPF, select)) {
    return std::unexpected(errno);
  }
  return sink;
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
