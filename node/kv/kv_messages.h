// The direct messages (wire/direct_message.h) that synchronize KV replicas.
//
// Two replicas, A and B, reconcile in the steps below, each of one or a few messages. The exchange
// is stateless, so it tolerates the loss of any message. A part is one of 64 ranges of key hashes:
//
//   sums      A requests B's total checksum
//   sums      B responds; if the totals are equal, the exchange ends
//   sums      A sends the checksums of its 64 parts
//   versions  B lists its key versions in the differing parts (entries, where A's part is empty)
//   entries   A sends the entries that B lacks, and
//   request   requests those that A lacks
//   entries   B sends them
//
// If A departs, B also sends its parts before its versions, or neither if it departs too.
//
// After the kind and a flags byte, with big-endian integers:
//
//   sums      u64 total, u64 history, optionally 64 × u64 parts to request versions.
//             Flag 1: respond with sums. Flag 2: the sender is ready. Flag 4: it departs.
//   versions  ranges: u64 from, u64 to, u8 n, n × (u64 key hash, u64 timestamp, u32 fingerprint).
//             Flag 1: the sender's store is full and accepts no new keys.
//   request   n × u64 key hash
//   entries   n × (u8, key, u8, writer, u64 timestamp, u16 length or 65,535 for a tombstone,
//   value).
//             If bit 14 of the length is inverted, a u64 lifetime in microseconds follows the
//             value.
//
// The payload of a broadcast event with the stamp StampKind::kv is an entries message of any size.
//
// Other flags are reserved. Decoding validates the whole message and returns views, without
// allocating.
#pragma once

#include <optional>
#include <variant>

#include "node/kv/lww_map.h"
#include "wire/base/bytes.h"
#include "wire/direct_message.h"

namespace starling::kv {

// The complete list of a replica's key versions in a range of key hashes.
struct MapRange {
  KeyRange keys;
  Bytes versions;  // sorted by key hash
  std::size_t size() const;
  KeyVersion operator[](std::size_t index) const;
};

// Each fails `in` on invalid input. KV files use the same entry encoding.
MapRange take_map_range(Reader& in);
MapEntry take_map_entry(Reader& in);

// Identifies an uninterrupted life of the store in the memory of its replicas. It is the wall clock
// time at which that life began, so the older of two histories has the lower id.
enum class HistoryId : std::uint64_t { none = 0 };

struct MapSums {
  bool is_request = false;
  bool is_ready = false;
  bool departs = false;
  std::uint64_t total = 0;
  HistoryId history = HistoryId::none;
  std::optional<MapParts> parts;
};
struct KeyVersions {
  bool full = false;
  Bytes ranges;  // disjoint and ascending
  template <class Visit>
  void for_each(Visit visit) const {
    for (Reader in(ranges); in.ok() && in.left() > 0;) visit(take_map_range(in));
  }
};
struct KeyRequestMessage {
  Bytes numbers;
  std::size_t size() const;
  KeyNumber operator[](std::size_t index) const;
};
struct MapEntries {
  Bytes entries;
  template <class Visit>
  void for_each(Visit visit) const {
    for (Reader in(entries); in.ok() && in.left() > 0;) visit(take_map_entry(in));
  }
};
using KvMessage = std::variant<MapSums, KeyVersions, KeyRequestMessage, MapEntries>;

// Decodes one complete KV message.
Decoded<KvMessage> decode_kv_message(Bytes message);

void put_map_sums(const MapSums& sums, Writer& out);
// Writes the header of any other kind; the functions below append to it. Check out.ok().
void begin_kv_message(DirectMessageKind kind, bool flag, Writer& out);
void put_map_range(KeyRange keys, std::span<const KeyVersion> versions, Writer& out);
void put_key_request(KeyNumber number, Writer& out);
void put_map_entry(const MapEntry& entry, Writer& out);

// How many key versions fit in a range of `space` bytes, or nullopt if not even an empty range
// fits.
std::optional<std::size_t> key_versions_in(std::size_t space);

}  // namespace starling::kv
