// Test helpers that build the messages a peer sends to a LoneNode.
#pragma once

#include <string_view>
#include <vector>

#include "core/swim/versions.h"
#include "wire/messages.h"

namespace starling::test {

inline const VersionNumbers sane_versions = encode_versions(Versions{});

// Returns the 16-byte mapped form of an IPv4 address.
inline IpAddress mapped_into_16(const IpAddress& ipv4) {
  std::array<std::byte, 16> mapped{};
  mapped[10] = mapped[11] = std::byte{0xff};
  std::ranges::copy(ipv4.bytes(), mapped.begin() + 12);
  return IpAddress(mapped);
}

// A fake peer, by default at 127.0.0.`host`.
struct Peer {
  std::string_view name;
  std::uint8_t host = 2;
  IpAddress address = IpAddress::v4(127, 0, 0, host);
  Endpoint endpoint() const { return {address, 7946}; }

  Alive alive(std::uint32_t incarnation, Bytes meta = {}) const {
    return {.incarnation = Incarnation{incarnation},
            .node = name,
            .address = address.bytes(),
            .port = 7946,
            .meta = meta,
            .versions = sane_versions};
  }
};

inline Suspect suspect(std::string_view node, std::uint32_t incarnation, std::string_view from) {
  return {.incarnation = Incarnation{incarnation}, .node = node, .from = from};
}
inline Dead dead(std::string_view node, std::uint32_t incarnation, std::string_view from) {
  return {.incarnation = Incarnation{incarnation}, .node = node, .from = from};
}

// Encodes one message as a datagram.
template <class Message>
std::vector<std::byte> datagram_of(const Message& message) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(message, out);
  return {out.written().begin(), out.written().end()};
}

// Returns the bytes after the type byte.
inline Bytes body_of(const std::vector<std::byte>& message) {
  return Bytes(message).subspan(1);
}

}  // namespace starling::test
