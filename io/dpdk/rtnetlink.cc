#include "io/dpdk/rtnetlink.h"

#include <linux/fib_rules.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cerrno>

#include "io/address.h"
#include "io/errno_text.h"

namespace starling::io {

namespace {

constexpr std::uint16_t discard_port = 9;
constexpr std::size_t header_bytes = sizeof(nlmsghdr);

template <class Part>
Part read_part(Bytes bytes, std::size_t at) {
  Part part;
  std::memcpy(&part, bytes.data() + at, sizeof part);
  return part;
}

// Builds a netlink request: a header, one fixed part, and attributes.
class Request {
 public:
  Request(MutableBytes buffer, std::uint16_t type, std::uint32_t sequence,
          std::uint16_t flags = NLM_F_REQUEST)
      : buffer_(buffer) {
    header_.nlmsg_type = type;
    header_.nlmsg_flags = flags;
    header_.nlmsg_seq = sequence;
    at_ = header_bytes;
  }
  template <class Part>
  void fixed(const Part& part) {
    put_bytes(buffer_, at_, std::as_bytes(std::span(&part, 1)));
    at_ += NLMSG_ALIGN(sizeof part);
  }
  void attribute(std::uint16_t type, Bytes value) {
    rtattr attribute{};
    attribute.rta_type = type;
    attribute.rta_len = static_cast<std::uint16_t>(sizeof attribute + value.size());
    put_bytes(buffer_, at_, std::as_bytes(std::span(&attribute, 1)));
    put_bytes(buffer_, at_ + sizeof attribute, value);
    at_ += RTA_ALIGN(attribute.rta_len);
  }
  std::size_t finish() {
    header_.nlmsg_len = static_cast<std::uint32_t>(at_);
    put_bytes(buffer_, 0, std::as_bytes(std::span(&header_, 1)));
    return at_;
  }

