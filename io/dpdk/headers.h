// Parses and writes Ethernet, IPv4, IPv6 and UDP headers (RFC 791, 8200, 768 and 1071).
//
// The parsers check every length against the frame. The writer fills in all headers of a datagram
// at once, in front of its payload. The functions keep no state, use no DPDK types, and are inline
// because they run for every packet. Any thread may call them.
#pragma once

#include <array>
#include <bit>
#include <cstring>

#include "wire/base/check.h"
#include "wire/base/types.h"

namespace starling::io {

// An Ethernet address, in wire order.
struct MacAddress {
  std::array<std::byte, 6> octets{};
  // Returns true for a broadcast or multicast address (the group bit is set).
  bool group() const { return (octets[0] & std::byte{1}) != std::byte{0}; }
  friend bool operator==(const MacAddress& one, const MacAddress& other) {
    return std::memcmp(&one, &other, sizeof one) == 0;
  }
};
constexpr MacAddress mac_broadcast{{std::byte{0xff}, std::byte{0xff}, std::byte{0xff},
                                    std::byte{0xff}, std::byte{0xff}, std::byte{0xff}}};

// Header sizes, without IPv4 options or IPv6 extension headers.
constexpr std::size_t ethernet_bytes = 14;
constexpr std::size_t ipv4_bytes = 20;
constexpr std::size_t ipv6_bytes = 40;
constexpr std::size_t udp_bytes = 8;
constexpr std::size_t headers_bytes_max = ethernet_bytes + ipv6_bytes + udp_bytes;

// EtherType values and IP protocol numbers.
constexpr std::uint16_t ethertype_ipv4 = 0x0800;
constexpr std::uint16_t ethertype_arp = 0x0806;
constexpr std::uint16_t ethertype_ipv6 = 0x86dd;
constexpr std::uint8_t protocol_udp = 17;
constexpr std::uint8_t protocol_icmpv6 = 58;

// Read and write a field at byte offset `at`: a big-endian 16-bit integer, raw bytes, or a MAC
// address. The caller guarantees that the field is within `bytes`.
inline std::uint16_t big16(Bytes bytes, std::size_t at) {
  return static_cast<std::uint16_t>(std::to_integer<unsigned>(bytes[at]) << 8 |
                                    std::to_integer<unsigned>(bytes[at + 1]));
}
inline void put_big16(MutableBytes bytes, std::size_t at, std::uint16_t value) {
  bytes[at] = static_cast<std::byte>(value >> 8);
  bytes[at + 1] = static_cast<std::byte>(value & 0xff);
}
inline void put_bytes(MutableBytes bytes, std::size_t at, Bytes value) {
  std::memcpy(bytes.data() + at, value.data(), value.size());
}
inline MacAddress mac_at(Bytes bytes, std::size_t at) {
  MacAddress mac;
  std::memcpy(mac.octets.data(), bytes.data() + at, mac.octets.size());
  return mac;
}

// The running sum of the Internet checksum (RFC 1071). The sum is independent of byte order, so
// words are added in host order and the result is stored without swapping.
class InternetSum {
 public:
  // Adds `bytes`. Only the last piece may have an odd length. Frames are too short to overflow the
  // sum.
  [[gnu::always_inline]] InternetSum& add(Bytes bytes) {
    const std::byte* at = bytes.data();
    std::size_t left = bytes.size();
    for (; left >= 8; left -= 8, at += 8) {
      const auto word = word_at<std::uint64_t>(at);
      sum_ += (word & 0xffffffff) + (word >> 32);
    }
    if (left >= 4) sum_ += word_at<std::uint32_t>(at), left -= 4, at += 4;
    if (left >= 2) sum_ += word_at<std::uint16_t>(at), left -= 2, at += 2;
    if (left > 0) sum_ += word_at<std::uint16_t>(std::array{*at, std::byte{0}}.data());
    return *this;
  }
  // Adds `value` as a big-endian 16-bit field.
  InternetSum& add_big16(std::uint16_t value) {
    sum_ += std::endian::native == std::endian::little ? __builtin_bswap16(value) : value;
    return *this;
  }
  // Returns the 16-bit one's complement sum. It is 0xffff for data that includes a valid checksum.
  std::uint16_t folded() const {
    std::uint64_t sum = (sum_ & 0xffffffff) + (sum_ >> 32);
    for (int i = 0; i < 3; ++i) sum = (sum & 0xffff) + (sum >> 16);
    return static_cast<std::uint16_t>(sum);
  }
  // Returns the checksum. Copy it into the header without swapping its bytes.
  std::uint16_t checksum() const { return static_cast<std::uint16_t>(~folded()); }

