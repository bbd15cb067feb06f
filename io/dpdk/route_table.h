// RouteTable: a snapshot of the kernel's forwarding decisions for one interface and source address.
//
// The prefixes of all routes and routing rules divide the address space into ranges, and the kernel
// routes all addresses of a range alike. The table holds the kernel's response for one address of
// each range, so it needs no implementation of rules, tables or metrics. MAC addresses are keyed by
// next hop. A lookup is two binary searches; RouteCache avoids them for recent destinations.
//
// RouteMonitor builds the table, and all shards then share it. All const functions are thread-safe.
#pragma once

#include <atomic>
#include <compare>
#include <vector>

#include "io/dpdk/neighbours.h"
#include "io/dpdk/rtnetlink.h"

namespace starling::io {

// Returns the first address of each range that `prefixes` define, in ascending order with IPv4
// first. Multicast and other special addresses always have their own ranges.
std::vector<IpAddress> range_starts(std::vector<Prefix> prefixes);

class RouteTable {
 public:
  // The route for the addresses from `first` up to the start of the next range.
  struct Range {
    IpAddress first;
    IpAddress gateway = {};  // empty if the destinations are on the link
    IpAddress source = {};
    std::uint32_t mtu = 0;  // bytes; 0 if the route does not use the interface
    bool operator==(const Range&) const = default;
  };
  // An address in a form that compares quickly.
  struct Key {
    explicit Key(const IpAddress& address);
    std::uint64_t size = 0, high = 0, low = 0;
    auto operator<=>(const Key&) const = default;
  };

  // The route to one destination. Valid as long as the table.
  struct Match {
    NextHop hop;
    std::uint32_t mtu = 0;
    std::atomic<bool>* used = nullptr;  // null if the table has no next hop

    // Returns true if the device can send an IP packet of `packet_bytes` to `hop`, and then marks
    // that neighbor as used.
    bool use(std::size_t packet_bytes) const {
      if (used == nullptr || packet_bytes > mtu) return false;
      // Pairs with the exchange in take_used(). The load keeps the cache line shared between
      // shards.
      if (!used->load(std::memory_order_relaxed)) used->store(true, std::memory_order_relaxed);
      return true;
    }
  };

  // `ranges` must be in the order of range_starts(). Each of `neighbours` must have a MAC.
  RouteTable(std::vector<Range> ranges, std::vector<KernelNeighbour> neighbours);

  // Returns the route to `to`. It has no next hop if the destination is local or behind another
  // interface, or if the next hop is unresolved.
  Match find(const IpAddress& to) const;
  // Returns the MAC of `neighbour`, or nullopt if it is unresolved.
  std::optional<MacAddress> mac_of(const IpAddress& neighbour) const;
  // Returns true if Match::use() has marked `neighbour` since the last call for it.
  bool take_used(const IpAddress& neighbour) const;

  // Compares the routes and the MAC addresses.
  bool operator==(const RouteTable& other) const {
    return ranges_ == other.ranges_ && neighbours_ == other.neighbours_ && macs_ == other.macs_;
  }

 private:
  std::optional<std::size_t> index_of(const Key& neighbour) const;

  std::vector<Range> ranges_;
  std::vector<Key> starts_;      // parallel to ranges_
  std::vector<Key> neighbours_;  // sorted; macs_ and used_ are parallel to it
  std::vector<MacAddress> macs_;
  mutable std::vector<std::atomic<bool>> used_;
};

// A direct-mapped cache of RouteTable::find(), for one thread.
class RouteCache {
 public:
  // Returns `table.find(to)`, valid until the next call. `version` must differ for each table and
  // must not be 0. `to` must not be empty.
  const RouteTable::Match& find(const RouteTable& table, std::uint64_t version,
                                const IpAddress& to) {
    std::uint32_t host;
    std::memcpy(&host, to.bytes().last(sizeof host).data(), sizeof host);
    Entry& entry = entries_[host * 0x9e37'79b1u >> (32 - index_bits)];  // Fibonacci hashing
    if (entry.version != version || entry.to != to) entry = {version, to, table.find(to)};
    return entry.match;
  }

 private:
  static constexpr unsigned index_bits = 12;  // a miss costs only the two searches
  struct Entry {
    std::uint64_t version = 0;
    IpAddress to;
    RouteTable::Match match;
  };
  std::vector<Entry> entries_ = std::vector<Entry>(1u << index_bits);
};

}  // namespace starling::io
