#include "io/dpdk/driver_sockets.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/if_packet.h>
#include <linux/if_xdp.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

namespace starling::io {

namespace {

// Returns zeros if the query fails.
template <class Value>
Value read_socket_option(int socket, int level, int name) {
  Value value{};
  socklen_t bytes = sizeof value;
  ::getsockopt(socket, level, name, &value, &bytes);
  return value;
}

std::vector<int> sockets_of_domain(int domain) {
  std::vector<int> found;
  DIR* const directory = ::opendir("/proc/self/fd");
  if (directory == nullptr) return found;
  while (const dirent* const entry = ::readdir(directory)) {
    if (entry->d_name[0] == '.') continue;
    const int socket = std::atoi(entry->d_name);
    if (read_socket_option<int>(socket, SOL_SOCKET, SO_DOMAIN) == domain) found.push_back(socket);
  }
  ::closedir(directory);
  return found;
}

}  // namespace

void move_above_driver_sockets(File& listener) {
  int highest = -1;
  for (const int domain : {AF_PACKET, AF_XDP}) {
    for (const int socket : sockets_of_domain(domain)) highest = std::max(highest, socket);
  }
  if (highest < 0) return;
  File moved(::fcntl(listener.descriptor(), F_DUPFD_CLOEXEC, highest));
  if (moved.open()) listener = std::move(moved);
  int filler = 0;
  do {
    filler = ::eventfd(0, EFD_CLOEXEC);
  } while (filler >= 0 && filler < listener.descriptor());
  if (filler >= 0) ::close(filler);
}

DriverSockets DriverSockets::find(InterfaceIndex interface) {
  DriverSockets found;
  found.xdp_sockets_ = sockets_of_domain(AF_XDP);
  for (const int socket : sockets_of_domain(AF_PACKET)) {
    sockaddr_ll address{};
    socklen_t bytes = sizeof address;
    if (::getsockname(socket, reinterpret_cast<sockaddr*>(&address), &bytes) == 0 &&
        address.sll_ifindex == static_cast<int>(interface)) {
      found.packet_sockets_.push_back(socket);
    }
  }
  return found;
}

std::uint64_t DriverSockets::missed(std::uint64_t by_driver) {
  // Each query resets this count, so a driver that also reads it never reports the same drop.
  for (const int socket : packet_sockets_) {
    packet_drops_ +=
        read_socket_option<tpacket_stats>(socket, SOL_PACKET, PACKET_STATISTICS).tp_drops;
  }
  std::uint64_t xdp_drops = 0;  // includes those that the driver reports
  for (const int socket : xdp_sockets_) {
    const auto stats = read_socket_option<xdp_statistics>(socket, SOL_XDP, XDP_STATISTICS);
    xdp_drops += stats.rx_dropped + stats.rx_ring_full;
  }
  return packet_drops_ + std::max(by_driver, xdp_drops);
}

}  // namespace starling::io
