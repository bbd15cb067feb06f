// What ports can be told before they open. A value, filled by the agent or a test.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/base/time.h"
#include "io/address.h"
#include "wire/base/types.h"

namespace starling::io {

// Which ports to take; `-io` on the command line.
enum class TransportChoice : std::uint8_t {
  automatic,  // io_uring where the system allows it, sockets elsewhere
  uring,      // io_uring or fail
  sockets,    // ordinary system calls
  dpdk,       // a DPDK device for datagrams, sockets for streams
};
// "auto", "uring", "sockets", "dpdk".
std::optional<TransportChoice> transport_choice_from(std::string_view text);

struct TransportOptions {
  // One address and one port number for datagrams and streams. Port 0: the system chooses.
  // "0.0.0.0" is IPv4 only; "::" takes both families.
  Endpoint bind;
  Zone zone = Zone::none;  // for link-local addresses
  // How long an address that is taken is tried again. The kernel takes back the sockets of a
  // process that was killed while it used io_uring only some time after its end (measured: 10 to 40
  // ms on an idle machine), and a supervisor starts the next one at once.
  Duration bind_patience = std::chrono::seconds(1);
  TransportChoice choice = TransportChoice::automatic;
  // One of several ports of a node that share its address, a shard each: the system spreads
  // datagrams over them by their sender. The first takes streams; the others only dial none and
  // accept none.
  std::uint32_t shards = 1;
  std::uint32_t shard = 0;
  // What DPDK is started with, split as a shell does: "--vdev=net_af_packet0,iface=eth0". The first
  // caller in a process decides.
  std::string dpdk_arguments = {};

  // The room of each blank that borrow() lends: EngineOptions::tx_buffer_bytes().
  std::size_t tx_buffer_bytes = 2048;
  // Larger datagrams are dropped and counted. The default takes whatever UDP can carry, as
  // memberlist does; only the pages that datagrams really fill cost memory.
  std::size_t datagram_bytes_max = 65'536;
  std::size_t receive_slots = 512;  // datagrams received and not yet released
  std::size_t send_slots = 256;     // blanks lent at a time
  // Wanted size of the kernel's receive buffer; the largest that the system grants up to this.
  std::size_t socket_buffer_bytes = 8u << 20;

  // Dialled streams at a time, and the same number again of accepted ones. Peers beyond it wait
  // in the kernel's backlog.
  std::size_t streams_max = 64;
  // Streams besides those that are to last, see StreamOp::Kind::keep. What is beyond counts as any.
  std::size_t lasting_max = 128;
  // How long a finished stream waits for its peer's end before it is closed regardless.
  Duration linger_max = std::chrono::seconds(1);
};

}  // namespace starling::io
