#include "io/dpdk/route_monitor.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>

#include "io/clock.h"
#include "io/errno_text.h"

namespace starling::io {

namespace {

// The kernel sends some notifications before it has completed the change, so a second rebuild
// follows after this delay.
constexpr Duration second_rebuild_delay = std::chrono::milliseconds(20);
// The minimum pause between rebuilds, and the addition to the refresh interval, per entry.
constexpr Duration rebuild_pause_per_entry = std::chrono::microseconds(20);
constexpr Duration refresh_pause_per_entry = std::chrono::microseconds(500);

}  // namespace

std::expected<std::unique_ptr<RouteMonitor>, std::string> RouteMonitor::start(
    const Options& options) {
  auto netlink = Rtnetlink::open();
  if (!netlink) return std::unexpected(std::move(netlink.error()));
  std::unique_ptr<RouteMonitor> monitor(new RouteMonitor(options, std::move(*netlink)));
  monitor->stop_ = File(::eventfd(0, EFD_CLOEXEC));
  if (!monitor->stop_.open()) return std::unexpected("open eventfd: " + errno_text(errno));
  monitor->rebuild();
  const auto body = [](void* self) -> void* {
    static_cast<RouteMonitor*>(self)->run();
    return nullptr;
  };
  // The thread inherits the mask, and must not receive the application's signals.
  sigset_t all, before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread{};
  const int error = ::pthread_create(&thread, nullptr, body, monitor.get());
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (error != 0) return std::unexpected("start the route monitor: " + errno_text(error));
  ::pthread_setname_np(thread, "routes");
  monitor->thread_ = thread;
  return monitor;
}

RouteMonitor::~RouteMonitor() {
  if (!thread_) return;
  ::eventfd_write(stop_.descriptor(), 1);
  ::pthread_join(*thread_, nullptr);
}

void RouteMonitor::run() {
  const auto differs = [this](const KernelNeighbour& neighbour) {
    return neighbour.interface == options_.interface &&
           neighbour.mac != latest_.table->mac_of(neighbour.address);
  };
  Instant built_at = MonotonicClock::now();
  bool notified = false, repeat = false;
  while (true) {
    Duration pause = options_.refresh_interval + entries_ * refresh_pause_per_entry;
    if (repeat) pause = second_rebuild_delay + entries_ * rebuild_pause_per_entry;
    if (notified) pause = entries_ * rebuild_pause_per_entry;
    const Duration left = std::max(built_at + pause - MonotonicClock::now(), Duration::zero());
    std::array<pollfd, 2> events{
        {{stop_.descriptor(), POLLIN, 0}, {netlink_.notifications(), POLLIN, 0}}};
    ::poll(events.data(), events.size(),
           static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count()));
    if (events[0].revents != 0) return;
    if (events[1].revents != 0 && netlink_.take_changes(differs)) notified = true;
    if (left > Duration::zero()) continue;
    rebuild();
    built_at = MonotonicClock::now();
    repeat = std::exchange(notified, false);
  }
}

std::vector<RouteTable::Range> RouteMonitor::read_ranges() {
  const std::optional<KernelLink> link = kernel_link(options_.interface);
  auto prefixes = netlink_.prefixes(options_.prefixes_max);
  if (!link || !prefixes) return {};
  const std::uint32_t link_mtu = std::min(link->mtu, options_.mtu_max);
  std::vector<RouteTable::Range> ranges;
  for (const IpAddress& first : range_starts(std::move(*prefixes))) {
    ranges.push_back({.first = first});
    if (!options_.local.any && first.bytes().size() != source().bytes().size()) continue;
    const auto route = netlink_.route({.destination = first,
                                       .source = source(),
                                       .source_port = options_.local.port,
                                       .zone = options_.interface});
    if (!route || route->interface != options_.interface) continue;
    ranges.back() = {.first = first,
                     .gateway = route->via_gateway ? route->next_hop : IpAddress(),
                     .source = options_.local.any ? route->source : source(),
                     .mtu = route->mtu == 0 ? link_mtu : std::min(route->mtu, link_mtu)};
  }
  return ranges;
}

void RouteMonitor::rebuild() {
  std::vector<RouteTable::Range> ranges = read_ranges();
  std::vector<KernelNeighbour> neighbours = netlink_.neighbours(options_.interface);
  entries_ = static_cast<std::int64_t>((ranges.empty() ? options_.prefixes_max : ranges.size()) +
                                       neighbours.size());
  for (const KernelNeighbour& neighbour : neighbours) {
    const bool used = latest_.table && latest_.table->take_used(neighbour.address);
    if (used && !neighbour.fresh) revalidate(neighbour, source());
  }
  auto table = std::make_shared<const RouteTable>(std::move(ranges), std::move(neighbours));
  if (latest_.table && *table == *latest_.table) return;
  previous_ = latest_.table;
  const std::lock_guard lock(mutex_);
  latest_ = {std::move(table), latest_.version + 1};
  // Pairs with the load in update().
  version_.store(latest_.version, std::memory_order_relaxed);
}

}  // namespace starling::io
