// The messages of range-based set reconciliation (core/digest/pull.h), which only starling peers
// exchange. docs/protocol/starling.md specifies them. Value types with views into the datagram.
#pragma once

#include <array>
#include <numeric>

#include "wire/base/types.h"
#include "wire/digest_summary.h"
#include "wire/fields.h"

namespace starling {

// The type byte. It shares its number space with memberlist's message types.
inline constexpr std::uint8_t sync_message_type = 83;
// Bounds on the space for one message, including the type byte. Any member's row fits the minimum.
inline constexpr std::size_t sync_message_bytes_min = 900, sync_message_bytes_max = 1400;

// A request with this bit in its id is on a narrow path. It and its response are sent in fragments.
inline constexpr std::uint32_t narrow_request_bit = 1U << 23;
constexpr bool is_narrow_request(std::uint32_t id) {
  return (id & narrow_request_bit) != 0;
}

// Each entry of a set has a 64-bit key. Both ends of a range are included.
struct KeyRange {
  std::uint64_t first = 0, last = UINT64_MAX;
  bool contains(std::uint64_t key) const { return first <= key && key <= last; }
};

// The checksum of a range is the sum of its entries' terms, modulo 2^64. A term has 39 bits of the
// entry's hash, and 1 in its low 25 bits, which therefore count the entries.
inline constexpr std::uint64_t checksum_count_mask = (1 << 25) - 1;
constexpr std::uint64_t term_from_hash(std::uint64_t hash) {
  return (hash & ~checksum_count_mask) | 1;
}
constexpr std::uint32_t entries_in(std::uint64_t checksum) {
  return static_cast<std::uint32_t>(checksum & checksum_count_mask);
}
constexpr std::uint32_t fingerprint_of(std::uint64_t term) {
  return static_cast<std::uint32_t>(term >> 32);
}

inline constexpr std::size_t range_parts = 16;
using RangeSums = std::array<std::uint64_t, range_parts>;
constexpr std::uint32_t entries_in(const RangeSums& sums) {
  return entries_in(std::accumulate(sums.begin(), sums.end(), std::uint64_t{0}));
}

// Requests the checksums of 16 equal parts of the keys that begin with `depth` hex digits of
// `prefix`.
struct SumsRequest {
  static constexpr std::uint8_t depth_max = 15;
  std::uint64_t prefix = 0;
  std::uint8_t depth = 0;

  KeyRange range() const {
    const std::uint64_t rest = UINT64_MAX >> (4 * depth);
    return {prefix & ~rest, prefix | rest};
  }
  KeyRange part(std::size_t index) const {
    const std::uint64_t keys = std::uint64_t{1} << (60 - 4 * depth);
    const std::uint64_t first = range().first + index * keys;
    return {first, first + (keys - 1)};
  }
  std::size_t part_of(std::uint64_t key) const { return (key >> (60 - 4 * depth)) % range_parts; }

  static constexpr const char* label = "sums_request";
  static void fields(auto& self, auto&& field) {
    field("prefix", self.prefix);
    field("depth", self.depth, field::Number{.max = depth_max});
  }
};

struct SumsResponse {
  RangeSums sums{};

  static constexpr const char* label = "sums";
  static void fields(auto& self, auto&& field) { field("sums", self.sums); }
};

// Requests the entries of a range, except those that the requester has.
struct PageRequest {
  static constexpr std::size_t known_max = 32, known_bytes = 12;
  KeyRange range;
  Bytes known = {};  // for each entry of the requester: its key and its fingerprint

  // Returns true if the requester has the key, with this fingerprint if one is given.
  bool knows(std::uint64_t key, std::optional<std::uint32_t> fingerprint = {}) const {
    for (Reader in(known); in.left() >= known_bytes;) {
      const bool same_key = in.u64() == key;
      const std::uint32_t listed = in.u32();
      if (same_key && fingerprint.value_or(listed) == listed) return true;
    }
    return false;
  }