 private:
  template <class Word>
  static Word word_at(const std::byte* at) {
    Word word;
    std::memcpy(&word, at, sizeof word);
    return word;
  }
  std::uint64_t sum_ = 0;
};

// Returns the pseudo-header sum for a UDP or ICMPv6 message of `bytes` bytes, its header included.
inline InternetSum pseudo_header_sum(Bytes source, Bytes destination, std::uint8_t protocol,
                                     std::size_t bytes) {
  InternetSum sum;
  sum.add(source).add(destination).add_big16(protocol);
  return sum.add_big16(static_cast<std::uint16_t>(bytes));
}

// The classification of a received frame.
enum class FrameKind : std::uint8_t {
  datagram,             // UDP to the local address and port
  arp,                  // RFC 826
  neighbour_discovery,  // ICMPv6 solicitation or advertisement, RFC 4861
  fragment,             // first fragment of a datagram to the local port; not reassembled
  other,                // for another host or port, or for the kernel
  bad,                  // truncated, inconsistent lengths, or a bad IPv4 header checksum
};

// The result of parse_frame(). The fields other than `kind` are set only for a datagram.
struct Frame {
  FrameKind kind = FrameKind::bad;
  Endpoint from;           // source address and port
  Bytes payload;           // UDP payload; a view into the frame
  std::size_t offset = 0;  // byte offset of the payload in the frame
};

// The destination that a datagram must have to be accepted. Create it with from().
struct LocalAddress {
  MacAddress mac;
  IpAddress address;  // empty or all zeros is a wildcard: any IP address at `mac`
  std::uint16_t port = 0;
  bool any = false;  // `address` is a wildcard

