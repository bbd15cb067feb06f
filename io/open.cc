#include "io/open.h"

#include <sys/utsname.h>

#include "io/bind.h"
#ifdef STARLING_DPDK
#include "io/dpdk/open.h"
#endif
#include "io/sockets/transport.h"
#include "io/uring/transport.h"

namespace starling::io {

namespace {

std::expected<Opened, std::string> open_sockets(const TransportOptions& options,
                                                BoundSockets sockets, const std::string& why) {
  auto transport = SocketTransport::create(options, std::move(sockets));
  if (!transport) return std::unexpected(std::move(transport.error()));
  return Opened{std::move(*transport), "sockets: " + why};
}

std::string kernel_release() {
  utsname names;
  return ::uname(&names) == 0 ? names.release : "unknown";
}

#ifdef STARLING_DPDK
std::expected<std::vector<Opened>, std::string> open_with_dpdk(TransportOptions options) {
  if (auto started = start_dpdk(options); !started) return std::unexpected(started.error());
  std::vector<BoundSockets> sockets;
  for (options.shard = 0; options.shard < options.shards; ++options.shard) {
    auto bound = bind_sockets(options);
    if (!bound) return std::unexpected(std::move(bound.error()));
    if (options.shard == 0) options.bind = bound->bound;
    sockets.push_back(std::move(*bound));
  }
  auto opened = open_dpdk(options, std::move(sockets));
  if (!opened) return std::unexpected(std::move(opened.error()));
  std::vector<Opened> all;
  for (OpenedDpdk& one : *opened) all.push_back({std::move(one.transport), "dpdk: " + one.text});
  return all;
}
#else
std::expected<std::vector<Opened>, std::string> open_with_dpdk(const TransportOptions&) {
  return std::unexpected("dpdk: this program was built without DPDK");
}
#endif

}  // namespace

std::expected<Opened, std::string> open_transport(const TransportOptions& options) {
  if (options.choice == TransportChoice::dpdk) {
    TransportOptions alone = options;
    alone.shards = 1;
    alone.shard = 0;
    auto opened = open_with_dpdk(alone);
    if (!opened) return std::unexpected(std::move(opened.error()));
    return std::move(opened->front());
  }
  auto sockets = bind_sockets(options);
  if (!sockets) return std::unexpected(std::move(sockets.error()));
  if (options.choice == TransportChoice::sockets) {
    return open_sockets(options, std::move(*sockets), "selected explicitly");
  }
  auto uring = UringTransport::create(options, *sockets);
  if (uring) {
    std::string reason = "io_uring: kernel " + kernel_release() + ", " + (*uring)->size_text();
    return Opened{std::move(*uring), std::move(reason)};
  }
  if (options.choice == TransportChoice::uring) return std::unexpected(std::move(uring.error()));
  return open_sockets(options, std::move(*sockets), uring.error());
}

std::expected<std::vector<Opened>, std::string> open_shard_transport(TransportOptions options) {
  if (options.choice == TransportChoice::dpdk) return open_with_dpdk(std::move(options));
  std::vector<Opened> all;
  for (options.shard = 0; options.shard < options.shards; ++options.shard) {
    auto opened = open_transport(options);
    if (!opened) return std::unexpected(std::move(opened.error()));
    if (options.shard == 0) {
      options.bind = opened->transport->bound();
      // Use shard 0's kind for all other shards: a node with mixed transports is hard to diagnose.
      if (opened->transport->name() == "sockets") options.choice = TransportChoice::sockets;
      if (opened->transport->name() == "io_uring") options.choice = TransportChoice::uring;
    }
    all.push_back(std::move(*opened));
  }
  return all;
}

}  // namespace starling::io
