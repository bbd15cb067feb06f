// msgpack as memberlist and Serf use it: decoding functions on Reader, encoding functions on
// Writer.
//
// See protocol/memberlist section 3 and protocol/serf section 1. The readers are as lenient as Go's
// decoders. They accept any integer family and width, nil for a zero value, str, raw and bin
// interchangeably, byte fields as arrays of small integers, and structs as arrays of their fields.
// Errors are sticky in the Reader, and a failed read returns a zero value. Views point into the
// input or into Scratch and are valid as long as that memory. The writers produce the same bytes as
// Go. Nothing allocates or recurses.
//
// Reading a struct:
//   inline constexpr std::array<std::string_view, 2> ack_keys{"SeqNo", "Payload"};  // as declared
//   msgpack::read_struct<ack_keys>(in, [&](std::size_t field) {
//     switch (field) {
//       case 0: sequence = msgpack::read_unsigned(in, UINT32_MAX); break;
//       case 1: payload = msgpack::read_bytes(in, scratch); break;
//     }
//   });
//   if (!in.ok()) return std::unexpected(in.error());
// Reading a list: for (auto n = read_array_header(in); n > 0 && in.ok(); --n) ...
//
// Serf encodes strings and bytes differently in gossip and in RPC (protocol/serf section 17). Use
// write_text and write_bytes for the gossip dialect, and write_str and write_bin for the RPC
// dialect. All other writers, including write_key, suit both. The caller must write struct keys in
// sorted order.
#pragma once

#include <utility>

#include "wire/base/bytes.h"
#include "wire/base/scratch.h"
#include "wire/base/types.h"

