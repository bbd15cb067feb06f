// What members say to each other about their maps, as notes (wire/direct_message.h).
//
// Two maps are made equal in six steps, each one note or a few. Nobody remembers anything of the
// other between them, so any of them may be lost:
//
//   sums      mine adds up to this; and yours?
//   sums      to this                                    equal: the end
//   sums      then look at my parts
//   marks     these parts differ; here is what I have there (where you have nothing: entries)
//   entries   what you lack, and
//   wanted    what I lack
//   entries   here
//
// After the kind and a byte of flags, with integers big-endian:
//
//   sums      u64 total, and if somebody wants marks 64 × u64, the parts. Flag 1: answer with sums.
//   marks     ranges: u64 from, u64 to, u8 n, n × (u64 number, u64 mark, u32 print).
//             Flag 1: the sender's map is full and takes no more keys.
//   wanted    n × u64 number
//   entries   n × (u8, key, u8, writer, u64 mark, u16 length, or 65 535 for "deleted", value).
//             Flag 1: they are news, to be passed on.
//
// Other flags mean nothing yet. Decoding checks all of a note, gives views of it and does not
// allocate. Values and pure functions.
#pragma once

#include <optional>
#include <variant>

#include "order/lww_map.h"
#include "wire/base/bytes.h"
#include "wire/direct_message.h"

namespace starling::order {

// What a map has between two numbers: nothing else is there.
struct MapRange {
  KeyRange keys;
  Bytes marks;  // in the order of their numbers
  std::size_t size() const;
  KeyVersion operator[](std::size_t index) const;
};

// Each fails `in` on what no map has. A file of a map consists of entries as well.
MapRange take_map_range(Reader& in);
MapEntry take_map_entry(Reader& in);

struct MapSums {
  bool asks = false;
  std::uint64_t total = 0;
  std::optional<MapParts> parts;
};
struct KeyVersions {
  bool full = false;
  Bytes ranges;  // that do not overlap, in the order of their numbers
  template <class Visit>
  void for_each(Visit visit) const {
    for (Reader in(ranges); in.ok() && in.left() > 0;) visit(take_map_range(in));
  }
};
struct MapWanted {
  Bytes numbers;
  std::size_t size() const;
  KeyNumber operator[](std::size_t index) const;
};
struct MapEntries {
  bool news = false;
  Bytes entries;
  template <class Visit>
  void for_each(Visit visit) const {
    for (Reader in(entries); in.ok() && in.left() > 0;) visit(take_map_entry(in));
  }
};
using KvMessage = std::variant<MapSums, KeyVersions, MapWanted, MapEntries>;

// Expects a whole note of one of these kinds.
Decoded<KvMessage> decode_kv_message(Bytes note);

void put_map_sums(const MapSums& sums, Writer& out);
// A note of another kind: its head, to which the functions below append. Check out.ok().
void begin_kv_message(DirectMessageKind kind, bool flag, Writer& out);
void put_map_range(KeyRange keys, std::span<const KeyVersion> marks, Writer& out);
void put_map_wanted(KeyNumber number, Writer& out);
void put_map_entry(const MapEntry& entry, Writer& out);

// How many marks a range may have that has to fit into `room` bytes; nullopt: not even an empty
// one.
std::optional<std::size_t> key_versions_in(std::size_t space);

}  // namespace starling::order
