#include "io/dpdk/discovery.h"

namespace starling::io {

namespace {

constexpr std::size_t arp_bytes = 28;
constexpr std::uint16_t arp_request = 1, arp_reply = 2;
constexpr unsigned solicitation = 135, advertisement = 136;
constexpr std::size_t icmp = ethernet_bytes + ipv6_bytes;
constexpr std::size_t target = icmp + 8;
constexpr std::size_t option = target + 16;
constexpr std::size_t with_option_bytes = 32;  // ICMPv6 header 8, target 16, option 8
constexpr unsigned source_link = 1, target_link = 2;

std::size_t write_arp(MutableBytes buffer, std::uint16_t operation, const Neighbour& own,
                      const Neighbour& other, const MacAddress& to) {
  const MutableBytes frame = buffer.first(ethernet_bytes + arp_bytes);
  put_bytes(frame, 0, to.octets);
  put_bytes(frame, 6, own.mac.octets);
  put_big16(frame, 12, ethertype_arp);
  put_big16(frame, 14, 1);  // Ethernet
  put_big16(frame, 16, ethertype_ipv4);
  put_big16(frame, 18, 0x0604);  // hardware and protocol address lengths
  put_big16(frame, 20, operation);
  put_bytes(frame, 22, own.mac.octets);
  put_bytes(frame, 28, own.address.bytes());
  put_bytes(frame, 32, other.mac.octets);
  put_bytes(frame, 38, other.address.bytes());
  return frame.size();
}

struct NdMessageFields {
  unsigned type;
  std::byte flags;
  unsigned option_kind;
  MacAddress to_mac;
  IpAddress to;
  IpAddress about;
};

std::size_t write_icmp(MutableBytes buffer, const Neighbour& own, const NdMessageFields& what) {
  const MutableBytes frame = buffer.first(icmp + with_option_bytes);
  constexpr std::size_t ip = ethernet_bytes;
  put_bytes(frame, 0, what.to_mac.octets);
  put_bytes(frame, 6, own.mac.octets);
  put_big16(frame, 12, ethertype_ipv6);
  put_big16(frame, ip, 0x6000);
  put_big16(frame, ip + 2, 0);
  put_big16(frame, ip + 4, with_option_bytes);
  put_big16(frame, ip + 6, protocol_icmpv6 << 8 | 255);
  put_bytes(frame, ip + 8, own.address.bytes());
  put_bytes(frame, ip + 24, what.to.bytes());
  std::fill(frame.begin() + icmp, frame.end(), std::byte{0});
  frame[icmp] = static_cast<std::byte>(what.type);
  frame[icmp + 4] = what.flags;
  put_bytes(frame, target, what.about.bytes());
  frame[option] = static_cast<std::byte>(what.option_kind);
  frame[option + 1] = std::byte{1};  // in units of 8 bytes
  put_bytes(frame, option + 2, own.mac.octets);
  const std::uint16_t sum =
      pseudo_header_sum(own.address.bytes(), what.to.bytes(), protocol_icmpv6, with_option_bytes)
          .add(frame.subspan(icmp))
          .checksum();
  std::memcpy(frame.data() + icmp + 2, &sum, sizeof sum);
  return frame.size();
}

std::optional<Discovered> read_arp(Bytes frame, const Neighbour& own) {
  if (frame.size() < ethernet_bytes + arp_bytes) return std::nullopt;
  if (big16(frame, 14) != 1 || big16(frame, 16) != ethertype_ipv4 || big16(frame, 18) != 0x0604) {
    return std::nullopt;
  }
  Discovered found;
  const Neighbour sender{IpAddress(frame.subspan(28, 4)), mac_at(frame, 22)};
  // An ARP probe has an all-zero sender address (RFC 5227).
  const bool named = !equal(sender.address.bytes(), std::array<std::byte, 4>{});
  if (named && !sender.mac.group()) found.sender = sender;
  found.targets_own_address = big16(frame, 20) == arp_request && found.sender &&
                              equal(frame.subspan(38, 4), own.address.bytes());
  return found;
}

std::optional<Discovered> read_icmp(Bytes frame, const Neighbour& own) {
  constexpr std::size_t ip = ethernet_bytes;
  const std::size_t length = big16(frame, ip + 4);
  if (frame.size() < icmp + length || length < 24) return std::nullopt;
  // A hop limit of 255 proves that no router forwarded the frame.
  if (std::to_integer<unsigned>(frame[ip + 7]) != 255) return std::nullopt;
  const Bytes source = frame.subspan(ip + 8, 16), message = frame.subspan(icmp, length);
  const std::uint16_t sum =
      pseudo_header_sum(source, frame.subspan(ip + 24, 16), protocol_icmpv6, length)
          .add(message)
          .folded();
  if (sum != 0xffff) return std::nullopt;

  const bool asks = std::to_integer<unsigned>(message[0]) == solicitation;
  const Bytes about = frame.subspan(target, 16);
  std::optional<MacAddress> mac;
  for (std::size_t at = 24; at + 8 <= length;) {
    const std::size_t bytes = std::to_integer<std::size_t>(message[at + 1]) * 8;
    if (bytes == 0 || at + bytes > length) return std::nullopt;
    const auto kind = std::to_integer<unsigned>(message[at]);
    if (kind == (asks ? source_link : target_link)) mac = mac_at(message, at + 2);
    at += bytes;
  }
  Discovered found;
  const bool named = !equal(source, std::array<std::byte, 16>{});
  if (asks && named) found.sender = {IpAddress(source), mac.value_or(mac_at(frame, 6))};
  if (!asks && mac) found.sender = {IpAddress(about), *mac};
  if (found.sender && found.sender->mac.group()) found.sender.reset();
  found.targets_own_address = asks && found.sender && equal(about, own.address.bytes());
  return found;
}

}  // namespace

std::size_t write_request(MutableBytes buffer, const Neighbour& own,
                          const IpAddress& target_address) {
  CHECK(own.address.bytes().size() == target_address.bytes().size());
  if (target_address.bytes().size() == 4) {
    return write_arp(buffer, arp_request, own, {target_address, MacAddress{}}, mac_broadcast);
  }
  // The solicited-node address, ff02::1:ffXX:XXXX, and its multicast MAC.
  std::array<std::byte, 16> group{};
  group[0] = std::byte{0xff};
  group[1] = std::byte{2};
  group[11] = std::byte{1};
  group[12] = std::byte{0xff};
  MacAddress mac{{std::byte{0x33}, std::byte{0x33}, std::byte{0xff}}};
  for (std::size_t i = 13; i < 16; ++i) group[i] = mac.octets[i - 10] = target_address.bytes()[i];
  return write_icmp(buffer, own,
                    {.type = solicitation,
                     .flags = std::byte{0},
                     .option_kind = source_link,
                     .to_mac = mac,
                     .to = IpAddress(group),
                     .about = target_address});
}

std::optional<Discovered> read_discovery(Bytes frame, const Neighbour& own) {
  if (frame.size() < ethernet_bytes) return std::nullopt;
  if (big16(frame, 12) == ethertype_arp) return read_arp(frame, own);
  if (parse_frame(frame, {}).kind != FrameKind::neighbour_discovery) return std::nullopt;
  return read_icmp(frame, own);
}

std::size_t write_answer(MutableBytes buffer, const Neighbour& own, const Neighbour& requester) {
  if (own.address.bytes().size() == 4)
    return write_arp(buffer, arp_reply, own, requester, requester.mac);
  return write_icmp(buffer, own,
                    {.type = advertisement,
                     .flags = std::byte{0x60},  // Solicited and Override flags
                     .option_kind = target_link,
                     .to_mac = requester.mac,
                     .to = requester.address,
                     .about = own.address});
}

}  // namespace starling::io
