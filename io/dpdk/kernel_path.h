// KernelPath: sends and receives, through the kernel's UDP socket, the datagrams that the DPDK
// device cannot carry. These are datagrams to and from the same host or another interface, those
// that need fragmentation, and those to an unresolved next hop.
//
// Owned by DpdkDatagrams and used only by the shard's thread. Never blocks. The free functions are
// thread-safe.
#pragma once

#include <expected>

#include "io/dpdk/rtnetlink.h"
#include "io/file.h"
#include "io/transport.h"

namespace starling::io {

// With a packet socket device, DPDK and the kernel both receive each frame, and exactly one of them
// must deliver it. The kernel delivers each datagram that may have been fragmented: IPv4 without
// the Don't Fragment flag or above 1500 bytes, and IPv6 above 1280 bytes. Returns true if
// `datagram`, parsed from `frame`, is one of those.
bool may_be_reassembled(Bytes frame, const Frame& datagram);
// The datagrams from the device's interface that the kernel's socket delivers.
enum class KernelShare : std::uint8_t { none, reassembled };
// Diverts the datagrams that arrive on `interface`, except for `share`, to a new socket that drops
// them. The shards' sockets therefore count only real losses. `udp_socket` is one of the `shards`
// sockets on the node's address, which must all be bound. Returns the new socket, which must stay
// open, or errno.
std::expected<File, int> divert_copies(int udp_socket, std::uint32_t shards,
                                       InterfaceIndex interface, KernelShare share);

class KernelPath {
 public:
  // `socket` must outlive this object, and its `user_data` values must be small integers.
  explicit KernelPath(DatagramTransport& socket) : socket_(&socket) {}

  // As in DatagramTransport. Makes no system call unless epoll has reported a datagram.
  std::size_t receive(std::span<RxPacket> burst);
  // Returns true if `packet` came from receive(), and false if its `user_data` points to an mbuf.
  static bool owns(const RxPacket& packet) { return (packet.user_data & 1) != 0; }
  // Returns the buffer of a packet from receive().
  void release(RxPacket packet);

  // Copies `packet` into the batch for flush(). Returns false if there is no buffer for it.
  bool stage(const TxPacket& packet);
  // Sends the batch. The socket's transport counts the results.
  void flush();

 private:
  DatagramTransport* socket_;
  std::array<TxPacket, 64> staged_;  // one system call
  std::size_t staged_packets_ = 0;
};

}  // namespace starling::io