  static constexpr const char* label = "page_request";
  static void fields(auto& self, auto&& field) {
    field("first", self.range.first);
    field("last", self.range.last);
    field("known", self.known, field::Items{.bytes = known_bytes, .max = known_max});
  }
};

struct PageResponse {
  std::uint64_t next = 0;  // the first key that the page does not cover, modulo 2^64
  Bytes entries = {};      // in the encoding of the set

  static constexpr const char* label = "page";
  static void fields(auto& self, auto&& field) {
    field("next", self.next);
    field("entries", self.entries, field::Items{.max = sync_message_bytes_max});
  }
};

// One request or response of a pull. A response repeats the id.
struct PullStep {
  std::uint32_t id = 0;
  std::variant<SumsRequest, SumsResponse, PageRequest, PageResponse> body;

  static constexpr const char* label = "pull";
  static void fields(auto& self, auto&& field) {
    field("id", self.id);
    field("step", self.body);
  }
};

// Starts a comparison. The response is SetDiffers, or with `wants_reply` otherwise SetEquals.
struct SetProbe {
  std::uint32_t checksum = 0;
  bool wants_reply = false;

  static constexpr const char* label = "probe";
  static void fields(auto& self, auto&& field) {
    field("checksum", self.checksum);
    field("wants_reply", self.wants_reply);
  }
};
struct SetEquals {
  static constexpr const char* label = "equals";
  static void fields(auto&, auto&&) {}
};
// Requests a SetRoot.
struct SetDiffers {
  static constexpr const char* label = "differs";
  static void fields(auto&, auto&&) {}
};
// Invites the recipient to pull the parts that differ.
struct SetRoot {
  RangeSums sums{};
  bool last = false;  // the recipient must not return the invitation

  static constexpr const char* label = "root";
  static void fields(auto& self, auto&& field) {
    field("sums", self.sums);
    field("last", self.last);
  }
};

// A message about the log heads or the recent events (core/state/comparison.h).
struct ComparisonMessage {
  enum class Set : std::uint8_t { events, heads, fleet_heads };
  Set set{};
  SyncCookie echoed_cookie{};  // required, except in a SetProbe
  std::uint64_t floor = 0;     // entries with a lower rank do not count
  std::variant<SetProbe, SetEquals, SetDiffers, SetRoot, PullStep> body;

  static constexpr const char* label = "comparison";
  static void fields(auto& self, auto&& field) {
    field("set", self.set, field::Number{.max = 2});
    field("echoed_cookie", self.echoed_cookie);
    field("floor", self.floor, field::Varint{});
    field("stage", self.body);
  }
};

// Asks the recipient to pull from the sender, whose own pull has left their tables different.
struct PullInvitation {
  static constexpr const char* label = "invitation";
  static void fields(auto&, auto&&) {}
};

// Asks which of the members that the sender lists as failed have left. Each shard of the recipient
// that knows any responds with a page.
struct LeftRequest {
  static constexpr std::size_t keys_max = 64;
  Bytes keys;

  static constexpr const char* label = "left_request";
  static void fields(auto& self, auto&& field) {
    field("keys", self.keys, field::Items{.bytes = 8, .max = keys_max});
  }
};

// A message about the member table, after its type byte.
struct SyncMessage {
  static constexpr std::size_t page_header_bytes = 18;  // before the entries, with the type byte
  // A response can be 50 times larger than its request, which must therefore echo the cookie of
  // the recipient's ack. A response repeats the cookie and the id.
  SyncCookie cookie{};
  std::uint32_t id = 0;
  std::variant<SumsRequest, SumsResponse, PageRequest, PageResponse, PullInvitation, LeftRequest>
      body;

  bool is_response() const {
    return std::holds_alternative<SumsResponse>(body) || std::holds_alternative<PageResponse>(body);
  }

  static constexpr const char* label = "sync";
  static void fields(auto& self, auto&& field) {
    field("cookie", self.cookie);
    field("id", self.id);
    field("kind", self.body);
  }
};

// Writes the type byte and the message. The caller must check out.ok().
inline void encode(const SyncMessage& message, Writer& out) {
  out.u8(sync_message_type);
  write_fields(message, out);
}

}  // namespace starling
