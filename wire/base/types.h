// Basic types shared by every layer: bytes, addresses, protocol integers and decoding errors.
//
// All are values that own no memory and depend only on the standard library.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <expected>
#include <span>
#include <string_view>

namespace starling {

using Bytes = std::span<const std::byte>;
using MutableBytes = std::span<std::byte>;

inline Bytes as_bytes(std::string_view text) {
  return {reinterpret_cast<const std::byte*>(text.data()), text.size()};
}
inline std::string_view as_text(Bytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
inline bool equal(Bytes a, Bytes b) {
  return as_text(a) == as_text(b);  // compiles to memcmp, unlike std::equal on std::byte
}

// memberlist's incarnation number. A member increments it to supersede older updates about itself.
enum class Incarnation : std::uint32_t {};
// Serf's logical clocks (one each for members, events and queries).
enum class LamportTime : std::uint64_t {};
// Pairs a ping with its ack. The top 8 bits identify the shard that sent the ping.
enum class SequenceNumber : std::uint32_t {};

constexpr std::uint32_t to_number(Incarnation value) {
  return static_cast<std::uint32_t>(value);
}
// Returns the next incarnation. Wraps around to 1, because 0 is the incarnation of an unknown
// member.
constexpr Incarnation next_incarnation(Incarnation value) {
  return Incarnation{std::max(static_cast<std::uint32_t>(value) + 1, 1u)};
}
constexpr std::uint64_t to_number(LamportTime value) {
  return static_cast<std::uint64_t>(value);
}
constexpr std::uint32_t to_number(SequenceNumber value) {
  return static_cast<std::uint32_t>(value);
}

// memberlist's node states, as encoded in a push/pull. Append only.
enum class MemberState : std::uint8_t { alive = 0, suspect = 1, dead = 2, left = 3 };

// Serf's member statuses, as encoded in a conflict response. Append only.
enum class MemberStatus : std::uint8_t {
  none = 0,
  alive = 1,
  leaving = 2,
  left = 3,
  failed = 4,
};
constexpr std::string_view to_text(MemberStatus status) {
  switch (status) {
    case MemberStatus::none:
      return "none";
    case MemberStatus::alive:
      return "alive";
    case MemberStatus::leaving:
      return "leaving";
    case MemberStatus::left:
      return "left";
    case MemberStatus::failed:
      return "failed";
  }
  return "none";  // possibly a status of a newer Serf version
}

// An IP address in its wire form: 4 bytes, 16 bytes or empty. As in memberlist, an IPv4 address and
// its IPv4-mapped IPv6 form are different values.
class IpAddress {
 public:
  constexpr IpAddress() = default;
  // Empty when `raw` has neither 4 nor 16 bytes.
  explicit IpAddress(Bytes raw) {
    // Hot path: addresses are built for every packet and copied immediately. A single 16-byte store
    // lets that copy use a single load.
    if (raw.size() == 4) {
      using Words __attribute__((vector_size(16))) = std::uint32_t;
      Words words{};
      std::memcpy(&words, raw.data(), 4);
      std::memcpy(octets_.data(), &words, 16);
    } else if (raw.size() == 16) {
      std::memcpy(octets_.data(), raw.data(), 16);
    } else {
      return;
    }
    size_ = static_cast<std::uint8_t>(raw.size());
  }
  static IpAddress v4(std::uint8_t a, std::uint8_t b, std::uint8_t c, std::uint8_t d) {
    const std::array<std::byte, 4> raw{std::byte{a}, std::byte{b}, std::byte{c}, std::byte{d}};
    return IpAddress(raw);
  }

  Bytes bytes() const { return Bytes(octets_).first(size_); }
  bool empty() const { return size_ == 0; }
  friend bool operator==(const IpAddress& one, const IpAddress& other) {
    // Unused octets are zero, so all 16 can be compared. Compare by words, because in code that the
    // compiler considers cold it would call memcmp instead of inlining it.
    using Words = std::array<std::uint64_t, 2>;
    const auto a = std::bit_cast<Words>(one.octets_), b = std::bit_cast<Words>(other.octets_);
    return ((a[0] ^ b[0]) | (a[1] ^ b[1])) == 0 && one.size_ == other.size_;
  }
  friend auto operator<=>(const IpAddress&, const IpAddress&) = default;

 private:
  std::array<std::byte, 16> octets_{};
  std::uint8_t size_ = 0;
};

// A member's address and port. Datagrams and streams use the same port number.
struct Endpoint {
  IpAddress address;
  std::uint16_t port = 0;
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
};

// memberlist's Vsn field: protocol min, max, current; then delegate (Serf) min, max, current.
struct Versions {
  std::uint8_t protocol_min = 1, protocol_max = 5, protocol_current = 2;
  std::uint8_t delegate_min = 2, delegate_max = 5, delegate_current = 5;
  // The starling extensions that the member supports; see wire/meta_trailer.h.
  std::uint8_t abilities = 0;
  friend bool operator==(const Versions&, const Versions&) = default;
};

// The reason why input failed to decode.
enum class WireFault : std::uint8_t {
  truncated,      // the input ends inside the field
  wrong_type,     // a msgpack value of the wrong kind for the field
  out_of_range,   // a number too wide for the field, or above a configured limit
  malformed,      // an invalid encoding
  unsupported,    // an unknown message type, algorithm or version
  too_deep,       // nesting beyond the limit
  too_large,      // a length above a configured limit
  mismatch,       // checksum, label or authentication does not match
  no_key,         // encrypted input without a key
  no_space,       // the caller's output or scratch space is too small
  not_encrypted,  // plaintext input although encryption is required
};
std::string_view to_text(WireFault fault);

// A decoding error: the layer, the field, and the byte offset in that layer's input. Both names
// point to static strings.
struct WireError {
  const char* layer = "";  // "label", "encryption", "crc", "compress", "compound", "ping", ...
  const char* field = "";  // the key on the wire, e.g. "SeqNo"; "" for the layer as a whole
  WireFault fault = WireFault::malformed;
  std::uint32_t offset = 0;
};

template <class T>
using Decoded = std::expected<T, WireError>;

}  // namespace starling
