// The digest summary: a fingerprint of a node's member table, carried in the extra msgpack key "^"
// of pings and acks. A push/pull header has the same key, with the number of omitted rows.
//
// Go's decoders skip unknown keys, so starling peers also use the key to recognize each other. Key
// and value take 20 bytes on the wire. The value is a byte string that holds a version byte, the
// digest's root and count, and a hash of the recent user events. An ack adds a 4-byte cookie. A
// peer that echoes the cookie proves that it receives packets at its address, and may then request
// responses that are larger than its requests (wire/sync.h).
#pragma once

#include <optional>

#include "wire/fields.h"

namespace starling {

// A cookie issued to one address. Zero means none.
enum class SyncCookie : std::uint32_t {};
constexpr std::uint32_t to_number(SyncCookie cookie) {
  return static_cast<std::uint32_t>(cookie);
}

struct DigestSummary {
  std::uint64_t root = 0;    // sum of the row hashes; see core/digest/digest_table.h
  std::uint32_t count = 0;   // rows in the digest
  std::uint32_t events = 0;  // hash of the events that push/pull would replay
  SyncCookie cookie{};       // issued to the recipient; unused in pings
  bool loading = false;      // the table is known to be incomplete
  friend bool operator==(const DigestSummary&, const DigestSummary&) = default;

  static constexpr const char* label = "summary";
  static void fields(auto& self, auto&& field) {
    // The offset must change whenever the meaning of the digest changes.
    field("loading", self.loading, field::Number{.offset = 4});
    field("root", self.root);
    field("count", self.count);
    field("events", self.events);
    field("cookie", self.cookie, field::Trailing{});
  }
};

inline constexpr std::size_t digest_summary_bytes = 17;
inline constexpr std::size_t digest_summary_cookie_bytes = 4;
using DigestSummaryBuffer =
    std::array<std::byte, digest_summary_bytes + digest_summary_cookie_bytes>;

// A special value of the "^" key in a ping. It requests a minimal ack, without digest summary,
// coordinate or gossip. Observers and voters send it, because they only need to know that the
// member is reachable.
inline constexpr std::array<std::byte, 1> digest_summary_brief{};

// Encodes the value of the key. Returns a view into `buffer`.
Bytes write_digest_summary(const DigestSummary& digest_summary, DigestSummaryBuffer& buffer);
// Returns nullopt if `value` has an unknown version or the wrong size.
std::optional<DigestSummary> read_digest_summary(Bytes value);

}  // namespace starling
