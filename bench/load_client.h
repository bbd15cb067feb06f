// Sockets, the clock and msgpack for the load clients event_load.cc and order_load.cc, which link
// no starling code.
#pragma once

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <sstream>
#include <string>
#include <vector>

namespace load {

using Text = std::string_view;

inline constexpr std::int64_t second_ns = 1'000'000'000;

[[noreturn]] inline void fail(const std::string& message) {
  std::fprintf(stderr, "%s: %s\n", program_invocation_short_name, message.c_str());
  std::exit(1);
}

inline std::int64_t now_ns() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

inline std::vector<std::string> split_list(const std::string& text) {
  std::vector<std::string> parts;
  std::istringstream list(text);
  for (std::string part; std::getline(list, part, ',');) parts.push_back(part);
  return parts;
}

// Returns a non-blocking TCP connection to IPv4:port.
inline int dial(const std::string& text) {
  const std::size_t colon = text.find(':');
  const auto port = static_cast<std::uint16_t>(std::atoi(text.c_str() + (colon + 1)));
  sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(port)};
  const int descriptor = socket(AF_INET, SOCK_STREAM, 0);
  if (inet_pton(AF_INET, text.substr(0, colon).c_str(), &address.sin_addr) != 1 ||
      connect(descriptor, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    fail("failed to connect: address=" + text);
  }
  const int on = 1;
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  fcntl(descriptor, F_SETFL, O_NONBLOCK);
  return descriptor;
}

// Encodes a string of up to 31 bytes in msgpack.
inline std::string packed(Text text) {
  return static_cast<char>(0xa0 + text.size()) + std::string(text);
}
// Neither agent requires distinct sequence numbers. The number is the last byte.
inline std::string rpc_header(Text command) {
  return "\x82" + packed("Command") + packed(command) + packed("Seq") + "\x01";
}

// Reads msgpack from a buffer that may end within a value.
struct Unpacker {
  Text rest;
  bool complete = true;

  Text take(std::size_t bytes) {
    if (bytes > rest.size()) {
      complete = false;
      rest = {};
      return {};
    }
    const Text taken(rest.data(), bytes);
    rest.remove_prefix(bytes);
    return taken;
  }
  std::size_t integer(std::size_t bytes) {
    std::size_t value = 0;
    for (const char byte : take(bytes)) value = value << 8 | static_cast<unsigned char>(byte);
    return value;
  }
  std::size_t unsigned_number() {
    const std::size_t lead = integer(1);
    return lead < 0x80 ? lead : integer(std::size_t{1} << (lead & 3));
  }
  // Returns a string's bytes. Skips any other scalar, and returns an empty view for it.
  Text scalar() {
    const std::size_t lead = integer(1);
    if (lead >= 0xa0 && lead <= 0xbf) return take(lead - 0xa0);
    if (lead < 0x80 || lead >= 0xe0 || (lead >= 0xc0 && lead <= 0xc3)) return {};
    if (lead >= 0xc4 && lead <= 0xc6) return take(integer(std::size_t{1} << (lead - 0xc4)));
    if (lead >= 0xd9 && lead <= 0xdb) return take(integer(std::size_t{1} << (lead - 0xd9)));
    if (lead < 0xcc || lead > 0xd3) fail("unexpected msgpack type: byte=" + std::to_string(lead));
    take(std::size_t{1} << (lead & 3));
    return {};
  }
  // Reads a map of scalars, and returns the string under `key`.
  Text field_of_map(Text key) {
    const std::size_t lead = integer(1);
    if (complete && lead >> 4 != 8) fail("expected a msgpack map: byte=" + std::to_string(lead));
    Text found;
    for (std::size_t pairs = lead & 15; pairs > 0; --pairs) {
      const bool wanted = scalar() == key;
      if (const Text value = scalar(); wanted) found = value;
    }
    return found;
  }
};

}  // namespace load