 private:
  MutableBytes buffer_;
  nlmsghdr header_{};
  std::size_t at_ = 0;
};

// The fixed parts of route, rule and neighbor messages have the same size.
constexpr std::size_t fixed_bytes = sizeof(rtmsg);
static_assert(sizeof(ndmsg) == fixed_bytes && sizeof(fib_rule_hdr) == fixed_bytes);

// Returns the body of the first message if it has `type`, and an empty span otherwise.
Bytes body_of(Bytes messages, std::uint16_t type) {
  const Bytes message = take_netlink_message(messages);
  if (message.size() < header_bytes + fixed_bytes) return {};
  return read_part<nlmsghdr>(message, 0).nlmsg_type == type ? message.subspan(header_bytes)
                                                            : Bytes();
}

template <class OnAttribute>
void for_each_attribute(Bytes bytes, OnAttribute&& on_attribute) {
  while (bytes.size() >= sizeof(rtattr)) {
    const auto attribute = read_part<rtattr>(bytes, 0);
    if (attribute.rta_len < sizeof attribute || attribute.rta_len > bytes.size()) return;
    on_attribute(static_cast<unsigned>(attribute.rta_type & NLA_TYPE_MASK),
                 bytes.first(attribute.rta_len).subspan(sizeof attribute));
    bytes = bytes.subspan(std::min<std::size_t>(RTA_ALIGN(attribute.rta_len), bytes.size()));
  }
}

File datagram_socket(int family) {
  return File(::socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

File netlink_socket() {
  return File(::socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE));
}

}  // namespace

std::size_t write_route_request(MutableBytes buffer, std::uint32_t sequence,
                                const RouteQuery& query) {
  Request request(buffer, RTM_GETROUTE, sequence);
  rtmsg fixed{};
  fixed.rtm_family = query.destination.bytes().size() == 4 ? AF_INET : AF_INET6;
  fixed.rtm_dst_len = static_cast<unsigned char>(query.destination.bytes().size() * 8);
  fixed.rtm_src_len = static_cast<unsigned char>(query.source.bytes().size() * 8);
  request.fixed(fixed);
  request.attribute(RTA_DST, query.destination.bytes());
  if (!query.source.empty()) request.attribute(RTA_SRC, query.source.bytes());
  if (is_link_local(query.destination)) {
    request.attribute(RTA_OIF, std::as_bytes(std::span(&query.zone, 1)));
  }
  if (query.source_port != 0) {
    std::array<std::byte, 2> port;
    put_big16(port, 0, query.source_port);
    request.attribute(RTA_SPORT, port);
    request.attribute(RTA_IP_PROTO, std::array{std::byte{protocol_udp}});
  }
  return request.finish();
}

Bytes take_netlink_message(Bytes& messages) {
  if (messages.size() < header_bytes) return {};
  const std::size_t bytes = read_part<nlmsghdr>(messages, 0).nlmsg_len;
  if (bytes < header_bytes || bytes > messages.size()) return {};
  const Bytes message = messages.first(bytes);
  messages = messages.subspan(std::min<std::size_t>(NLMSG_ALIGN(bytes), messages.size()));
  return message;
}

std::optional<KernelRoute> parse_route(Bytes answer, std::uint32_t sequence,
                                       const IpAddress& destination) {
  const Bytes body = body_of(answer, RTM_NEWROUTE);
  if (body.empty() || read_part<nlmsghdr>(answer, 0).nlmsg_seq != sequence ||
      read_part<rtmsg>(body, 0).rtm_type != RTN_UNICAST) {
    return std::nullopt;
  }
  KernelRoute route{.next_hop = destination, .source = {}};
  bool encapsulated = false;
  const auto on_metric = [&](unsigned type, Bytes value) {
    if (type == RTAX_MTU && value.size() == sizeof route.mtu)
      route.mtu = read_part<std::uint32_t>(value, 0);
  };
  for_each_attribute(body.subspan(fixed_bytes), [&](unsigned type, Bytes value) {
    if (type == RTA_OIF && value.size() == sizeof(std::uint32_t)) {
      route.interface = InterfaceIndex{read_part<std::uint32_t>(value, 0)};
    }
    if (type == RTA_METRICS) for_each_attribute(value, on_metric);
    if (type == RTA_ENCAP) encapsulated = true;
    // An IPv4 route with an IPv6 gateway (RFC 8950).
    if (type == RTA_VIA && value.size() >= sizeof(sa_family_t)) {
      route.next_hop = IpAddress(value.subspan(sizeof(sa_family_t)));
      route.via_gateway = true;
    }
    if (value.size() != destination.bytes().size()) return;
    if (type == RTA_GATEWAY) {
      route.next_hop = IpAddress(value);
      route.via_gateway = true;
    }
    if (type == RTA_PREFSRC) route.source = IpAddress(value);
  });
  if (route.interface == InterfaceIndex::none || route.next_hop.empty() || encapsulated)
    return std::nullopt;
  return route;
}

std::optional<KernelNeighbour> parse_neighbour(Bytes message) {
  const Bytes deleted = body_of(message, RTM_DELNEIGH);
  const Bytes body = deleted.empty() ? body_of(message, RTM_NEWNEIGH) : deleted;
  if (body.empty()) return std::nullopt;
  const auto fixed = read_part<ndmsg>(body, 0);
  constexpr unsigned usable =
      NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE | NUD_PERMANENT | NUD_NOARP;
  const bool resolved = deleted.empty() && (fixed.ndm_state & usable) != 0;
  KernelNeighbour neighbour{.interface = static_cast<InterfaceIndex>(fixed.ndm_ifindex),
                            .fresh = (fixed.ndm_state & NUD_STALE) == 0};
  for_each_attribute(body.subspan(fixed_bytes), [&](unsigned type, Bytes value) {
    if (type == NDA_DST) neighbour.address = IpAddress(value);
    if (type == NDA_LLADDR && value.size() == 6 && resolved) neighbour.mac = mac_at(value, 0);
  });
  return neighbour;
}

std::optional<Prefix> parse_prefix(Bytes message) {
  static_assert(int{FRA_DST} == int{RTA_DST} &&
                offsetof(fib_rule_hdr, dst_len) == offsetof(rtmsg, rtm_dst_len));
  Bytes body = body_of(message, RTM_NEWROUTE);
  if (body.empty()) body = body_of(message, RTM_NEWRULE);
  if (body.empty()) return std::nullopt;
  const auto fixed = read_part<rtmsg>(body, 0);
  if (fixed.rtm_family != AF_INET && fixed.rtm_family != AF_INET6) return std::nullopt;
  Prefix prefix{.bits = fixed.rtm_dst_len};
  for_each_attribute(body.subspan(fixed_bytes), [&](unsigned type, Bytes value) {
    if (type == RTA_DST) prefix.address = IpAddress(value);
  });
  if (prefix.bits == 0 || prefix.bits > prefix.address.bytes().size() * 8) return std::nullopt;
  return prefix;
}

std::optional<KernelLink> kernel_link(InterfaceIndex interface) {
  const File socket = datagram_socket(AF_INET);
  ifreq request{};
  request.ifr_ifindex = static_cast<int>(interface);
  if (::ioctl(socket.descriptor(), SIOCGIFNAME, &request) != 0 ||
      ::ioctl(socket.descriptor(), SIOCGIFMTU, &request) != 0) {
    return std::nullopt;
  }
  KernelLink link{.name = request.ifr_name, .mtu = static_cast<std::uint32_t>(request.ifr_mtu)};
  if (::ioctl(socket.descriptor(), SIOCGIFFLAGS, &request) != 0) return std::nullopt;
  link.running = (request.ifr_flags & IFF_RUNNING) != 0;
  return link;
}

void revalidate(const KernelNeighbour& neighbour, const IpAddress& source) {
  const int family = family_of(neighbour.address);
  const File socket = datagram_socket(family);
  const Zone zone{static_cast<std::uint32_t>(neighbour.interface)};
  SocketAddress from, to;
  if (!to_socket_address({neighbour.address, discard_port}, family, zone, to)) return;
  if (family_of(source) == family && to_socket_address({source, 0}, family, zone, from) &&
      ::bind(socket.descriptor(), from.get(), from.bytes) != 0) {
    return;
  }
  [[maybe_unused]] const ssize_t sent =
      ::sendto(socket.descriptor(), nullptr, 0, 0, to.get(), to.bytes);
}

std::expected<Rtnetlink, std::string> Rtnetlink::open() {
  File queries = netlink_socket(), notifications = netlink_socket();
  constexpr int next_hop_group = 32;  // RTNLGRP_NEXTHOP of Linux 5.3
  sockaddr_nl address{.nl_family = AF_NETLINK};
  for (const int group : std::initializer_list<int>{
           RTNLGRP_LINK, RTNLGRP_NEIGH, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV4_RULE,
           RTNLGRP_IPV6_IFADDR, RTNLGRP_IPV6_ROUTE, RTNLGRP_IPV6_RULE, next_hop_group}) {
    address.nl_groups |= 1u << (group - 1);
  }
  if (!queries.open() || !notifications.open() ||
      ::bind(notifications.descriptor(), reinterpret_cast<const sockaddr*>(&address),
             sizeof address) != 0) {
    return std::unexpected("open rtnetlink: " + errno_text(errno));
  }
  return Rtnetlink(std::move(queries), std::move(notifications));
}

Bytes Rtnetlink::receive(const File& socket) {
  const ssize_t got = ::recv(socket.descriptor(), buffer_.data(), buffer_.size(), 0);
  return Bytes(buffer_).first(got > 0 ? static_cast<std::size_t>(got) : 0);
}

// The kernel queues each response during the preceding send() or recv(), so no call has to wait.
std::optional<KernelRoute> Rtnetlink::route(const RouteQuery& query) {
  std::array<std::byte, netlink_request_bytes_max> buffer{};
  const std::size_t bytes = write_route_request(buffer, ++sequence_, query);
  if (::send(queries_.descriptor(), buffer.data(), bytes, 0) < 0) return std::nullopt;
  return parse_route(receive(queries_), sequence_, query.destination);
}

bool Rtnetlink::dump(std::uint16_t type, const std::function<bool(Bytes)>& on_message) {
  std::array<std::byte, netlink_request_bytes_max> buffer{};
  Request request(buffer, type, ++sequence_, NLM_F_REQUEST | NLM_F_DUMP);
  request.fixed(rtmsg{});
  bool reading = ::send(queries_.descriptor(), buffer.data(), request.finish(), 0) > 0;
  for (Bytes part; reading;) {
    if (part.empty()) part = receive(queries_);
    const Bytes message = take_netlink_message(part);
    if (message.empty()) break;
    if (read_part<nlmsghdr>(message, 0).nlmsg_type == NLMSG_DONE) return true;
    reading = on_message(message);
  }
  // Only closing its socket cancels a dump.
  queries_ = netlink_socket();
  return false;
}

std::optional<std::vector<Prefix>> Rtnetlink::prefixes(std::size_t count_max) {
  std::vector<Prefix> all;
  const auto add = [&](Bytes message) {
    if (const auto prefix = parse_prefix(message)) all.push_back(*prefix);
    return all.size() <= count_max;
  };
  dump(RTM_GETRULE, add);  // fails on a kernel without policy routing
  if (!dump(RTM_GETROUTE, add)) return std::nullopt;
  return all;
}

std::vector<KernelNeighbour> Rtnetlink::neighbours(InterfaceIndex interface) {
  std::vector<KernelNeighbour> all;
  dump(RTM_GETNEIGH, [&](Bytes message) {
    const auto entry = parse_neighbour(message);
    if (entry && entry->interface == interface && entry->mac) all.push_back(*entry);
    return true;
  });
  return all;
}

bool Rtnetlink::take_changes(const std::function<bool(const KernelNeighbour&)>& differs) {
  constexpr int datagrams_max = 1024;  // more than the socket's default buffer holds
  bool changed = false;
  for (int i = 0; i < datagrams_max; ++i) {
    Bytes part = receive(notifications_);
    if (part.empty() && errno != ENOBUFS) break;
    changed = changed || part.empty();
    for (Bytes message; !changed && !(message = take_netlink_message(part)).empty();) {
      const auto neighbour = parse_neighbour(message);
      changed = !neighbour || differs(*neighbour);
    }
  }
  return changed;
}

}  // namespace starling::io
