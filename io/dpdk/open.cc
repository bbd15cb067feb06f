#include "io/dpdk/open.h"

#include "io/dpdk/eal.h"
#include "io/dpdk/module.h"
#include "io/dpdk/ring_network.h"
#include "io/dpdk/transport.h"

namespace starling::io {

std::expected<void, std::string> start_dpdk(const TransportOptions& options) {
  auto started = start_eal(options.dpdk_arguments);
  if (!started) return std::unexpected(std::move(started.error()));
  if (Device::first_free(false) || Device::first_free(true)) return {};
  std::string why =
      "DPDK found no device: specify one with -dpdk-args, such as --vdev=net_af_packet0,iface=eth0";
  if (!started->warnings.empty()) why += " (" + started->warnings + ")";
  return std::unexpected(std::move(why));
}

std::expected<std::vector<OpenedDpdk>, std::string> open_dpdk(
    TransportOptions options, std::vector<std::unique_ptr<Transport>> kernels) {
  const auto started = start_eal(options.dpdk_arguments);
  if (!started) return std::unexpected(started.error());
  std::optional<DeviceNumber> main = Device::first_free(false);
  std::optional<DeviceNumber> tap = Device::first_free(true);
  if (!main) main = std::exchange(tap, std::nullopt);
  if (!main) return std::unexpected("all DPDK devices are in use");
  auto shared = SharedDevice::open(*main, tap, DpdkDatagrams::device_options(options));
  if (!shared) return std::unexpected(std::move(shared.error()));
  std::vector<OpenedDpdk> all;
  for (options.shard = 0; options.shard < kernels.size(); ++options.shard) {
    auto transport = DpdkTransport::create(options, *shared, std::move(kernels[options.shard]));
    if (!transport) return std::unexpected(std::move(transport.error()));
    std::string text =
        (*transport)->text() + (started->huge_pages ? ", huge pages" : ", ordinary pages");
    if (!started->warnings.empty()) text += " (" + started->warnings + ")";
    all.push_back({std::move(*transport), std::move(text)});
  }
  return all;
}

bool mute_datagrams(int udp_socket) {
  return mute(udp_socket);
}

std::expected<TransportFactory, std::string> open_rings(std::uint32_t transports_max,
                                                        const TransportOptions& each,
                                                        TransportFactory streams) {
  auto made = RingNetwork::create({.transports_max = transports_max, .transport = each},
                                  std::move(streams));
  if (!made) return std::unexpected(std::move(made.error()));
  auto network = std::make_shared<RingNetwork>(std::move(*made));
  return [network](const TransportOptions& options) { return network->open(options); };
}

}  // namespace starling::io

// The function table for programs that load this transport at run time; see module.h.
extern "C" {
extern const starling::io::DpdkModule starling_dpdk_module;
const starling::io::DpdkModule starling_dpdk_module{.build = {},
                                                    .start = &starling::io::start_dpdk,
                                                    .open = &starling::io::open_dpdk,
                                                    .mute = &starling::io::mute_datagrams,
                                                    .rings = &starling::io::open_rings};
}
