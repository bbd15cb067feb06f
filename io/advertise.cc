#include "io/advertise.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <future>

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "io/address.h"
#include "io/bind.h"
#include "io/file.h"
#include "io/host_names.h"
#include "io/thread/thread.h"

namespace starling::io {
namespace {

// memberlist's definition of a private address: the forwardable ranges of RFC 6890.
bool is_private_ipv4(const IpAddress& address) {
  struct Range {
    std::uint32_t network;
    unsigned bits;
  };
  constexpr std::array<Range, 10> ranges{{{0x0a000000, 8},     // 10.0.0.0
                                          {0x64400000, 10},    // 100.64.0.0
                                          {0xac100000, 12},    // 172.16.0.0
                                          {0xc0000000, 24},    // 192.0.0.0
                                          {0xc0000200, 24},    // 192.0.2.0
                                          {0xc0586300, 24},    // 192.88.99.0
                                          {0xc0a80000, 16},    // 192.168.0.0
                                          {0xc6120000, 15},    // 198.18.0.0
                                          {0xc6336400, 24},    // 198.51.100.0
                                          {0xcb007100, 24}}};  // 203.0.113.0
  if (address.bytes().size() != 4) return false;
  std::uint32_t number = 0;
  for (const std::byte octet : address.bytes()) {
    number = (number << 8) | std::to_integer<std::uint32_t>(octet);
  }
  return std::ranges::any_of(ranges, [&](const Range& range) {
    return (number ^ range.network) >> (32 - range.bits) == 0;
  });
}

bool is_ipv6(const IpAddress& address) {
  return family_of(address) == AF_INET6;
}

// Returns true for a unique local address, fc00::/7.
bool is_private_ipv6(const IpAddress& address) {
  return is_ipv6(address) && (address.bytes()[0] & std::byte{0xfe}) == std::byte{0xfc};
}

// Returns true if other hosts cannot reach this address.
bool is_local_only(const IpAddress& address) {
  const Bytes raw = address.bytes();
  if (raw.size() == 4) {
    const bool link_local = raw[0] == std::byte{169} && raw[1] == std::byte{254};
    return raw[0] == std::byte{127} || raw[0] == std::byte{0} || link_local;
  }
  const bool loopback =
      std::ranges::all_of(raw.first(15), [](std::byte octet) { return octet == std::byte{0}; });
  return loopback || is_link_local(address);
}

// Returns the source address that the kernel would use for `target`, or nullopt without a route.
std::optional<IpAddress> source_towards(const IpAddress& target) {
  const int family = family_of(target);
  const File socket(::socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  SocketAddress far;
  to_socket_address({target, 9}, family, Zone::none, far);
  // Connecting a datagram socket sends nothing.
  if (connect(socket.descriptor(), far.get(), far.bytes) != 0) return std::nullopt;
  SocketAddress here;
  here.bytes = sizeof here.storage;
  if (getsockname(socket.descriptor(), here.get(), &here.bytes) != 0) return std::nullopt;
  return to_endpoint(here.storage).address;
}

}  // namespace

std::string interface_of_label(std::string_view label) {
  for (std::string name(label); !name.empty(); name.pop_back()) {
    // if_nametoindex also accepts a label with a colon, so map the index back to the real name.
    std::array<char, IF_NAMESIZE> own{};
    const unsigned index = if_nametoindex(name.c_str());
    if (index != 0 && if_indextoname(index, own.data()) != nullptr) return own.data();
  }
  return std::string(label);
}

std::vector<InterfaceAddress> interface_addresses(bool only_up) {
  std::vector<InterfaceAddress> addresses;
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return addresses;
  for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || (only_up && (entry->ifa_flags & IFF_UP) == 0)) continue;
    const bool ipv4 = entry->ifa_addr->sa_family == AF_INET;
    if (!ipv4 && entry->ifa_addr->sa_family != AF_INET6) continue;
    sockaddr_storage storage{};
    std::memcpy(&storage, entry->ifa_addr, ipv4 ? sizeof(sockaddr_in) : sizeof(sockaddr_in6));
    addresses.push_back({interface_of_label(entry->ifa_name), to_endpoint(storage).address});
  }
  freeifaddrs(list);
  return addresses;
}

bool is_guest_bridge(std::string_view interface) {
  return std::ranges::any_of(
      std::array{"docker", "br-", "podman", "cni", "virbr", "lxcbr", "lxdbr"},
      [&](const char* prefix) { return interface.starts_with(prefix); });
}

bool listens_at(const Endpoint& bound, const Endpoint& endpoint,
                std::span<const InterfaceAddress> interfaces) {
  if (endpoint.port != bound.port) return false;
  const IpAddress address = unmapped(endpoint.address);
  if (!is_wildcard(bound.address)) return address == unmapped(bound.address);
  const bool loopback = address.bytes().size() == 4 && address.bytes()[0] == std::byte{127};
  return loopback ||
         std::ranges::find(interfaces, address, &InterfaceAddress::address) != interfaces.end();
}

