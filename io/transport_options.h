// The settings for opening a transport. Plain values, which the transport copies when it opens.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/base/time.h"
#include "io/address.h"
#include "wire/base/types.h"

namespace starling::io {

// The I/O backend to open. The agent's `-io` flag sets it.
enum class TransportChoice : std::uint8_t {
  automatic,  // io_uring if the system allows it, otherwise sockets
  uring,      // io_uring, with no fallback; requires Linux 6.1
  sockets,    // non-blocking sockets and epoll
  dpdk,       // a DPDK device for datagrams, sockets for streams
};
// Parses "auto", "uring", "sockets" or "dpdk". Returns nullopt for any other text. Thread-safe.
std::optional<TransportChoice> transport_choice_from(std::string_view text);

// The argument of open_transport() and open_shard_transport().
struct TransportOptions {
  // The local address and port, for both UDP and TCP. Port 0 selects a free port. "0.0.0.0" and
  // "::" each bind both families.
  Endpoint bind;
  Zone zone = Zone::none;  // the interface for link-local IPv6 addresses, local or remote
  // How long to retry binding a fixed port that is in use. Zero means one attempt. Retries are
  // needed because a supervisor restarts a killed process immediately, but the kernel releases
  // io_uring sockets with a delay (measured: 10 to 40 ms on an idle machine).
  Duration bind_timeout = std::chrono::seconds(1);
  // The backend to open. In-process networks ignore it.
  TransportChoice choice = TransportChoice::automatic;
  // The node's number of shards, at least 1. Each shard has its own transport on the same address,
  // and the kernel distributes datagrams among them by source (SO_REUSEPORT).
  std::uint32_t shards = 1;
  // The shard that this transport serves, less than `shards`. Only shard 0 uses streams.
  std::uint32_t shard = 0;
  // Arguments for DPDK's Environment Abstraction Layer (EAL), split as in a shell:
  // "--vdev=net_af_packet0,iface=eth0". DPDK starts once per process; opening a later transport
  // with different arguments fails.
  std::string dpdk_arguments = {};
  // DPDK's name of the device to use, such as "0000:3b:00.0" or "net_bonding0". May be empty if
  // there is only one device besides a TAP device.
  std::string dpdk_device = {};
  // The IEEE 802.1Q VLAN of the DPDK device, from 1 to 4094, or 0 for untagged frames.
  std::uint16_t dpdk_vlan = 0;

  // Size of each buffer that borrow() lends. Must be at least EngineOptions::tx_buffer_bytes().
  std::size_t tx_buffer_bytes = 2048;
  // Size limit for received datagrams. Larger ones are dropped and counted. The default accepts any
  // UDP datagram, as memberlist does; only the pages that datagrams fill take physical memory.
  std::size_t datagram_bytes_max = 65'536;
  // Number of receive buffers. Each holds one datagram or one run (receive_queue.h).
  // io_uring rounds it up to a power of two, and
  // lowers it if the limit on locked memory (RLIMIT_MEMLOCK) requires that.
  std::size_t receive_slots = 512;
  std::size_t send_slots = 384;  // maximum transmit buffers lent at a time
  // Requested size of the kernel's UDP receive buffer, and of its send buffer. Without
  // CAP_NET_ADMIN, net.core.rmem_max and net.core.wmem_max limit them.
  std::size_t socket_buffer_bytes = 8u << 20;

  // Maximum concurrent outbound streams, and separately the maximum accepted streams. Further
  // connects fail with ENOBUFS, and further inbound connections wait in the kernel's backlog.
  std::size_t streams_max = 64;
  // Maximum long-lived streams (StreamOp::Kind::keep), which do not count against `streams_max`.
  // Long-lived streams beyond this limit do count against `streams_max`.
  std::size_t long_lived_max = 128;
  // How long a closed stream waits for the peer's FIN before its socket is closed.
  Duration linger_max = std::chrono::seconds(1);
};

}  // namespace starling::io
