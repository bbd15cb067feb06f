#include "io/dpdk/open.h"

#include <netinet/udp.h>

#include "io/dpdk/eal.h"
#include "io/dpdk/module.h"
#include "io/dpdk/transport.h"
#include "io/errno_text.h"
#include "io/sockets/transport.h"

namespace starling::io {

std::expected<void, std::string> start_dpdk(const TransportOptions& options) {
  auto started = start_eal(options.dpdk_arguments, options.shards);
  if (!started) return std::unexpected(std::move(started.error()));
  // A lone TAP device usually means that the main device failed to start, so it must be named.
  if (Device::first_free(false)) return {};
  if (const auto tap = Device::first_free(true);
      tap && Device::name_of(*tap) == options.dpdk_device)
    return {};
  std::string why = "DPDK found no device: ";
  why += started->pci ? "check the PCI address, bind the device with dpdk-devbind.py "
                        "--bind=vfio-pci, and install its DPDK driver"
                      : "specify one with -dpdk-args, such as --vdev=net_af_packet0,iface=eth0";
  if (!started->warnings.empty()) why += " (" + started->warnings + ")";
  return std::unexpected(std::move(why));
}

std::expected<std::vector<OpenedDpdk>, std::string> open_dpdk(TransportOptions options,
                                                              std::vector<BoundSockets> sockets) {
  const auto started = start_eal(options.dpdk_arguments, options.shards);
  if (!started) return std::unexpected(started.error());
  const auto main = Device::select(options.dpdk_device);
  if (!main) return std::unexpected(main.error());
  const std::optional<DeviceNumber> tap =
      Device::first_free(false) ? Device::first_free(true) : std::nullopt;
  auto shared = SharedDevice::open(*main, tap, DpdkDatagrams::device_options(options));
  if (!shared) return std::unexpected(std::move(shared.error()));
  const Device& device = (*shared)->device();
  if (device.kernel_gets_copies()) {
    auto sink =
        divert_copies(sockets.front().datagrams.descriptor(), options.shards, device.interface(),
                      tap ? KernelShare::none : KernelShare::reassembled);
    if (!sink)
      return std::unexpected("attach a filter to the udp socket: " + errno_text(sink.error()));
    (*shared)->keep(std::move(*sink));
  }
  const LocalAddress local = LocalAddress::from(device.mac(), options.bind);
  auto filter = XdpFilter::attach(device.interface(), tap ? std::nullopt : std::optional(local));
  if (!filter) return std::unexpected(std::move(filter.error()));
  (*shared)->keep(std::move(*filter));
  move_above_driver_sockets(sockets.front().listener);
  // Starting a NIC resets its link. This is about twice the 9 s that DPDK's testpmd allows.
  constexpr std::chrono::seconds link_wait_max{20};
  if (const auto up = device.await_link(link_wait_max); !up) return std::unexpected(up.error());
  std::vector<OpenedDpdk> all;
  for (options.shard = 0; options.shard < sockets.size(); ++options.shard) {
    const int udp_socket = sockets[options.shard].datagrams.descriptor();
    auto kernel = SocketTransport::create(options, std::move(sockets[options.shard]));
    if (!kernel) return std::unexpected(std::move(kernel.error()));
    // With UDP_GRO, the kernel would merge datagrams before the packet socket receives them.
    if (const int off = 0; device.kernel_gets_copies())
      ::setsockopt(udp_socket, SOL_UDP, UDP_GRO, &off, sizeof off);
    auto transport = DpdkTransport::create(options, *shared, std::move(*kernel));
    if (!transport) return std::unexpected(std::move(transport.error()));
    std::string text =
        (*transport)->text() + (started->huge_pages ? ", huge pages" : ", ordinary pages");
    if (options.dpdk_vlan != 0) text += ", VLAN " + std::to_string(options.dpdk_vlan);
    if (const auto node = device.numa_node()) {
      text += ", NUMA node " + std::to_string(*node);
      if (device.memory_socket() == SOCKET_ID_ANY) text += " has too little memory for the packets";
    }
    if (!started->warnings.empty()) text += " (" + started->warnings + ")";
    all.push_back({std::move(*transport), std::move(text)});
  }
  return all;
}

}  // namespace starling::io

// The function table for programs that load this transport at run time; see module.h.
extern "C" {
extern const starling::io::DpdkModule starling_dpdk_module;
const starling::io::DpdkModule starling_dpdk_module{
    .build = {}, .start = &starling::io::start_dpdk, .open = &starling::io::open_dpdk};
}