  // Returns the local address of a device with `mac` that is bound to `bound`.
  static LocalAddress from(const MacAddress& mac, const Endpoint& bound) {
    LocalAddress local{.mac = mac, .address = bound.address, .port = bound.port};
    local.any = true;
    for (const std::byte octet : bound.address.bytes()) local.any &= octet == std::byte{0};
    return local;
  }
  // Returns true if `destination`, an IP address of 4 or 16 bytes, matches.
  bool is(Bytes destination) const {
    if (any) return true;
    const Bytes own = address.bytes();
    return own.size() == destination.size() &&
           std::memcmp(own.data(), destination.data(), destination.size()) == 0;
  }
};

// Part of parse_frame(). Parses the UDP datagram in the `bytes` bytes at offset `at`, which must be
// within `frame`. `source` is the sender's IP address.
inline Frame parse_udp(Bytes frame, std::size_t at, std::size_t bytes, Bytes source) {
  if (bytes < udp_bytes) return {};
  const std::size_t udp_length = big16(frame, at + 4);
  if (udp_length < udp_bytes || udp_length > bytes) return {};
  return {.kind = FrameKind::datagram,
          .from = {IpAddress(source), big16(frame, at)},
          .payload = frame.subspan(at + udp_bytes, udp_length - udp_bytes),
          .offset = at + udp_bytes};
}

// Part of parse_frame(), for a frame with the IPv4 EtherType.
inline Frame parse_ipv4(Bytes frame, const LocalAddress& local) {
  constexpr std::size_t ip = ethernet_bytes;
  if (frame.size() < ip + ipv4_bytes) return {};
  const auto first = std::to_integer<unsigned>(frame[ip]);
  const std::size_t header = (first & 0xf) * 4;
  const std::size_t total = big16(frame, ip + 2);
  if (first >> 4 != 4 || header < ipv4_bytes || total < header || frame.size() < ip + total) {
    return {};
  }
  if (InternetSum().add(frame.subspan(ip, header)).folded() != 0xffff) return {};
  const Bytes source = frame.subspan(ip + 12, 4), destination = frame.subspan(ip + 16, 4);
  const bool for_us = mac_at(frame, 0) == local.mac && local.is(destination) &&
                      std::to_integer<unsigned>(frame[ip + 9]) == protocol_udp;
  if (!for_us) return {.kind = FrameKind::other};
  // the More Fragments flag and the offset
  const std::uint16_t fragment = big16(frame, ip + 6) & 0x3fff;
  if ((fragment & 0x1fff) != 0) return {.kind = FrameKind::other};
  const std::size_t at = ip + header;
  if (total - header < udp_bytes) return {};
  if (big16(frame, at + 2) != local.port) return {.kind = FrameKind::other};
  if (fragment != 0) return {.kind = FrameKind::fragment};
  return parse_udp(frame, at, total - header, source);
}

// Part of parse_frame(), for a frame with the IPv6 EtherType. Does not follow extension headers.
inline Frame parse_ipv6(Bytes frame, const LocalAddress& local) {
  constexpr std::size_t ip = ethernet_bytes;
  if (frame.size() < ip + ipv6_bytes) return {};
  const std::size_t length = big16(frame, ip + 4);
  if (std::to_integer<unsigned>(frame[ip]) >> 4 != 6 || frame.size() < ip + ipv6_bytes + length) {
    return {};
  }
  const auto next = std::to_integer<std::uint8_t>(frame[ip + 6]);
  const std::size_t at = ip + ipv6_bytes;
  if (next == protocol_icmpv6 && length > 0) {
    const auto type = std::to_integer<unsigned>(frame[at]);
    const bool neighbours = type == 135 || type == 136;
    return {.kind = neighbours ? FrameKind::neighbour_discovery : FrameKind::other};
  }
  const Bytes source = frame.subspan(ip + 8, 16), destination = frame.subspan(ip + 24, 16);
  if (next != protocol_udp || mac_at(frame, 0) != local.mac || !local.is(destination)) {
    return {.kind = FrameKind::other};
  }
  if (length < udp_bytes) return {};
  if (big16(frame, at + 2) != local.port) return {.kind = FrameKind::other};
  return parse_udp(frame, at, length, source);
}

// Classifies an untrusted Ethernet frame, and extracts the payload of a datagram for `local`. UDP
// checksums are not verified, because they are incomplete on virtual links such as veth.
inline Frame parse_frame(Bytes frame, const LocalAddress& local) {
  if (frame.size() < ethernet_bytes) return {};
  switch (big16(frame, 12)) {
    case ethertype_ipv4:
      return parse_ipv4(frame, local);
    case ethertype_ipv6:
      return parse_ipv6(frame, local);
    case ethertype_arp:
      return {.kind = FrameKind::arp};
    default:
      return {.kind = FrameKind::other};
  }
}

// Where the checksums of an outgoing datagram are computed.
enum class Checksums : std::uint8_t {
  software,  // write_headers() computes the IPv4 and UDP checksums
  hardware,  // offloaded: the IPv4 field is zero and the UDP field holds the pseudo-header sum
};

// The addresses and ports of an outgoing datagram.
struct DatagramRoute {
  MacAddress source_mac, destination_mac;
  IpAddress source, destination;  // both of the same family
  std::uint16_t source_port = 0, destination_port = 0;
};

// Returns the total size of the Ethernet, IP and UDP headers for `destination`.
inline std::size_t headers_bytes(const IpAddress& destination) {
  const bool ipv4 = destination.bytes().size() == 4;
  return ethernet_bytes + (ipv4 ? ipv4_bytes : ipv6_bytes) + udp_bytes;
}

// Part of write_headers(). The address size is a template parameter, so that the offsets are
// constants and the addresses are summed without loops.
template <std::size_t AddressBytes>
void write_family_headers(MutableBytes frame, const DatagramRoute& route, Checksums checksums) {
  constexpr std::size_t ip = ethernet_bytes;
  const Bytes source = route.source.bytes(), destination = route.destination.bytes();
  constexpr bool ipv4 = AddressBytes == 4;
  constexpr std::size_t udp = ip + (ipv4 ? ipv4_bytes : ipv6_bytes);
  CHECK(source.size() == destination.size() && frame.size() >= udp + udp_bytes);
  CHECK(frame.size() - ip <= 0xffff);
  const auto udp_length = static_cast<std::uint16_t>(frame.size() - udp);
  put_bytes(frame, 0, route.destination_mac.octets);
  put_bytes(frame, 6, route.source_mac.octets);
  put_big16(frame, 12, ipv4 ? ethertype_ipv4 : ethertype_ipv6);
  // The checksums are summed from the field values. Reading the header back right after writing it
  // in pieces would cost more than the rest of this function.
  const InternetSum addresses =
      InternetSum().add(source.first(AddressBytes)).add(destination.first(AddressBytes));
  if constexpr (ipv4) {
    const auto ip_length = static_cast<std::uint16_t>(frame.size() - ip);
    constexpr std::uint16_t first = 0x4500, no_fragments = 0x4000, kind = 64 << 8 | protocol_udp;
    put_big16(frame, ip, first);
    put_big16(frame, ip + 2, ip_length);
    put_big16(frame, ip + 4, 0);  // the ID is only used for fragments (RFC 6864)
    put_big16(frame, ip + 6, no_fragments);
    put_big16(frame, ip + 8, kind);
    std::uint16_t sum = 0;
    if (checksums == Checksums::software) {
      InternetSum header = addresses;
      header.add_big16(first).add_big16(ip_length).add_big16(no_fragments).add_big16(kind);
      sum = header.checksum();
    }
    std::memcpy(frame.data() + ip + 10, &sum, sizeof sum);
    put_bytes(frame, ip + 12, source.first<4>());
    put_bytes(frame, ip + 16, destination.first<4>());
  } else {
    put_big16(frame, ip, 0x6000);
    put_big16(frame, ip + 2, 0);
    put_big16(frame, ip + 4, udp_length);
    put_big16(frame, ip + 6, protocol_udp << 8 | 64);
    put_bytes(frame, ip + 8, source.first<16>());
    put_bytes(frame, ip + 24, destination.first<16>());
  }
  put_big16(frame, udp, route.source_port);
  put_big16(frame, udp + 2, route.destination_port);
  put_big16(frame, udp + 4, udp_length);
  InternetSum sum = addresses;
  std::uint16_t checksum = sum.add_big16(protocol_udp).add_big16(udp_length).folded();
  if (checksums == Checksums::software) {
    sum.add_big16(route.source_port).add_big16(route.destination_port).add_big16(udp_length);
    checksum = sum.add(frame.subspan(udp + udp_bytes)).checksum();
    if (checksum == 0) checksum = 0xffff;  // zero would mean "none"
  }
  std::memcpy(frame.data() + udp + 6, &checksum, sizeof checksum);
}

// Writes the headers at the start of `frame`, which consists of headers_bytes() bytes of space
// followed by the finished payload. The part after the Ethernet header must not exceed 65535 bytes.
inline void write_headers(MutableBytes frame, const DatagramRoute& route, Checksums checksums) {
  if (route.destination.bytes().size() == 4)
    return write_family_headers<4>(frame, route, checksums);
  write_family_headers<16>(frame, route, checksums);
}

}  // namespace starling::io
