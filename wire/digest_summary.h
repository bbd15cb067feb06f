// Standing: where a node's member table stands, in one extra key of pings, acks and push/pull
// headers.
//
// Peers of this kind put it there; Go's decoders skip keys that they do not know, so its presence
// is also how such peers recognise each other. Twenty bytes on the wire with its key: the key "~",
// then a raw of a version byte, the digest's root and count, and a hash of the recent user events.
// In an ack four bytes more, a cookie: who shows it has received something at its address, and may
// ask for more than it sends (wire/sync.h).
#pragma once

#include <optional>

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

// Given to one address. Zero: none.
enum class SyncCookie : std::uint32_t {};
constexpr std::uint32_t to_number(SyncCookie cookie) {
  return static_cast<std::uint32_t>(cookie);
}

struct DigestSummary {
  std::uint64_t root = 0;    // core/digest/digest_table.h
  std::uint32_t count = 0;   // rows digested
  std::uint32_t events = 0;  // of the events that push/pull would replay
  SyncCookie cookie{};       // for whoever is told; nobody needs one from a ping
  friend bool operator==(const DigestSummary&, const DigestSummary&) = default;
};

inline constexpr std::size_t digest_summary_bytes = 17;
inline constexpr std::size_t digest_summary_cookie_bytes = 4;
using DigestSummaryBuffer =
    std::array<std::byte, digest_summary_bytes + digest_summary_cookie_bytes>;

// In a ping: the answer is to be short, without a standing, a coordinate and gossip. Who watches
// somebody wants to know no more than that he is there.
inline constexpr std::array<std::byte, 1> digest_summary_brief{};

// The value of the key. The bytes lie in `room`.
Bytes write_digest_summary(const DigestSummary& digest_summary, DigestSummaryBuffer& buffer);
// nullopt: of another version, or something else altogether.
std::optional<DigestSummary> read_digest_summary(Bytes value);

}  // namespace starling