namespace starling {

// Selects which Go encoder to imitate for signed numbers above 127 (section 3.3). memberlist up to
// 0.5.0 writes them in unsigned form. Receivers accept both forms.
enum class SignedStyle : std::uint8_t { unsigned_form, signed_form };

namespace msgpack {

// The kind of the next value, as returned by peek(). `none` at the end of the input or after an
// error.
enum class Kind : std::uint8_t {
  none,
  nil,
  boolean,
  integer,
  floating,
  text,    // fixraw, str8, str16, str32
  binary,  // bin8, bin16, bin32
  array,
  map,
  extension,
  invalid,  // byte c1
};
Kind peek(const Reader& in);

namespace detail {
std::uint64_t read_unsigned_slow(Reader& in, std::uint8_t lead, std::uint64_t max);
Bytes read_blob_slow(Reader& in, std::uint8_t lead);
Bytes read_bytes_slow(Reader& in, std::uint8_t lead, Scratch& scratch);
std::uint64_t read_header_slow(Reader& in, std::uint8_t lead, std::uint8_t wide_lead);
void write_unsigned_slow(Writer& out, std::uint64_t value);
void write_raw_header_slow(Writer& out, std::size_t bytes);
}  // namespace detail

// --- readers ---------------------------------------------------------------------------------

// Reads 0..max; nil reads as 0. Fails with out_of_range if the value is negative or above `max`,
// and with wrong_type for floats and booleans.
inline std::uint64_t read_unsigned(Reader& in, std::uint64_t max) {
  const std::uint8_t lead = in.u8();
  if (lead < 0x80 && lead <= max) return lead;
  return detail::read_unsigned_slow(in, lead, max);
}
inline std::uint8_t read_u8(Reader& in) {
  return static_cast<std::uint8_t>(read_unsigned(in, UINT8_MAX));
}
inline std::uint16_t read_u16(Reader& in) {
  return static_cast<std::uint16_t>(read_unsigned(in, UINT16_MAX));
}
inline std::uint32_t read_u32(Reader& in) {
  return static_cast<std::uint32_t>(read_unsigned(in, UINT32_MAX));
}
inline std::uint64_t read_u64(Reader& in) {
  return read_unsigned(in, UINT64_MAX);
}

// Reads Go's int or int64; nil reads as 0. Fails with out_of_range outside [min, max].
std::int64_t read_signed(Reader& in, std::int64_t min = INT64_MIN, std::int64_t max = INT64_MAX);

// Accepts true, false, the integers 0 and 1 in their shortest form, and nil (false).
bool read_bool(Reader& in);

// Accepts float64, float32, any integer, and nil (0).
double read_float64(Reader& in);

// Accepts the str family, bin, and nil (empty). The overload with `scratch` also accepts an array
// of small integers.
inline std::string_view read_text(Reader& in) {
  const std::uint8_t lead = in.u8();
  if ((lead & 0xe0) == 0xa0) return as_text(in.take(lead & 0x1fU));
  return as_text(detail::read_blob_slow(in, lead));
}
inline std::string_view read_text(Reader& in, Scratch& scratch) {
  const std::uint8_t lead = in.u8();
  if ((lead & 0xe0) == 0xa0) return as_text(in.take(lead & 0x1fU));
  return as_text(detail::read_bytes_slow(in, lead, scratch));
}

// Accepts the str family, bin, nil (empty), and an array of integers 0..255 (a nil element is 0). A
// map of such integers is read as key, value, key and so on. Arrays and maps are copied into
// `scratch`; fails with no_space if it is full.
inline Bytes read_bytes(Reader& in, Scratch& scratch) {
  const std::uint8_t lead = in.u8();
  if ((lead & 0xe0) == 0xa0) return in.take(lead & 0x1fU);
  return detail::read_bytes_slow(in, lead, scratch);
}

// Reads a map key: the str family or bin. Nil reads as the empty key, which matches no field.
inline std::string_view read_key(Reader& in) {
  const std::uint8_t lead = in.u8();
  if ((lead & 0xe0) == 0xa0) return as_text(in.take(lead & 0x1fU));
  return as_text(detail::read_blob_slow(in, lead));
}

// Consumes the next value and returns true if it is nil.
inline bool read_nil(Reader& in) {
  if (peek(in) != Kind::nil) return false;
  in.skip(1);
  return true;
}

// Returns the announced number of elements or pairs; nil reads as 0. The number is untrusted: loop
// only while in.ok(), and never use it to size an allocation.
inline std::uint64_t read_array_header(Reader& in) {
  const std::uint8_t lead = in.u8();
  if ((lead & 0xf0) == 0x90) return lead & 0x0fU;
  return detail::read_header_slow(in, lead, 0xdc);
}
inline std::uint64_t read_map_header(Reader& in) {
  const std::uint8_t lead = in.u8();
  if ((lead & 0xf0) == 0x80) return lead & 0x0fU;
  return detail::read_header_slow(in, lead, 0xde);
}

// Skips one value of any kind, nested at most msgpack_nesting_max deep.
void skip_value(Reader& in);
// Skips one value and returns its encoded bytes.
Bytes take_value(Reader& in);

namespace detail {

inline constexpr std::size_t no_field = SIZE_MAX;

// Returns the index of `key` in Keys, or no_field. Compares lengths, then uses constant-size
// memcmp.
template <const auto& Keys, std::size_t... Index>
constexpr std::size_t find_field(std::string_view key, std::index_sequence<Index...>) {
  std::size_t found = no_field;
  static_cast<void>(((key.size() == Keys[Index].size() &&
                              std::memcmp(key.data(), Keys[Index].data(), Keys[Index].size()) == 0
                          ? (found = Index, true)
                          : false) ||
                     ...));
  return found;
}

}  // namespace detail

// Reads a struct in any form that a Go peer accepts:
// - a map: unknown keys are skipped, and the last duplicate wins;
// - an array in declaration order: missing fields stay unchanged, and extra elements are skipped;
// - nil.
// Calls on_field(index into Keys) with the reader at that field's value. on_field must consume
// exactly one value. `Keys` is a static constexpr std::array of literals in declaration order.
template <const auto& Keys, class OnField>
inline void read_struct(Reader& in, OnField&& on_field) {
  constexpr std::size_t fields = Keys.size();
  in.set_field("");
  const std::uint8_t lead = in.u8();
  if ((lead & 0xf0) == 0x90 || lead == 0xdc || lead == 0xdd) {
    const std::uint64_t count =
        lead < 0xa0 ? lead & 0x0fU : detail::read_header_slow(in, lead, 0xdc);
    for (std::uint64_t i = 0; i < count && in.ok(); ++i) {
      if (i < fields) {
        in.set_field(Keys[i].data());
        on_field(static_cast<std::size_t>(i));
      } else {
        in.set_field("");
        skip_value(in);
      }
    }
    return;
  }
  const std::uint64_t pairs =
      (lead & 0xf0) == 0x80 ? lead & 0x0fU : detail::read_header_slow(in, lead, 0xde);
  for (std::uint64_t i = 0; i < pairs && in.ok(); ++i) {
    const std::string_view key = read_key(in);
    const std::size_t field = detail::find_field<Keys>(key, std::make_index_sequence<fields>());
    if (field == detail::no_field) {
      skip_value(in);
    } else {
      in.set_field(Keys[field].data());
      on_field(field);
      in.set_field("");
    }
  }
}

// --- writers ---------------------------------------------------------------------------------

inline void write_nil(Writer& out) {
  out.u8(0xc0);
}
inline void write_bool(Writer& out, bool value) {
  out.u8(value ? 0xc3 : 0xc2);
}
// Writes the shortest of fixint, uint8, uint16, uint32 and uint64.
inline void write_unsigned(Writer& out, std::uint64_t value) {
  if (value < 0x80) return out.u8(static_cast<std::uint8_t>(value));
  detail::write_unsigned_slow(out, value);
}
void write_signed(Writer& out, std::int64_t value, SignedStyle style);
void write_float64(Writer& out, double value);
void write_array_header(Writer& out, std::size_t elements);
void write_map_header(Writer& out, std::size_t pairs);

// Writes a string literal of at most 31 bytes, usually a struct key.
template <std::size_t Size>
inline void write_key(Writer& out, const char (&key)[Size]) {
  static_assert(Size > 0 && Size <= 32);
  std::array<char, Size> encoded;
  encoded[0] = static_cast<char>(0xa0 + (Size - 1));
  std::memcpy(encoded.data() + 1, key, Size - 1);
  out.put(as_bytes({encoded.data(), Size}));
}

// Writes a string in the gossip dialect: fixraw, raw16 or raw32; never str8 or bin.
inline void write_text(Writer& out, std::string_view text) {
  if (text.size() < 32) {
    out.u8(static_cast<std::uint8_t>(0xa0 + text.size()));
  } else {
    detail::write_raw_header_slow(out, text.size());
  }
  out.put(as_bytes(text));
}
// Like write_text, but writes empty bytes as nil, as Go does for a nil slice.
inline void write_bytes(Writer& out, Bytes bytes) {
  if (bytes.empty()) return write_nil(out);
  write_text(out, as_text(bytes));
}

// Write a string (fixstr, str8, str16, str32) or bytes (bin8, bin16, bin32) in the RPC dialect.
// write_bin writes empty bytes as a bin8 of length 0, not as nil.
void write_str(Writer& out, std::string_view text);
void write_bin(Writer& out, Bytes bytes);

}  // namespace msgpack
}  // namespace starling
