// Rtnetlink: queries the kernel's route and neighbor tables (rtnetlink(7)).
//
// If a kernel interface holds the node's IP address, the kernel keeps the routes and runs ARP and
// neighbor discovery. The DPDK transport writes its own Ethernet headers, so it must read both
// tables. RouteMonitor does that on its own thread.
//
// An Rtnetlink is used by one thread at a time. The free functions are thread-safe.
#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "io/dpdk/headers.h"
#include "io/file.h"

namespace starling::io {

// The kernel's index of a network interface.
enum class InterfaceIndex : std::uint32_t { none = 0 };

// The kernel's route to a destination.
struct KernelRoute {
  InterfaceIndex interface = InterfaceIndex::none;
  IpAddress next_hop;        // the gateway, or the destination itself
  IpAddress source;          // the preferred source address; empty if the route has none
  std::uint32_t mtu = 0;     // the path MTU in bytes, or 0 if the interface's MTU applies
  bool via_gateway = false;  // `next_hop` is a gateway, even if it equals the destination
};

// The packet for which a route is requested. Routing rules can select by each field.
struct RouteQuery {
  IpAddress destination;
  IpAddress source = {};                       // empty: the kernel selects it
  std::uint16_t source_port = 0;               // UDP; 0 if unknown
  InterfaceIndex zone = InterfaceIndex::none;  // applies only to a link-local destination
};

// The destinations that a route or a routing rule matches.
struct Prefix {
  IpAddress address;
  unsigned bits = 0;  // at most the size of `address`
};

// An entry of the kernel's neighbor table.
struct KernelNeighbour {
  InterfaceIndex interface = InterfaceIndex::none;
  IpAddress address;
  std::optional<MacAddress> mac;  // nullopt if the entry is unresolved or was deleted
  // False if the entry is stale. The kernel revalidates a stale entry only when the kernel itself
  // sends a packet to that neighbor.
  bool fresh = false;
};

// The state of a network interface.
struct KernelLink {
  std::string name;
  std::uint32_t mtu = 0;  // bytes
  bool running = false;   // up and with a carrier
};

// The buffer size that write_route_request() needs.
constexpr std::size_t netlink_request_bytes_max = 128;
// Writes an RTM_GETROUTE request numbered `sequence` to `buffer`. Returns its size in bytes.
std::size_t write_route_request(MutableBytes buffer, std::uint32_t sequence,
                                const RouteQuery& query);
// Removes the first netlink message from `messages` and returns it. Returns an empty span if
// `messages` does not begin with a whole message.
Bytes take_netlink_message(Bytes& messages);
// Parses the response to route request `sequence` for `destination`. Returns nullopt for a
// malformed, mismatched or error response, and for a route that is not unicast, such as a local or
// unreachable one, or that needs encapsulation.
std::optional<KernelRoute> parse_route(Bytes answer, std::uint32_t sequence,
                                       const IpAddress& destination);
// Parses a neighbor message from a dump or a notification. Returns nullopt for any other message.
std::optional<KernelNeighbour> parse_neighbour(Bytes message);
// Parses the destination of an IP route or routing rule. Returns nullopt for any other message, and
// if the message matches all destinations.
std::optional<Prefix> parse_prefix(Bytes message);

// Returns the state of `interface`, or nullopt if it does not exist or the query fails.
std::optional<KernelLink> kernel_link(InterfaceIndex interface);
// Makes the kernel revalidate `neighbour`, by sending an empty datagram to its discard port
// (RFC 863). `source` selects the routing rules and may be empty. Errors are ignored.
void revalidate(const KernelNeighbour& neighbour, const IpAddress& source);

class Rtnetlink {
 public:
  // Opens one socket for queries and one for notifications. The error gives the cause.
  static std::expected<Rtnetlink, std::string> open();

  // Returns the unicast route for `query`, or nullopt if there is none or the query fails.
  std::optional<KernelRoute> route(const RouteQuery& query);
  // Returns the destinations of all routing rules, of the routes in all tables, and of the cached
  // path MTUs and redirects. Returns nullopt if there are more than `count_max` or the query fails.
  std::optional<std::vector<Prefix>> prefixes(std::size_t count_max);
  // Returns the resolved neighbors on `interface`. The kernel's gc_thresh3 bounds their number. The
  // list is incomplete if the query fails.
  std::vector<KernelNeighbour> neighbours(InterfaceIndex interface);

  // Returns a descriptor that is readable while notifications are pending. This object owns it.
  int notifications() const { return notifications_.descriptor(); }
  // Consumes a batch of notifications. Returns true if a link, address, route, rule or next-hop
  // object changed, if notifications were lost, or if `differs` returned true for a neighbor.
  bool take_changes(const std::function<bool(const KernelNeighbour&)>& differs);

 private:
  static constexpr std::size_t answer_bytes_max = 32 << 10;  // the kernel's largest part of a dump

  Rtnetlink(File queries, File notifications)
      : queries_(std::move(queries)), notifications_(std::move(notifications)) {}
  // Returns the next datagram of `socket`, a view into buffer_, or an empty span with errno set.
  Bytes receive(const File& socket);
  // Calls `on_message` for each message of a dump until it returns false. Returns true if the dump
  // was read completely.
  bool dump(std::uint16_t type, const std::function<bool(Bytes)>& on_message);

  File queries_, notifications_;
  std::uint32_t sequence_ = 0;
  std::vector<std::byte> buffer_ = std::vector<std::byte>(answer_bytes_max);
};

}  // namespace starling::io
