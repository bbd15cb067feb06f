// Rtnetlink: queries the kernel's route and neighbor tables (rtnetlink(7)).
//
// If a kernel interface holds the node's IP address, the kernel keeps the routes and runs ARP and
// neighbor discovery. The DPDK transport writes its own Ethernet headers, so it must read both
// tables. The kernel responds to these queries before send() returns, so they do not block.
//
// An Rtnetlink is used only by the shard's thread. The free functions are thread-safe.
#pragma once

#include <expected>
#include <optional>
#include <string>

#include "io/dpdk/headers.h"
#include "io/file.h"

namespace starling::io {

// The kernel's index of a network interface.
enum class InterfaceIndex : std::uint32_t { none = 0 };

// The kernel's route to a destination.
struct KernelRoute {
  InterfaceIndex interface = InterfaceIndex::none;
  IpAddress next_hop;  // the gateway, or the destination itself
  IpAddress source;    // the preferred source address; empty if the route has none
};

// A resolved entry of the kernel's neighbor table.
struct KernelNeighbour {
  MacAddress mac;
  // False if the entry is stale. The kernel revalidates a stale entry only when the kernel itself
  // sends a packet to that neighbor.
  bool fresh = false;
};

// The buffer size that the two request writers below need.
constexpr std::size_t netlink_request_bytes_max = 128;
// Writes an RTM_GETROUTE request numbered `sequence` to `buffer`. Returns its size in bytes.
std::size_t write_route_request(MutableBytes buffer, std::uint32_t sequence,
                                const IpAddress& destination);
// Writes an RTM_GETNEIGH request numbered `sequence` to `buffer`. Returns its size in bytes.
std::size_t write_neighbour_request(MutableBytes buffer, std::uint32_t sequence,
                                    InterfaceIndex interface, const IpAddress& address);
// Parses the response to route request `sequence` for `destination`. Returns nullopt for a
// malformed, mismatched or error response, and for a route that is not unicast, such as a local or
// unreachable one.
std::optional<KernelRoute> parse_route(Bytes answer, std::uint32_t sequence,
                                       const IpAddress& destination);
// Parses the response to neighbor request `sequence`. Returns nullopt for a malformed, mismatched
// or error response, and if the kernel has not resolved the MAC.
std::optional<KernelNeighbour> parse_neighbour(Bytes answer, std::uint32_t sequence);

class Rtnetlink {
 public:
  // Opens the netlink socket and the UDP sockets for trigger_resolution(). The error gives the
  // cause.
  static std::expected<Rtnetlink, std::string> open();

  // Returns the unicast route to `destination`, or nullopt if there is none or the query fails.
  std::optional<KernelRoute> route(const IpAddress& destination);
  // Returns the entry for `address` on `interface`, or nullopt if it is unresolved or the query
  // fails.
  std::optional<KernelNeighbour> neighbour(InterfaceIndex interface, const IpAddress& address);
  // Makes the kernel resolve `address` by sending an empty datagram to its discard port (RFC 863).
  // `interface` is the zone for a link-local address. Errors are ignored.
  void trigger_resolution(const IpAddress& address, InterfaceIndex interface);

 private:
  static constexpr std::size_t answer_bytes_max = 4096;

  Rtnetlink(File netlink, File ipv4, File ipv6)
      : netlink_(std::move(netlink)), ipv4_(std::move(ipv4)), ipv6_(std::move(ipv6)) {}
  // Sends `request` and returns the response, a view into buffer_. Returns an empty span on
  // failure.
  Bytes ask(Bytes request);

  File netlink_;
  File ipv4_, ipv6_;
  std::uint32_t sequence_ = 0;
  alignas(8) std::array<std::byte, answer_bytes_max> buffer_{};
};

}  // namespace starling::io
