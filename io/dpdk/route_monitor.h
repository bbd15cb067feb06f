// RouteMonitor: a thread that keeps a RouteTable equal to the kernel's routes and neighbors.
//
// It rebuilds the table after each netlink notification that can affect it. It also rebuilds the
// table periodically, because the kernel sends no notification for a path MTU or a redirect. The
// kernel does not see the packets that DPDK sends, so the monitor makes it revalidate the stale
// neighbors that are in use.
//
// Owned by SharedDevice. All public functions are thread-safe.
#pragma once

#include <pthread.h>

#include <memory>
#include <mutex>

#include "io/dpdk/route_table.h"

namespace starling::io {

class RouteMonitor {
 public:
  // Settings for start().
  struct Options {
    LocalAddress local;  // with a wildcard, each route supplies the source address
    InterfaceIndex interface = InterfaceIndex::none;  // holds the node's addresses
    std::uint32_t mtu_max = 1500;                     // the device's MTU in bytes
    // The time between periodic rebuilds. Each range and neighbor adds 0.5 ms to bound the CPU
    // load.
    Duration refresh_interval = std::chrono::seconds(1);
    // With more prefixes, as in a full Internet table, the table is empty and the kernel sends all
    // packets. Each prefix costs up to two queries per rebuild.
    std::size_t prefixes_max = 8'192;
  };
  // One thread's reference to a table.
  struct View {
    std::shared_ptr<const RouteTable> table;
    std::uint64_t version = 0;
  };

  // Builds the first table and starts the thread. The error names the operation that failed.
  static std::expected<std::unique_ptr<RouteMonitor>, std::string> start(const Options& options);
  ~RouteMonitor();

  // Points `view` to the latest table. Costs one load if it is current, and otherwise takes a lock
  // that is held only to copy a pointer.
  void update(View& view) const {
    // Pairs with the store in rebuild(). The mutex publishes the table.
    if (view.version == version_.load(std::memory_order_relaxed)) return;
    const std::lock_guard lock(mutex_);
    view = latest_;
  }

 private:
  RouteMonitor(const Options& options, Rtnetlink netlink)
      : options_(options), netlink_(std::move(netlink)) {}
  void run();
  void rebuild();
  std::vector<RouteTable::Range> read_ranges();
  IpAddress source() const { return options_.local.any ? IpAddress() : options_.local.address; }

  const Options options_;
  Rtnetlink netlink_;
  File stop_;  // an eventfd
  std::optional<pthread_t> thread_;
  std::int64_t entries_ = 0;  // ranges and neighbors that the last rebuild read
  mutable std::mutex mutex_;  // guards latest_, which only rebuild() writes
  View latest_;
  std::shared_ptr<const RouteTable> previous_;  // so that a shard rarely has to free a table
  std::atomic<std::uint64_t> version_ = 0;
};

}  // namespace starling::io