namespace {

// Returns the host's routable addresses without duplicates. The source addresses of the default
// routes come first.
std::vector<IpAddress> reachable_addresses(std::span<const InterfaceAddress> interfaces) {
  std::vector<IpAddress> candidates;
  const auto add = [&](const IpAddress& address) {
    if (is_local_only(address) || std::ranges::find(candidates, address) != candidates.end())
      return;
    candidates.push_back(address);
  };
  // These addresses are reserved for documentation, so the kernel selects the default route for
  // them.
  for (const std::string_view far : {"192.0.2.1", "2001:db8::1"}) {
    if (const auto source = source_towards(*parse_address(far))) add(*source);
  }
  for (const InterfaceAddress& entry : interfaces) {
    if (!is_guest_bridge(entry.interface)) add(entry.address);
  }
  if (!candidates.empty()) return candidates;
  for (const InterfaceAddress& entry : interfaces) add(entry.address);
  return candidates;
}

// memberlist advertises only private addresses, to avoid exposing a node publicly. On a host
// without one, that rule would only prevent startup, so starling uses a public address and warns.
Advertised advertised_public(const Endpoint& endpoint) {
  return {endpoint,
          "Warning: this host has no private IP address, only " +
              to_text(unmapped(endpoint.address)) +
              "; advertising that address. Set -advertise to override it, and consider -encrypt"};
}

}  // namespace

std::expected<Advertised, std::string> advertised(const Endpoint& bound,
                                                  std::span<const InterfaceAddress> interfaces,
                                                  std::span<const IpAddress> seeds) {
  if (!is_wildcard(bound.address)) return Advertised{bound, ""};
  // The route to this host's own address says nothing about the other seeds.
  std::vector<IpAddress> targets(seeds.begin(), seeds.end());
  std::ranges::stable_partition(targets, [&](const IpAddress& seed) {
    return std::ranges::count(interfaces, unmapped(seed), &InterfaceAddress::address) == 0;
  });
  for (const IpAddress& seed : targets) {
    const std::optional<IpAddress> source = source_towards(unmapped(seed));
    if (!source || is_local_only(*source)) continue;
    const bool exposed = !is_private_ipv4(*source) && !is_private_ipv6(*source);
    return Advertised{
        {is_ipv6(*source) ? *source : mapped(*source), bound.port},
        exposed
            ? "Warning: advertising the public address " + to_text(*source) +
                  ", which reaches the seeds. Set -advertise to override it, and consider -encrypt"
            : ""};
  }
  std::vector<IpAddress> ipv4, ipv6;
  for (const IpAddress& address : reachable_addresses(interfaces)) {
    (is_ipv6(address) ? ipv6 : ipv4).push_back(address);
  }
  if (is_ipv6(bound.address) && !ipv6.empty()) return Advertised{{ipv6.front(), bound.port}, ""};
  if (const auto found = std::ranges::find_if(ipv4, is_private_ipv4); found != ipv4.end()) {
    return Advertised{{mapped(*found), bound.port}, ""};
  }
  if (const auto found = std::ranges::find_if(ipv6, is_private_ipv6); found != ipv6.end()) {
    return Advertised{{*found, bound.port}, ""};
  }
  if (ipv4.size() == 1) return advertised_public({mapped(ipv4.front()), bound.port});
  if (ipv4.empty() && !ipv6.empty()) return advertised_public({ipv6.front(), bound.port});
  return std::unexpected("no private IP address found: set -advertise or -bind");
}

std::vector<IpAddress> seed_addresses(const node::Options& options) {
  std::vector<IpAddress> numeric;
  std::vector<std::string> names;
  for (const auto* targets : {&options.start_join, &options.retry_join}) {
    for (const std::string& target : *targets) {
      if (target.starts_with("exec=")) continue;
      const std::string address = target.substr(target.find('/') + 1);  // "NAME/ADDRESS"
      const auto parsed = endpoint_from(address, 1);
      parsed ? numeric.push_back(parsed->endpoint.address) : names.push_back(address);
    }
  }
  if (!numeric.empty() || names.empty()) return numeric;
  // A lookup cannot be canceled, and a dead name server must not delay the start.
  const auto promise = std::make_shared<std::promise<std::vector<IpAddress>>>();
  auto result = promise->get_future();
  auto thread = Thread::start_without_signals([promise, names] {
    std::vector<IpAddress> found;
    for (const std::string& name : names) {
      for (const Endpoint& endpoint : resolve_endpoints(name, 1).value_or(std::vector<Endpoint>{}))
        found.push_back(endpoint.address);
    }
    // Serf members advertise IPv4 addresses.
    std::ranges::stable_partition(
        found, [](const IpAddress& address) { return !is_ipv6(unmapped(address)); });
    promise->set_value(std::move(found));
  });
  if (!thread) return {};
  thread->detach();
  return result.wait_for(std::chrono::seconds(2)) == std::future_status::ready ? result.get()
                                                                               : numeric;
}

}  // namespace starling::io
