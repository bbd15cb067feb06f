// Fast path for structs in the exact layout that Go encoders write.
//
// The lenient readers in msgpack.h accept fields in any order and form, and their key lookups cost
// more than the values. CanonicalReader expects the one layout that real peers send (sorted keys,
// raw strings, unsigned integers) and compares against constants, which is several times faster. At
// the first unexpected byte it returns false. The caller then retries with the lenient reader,
// which also produces the error. The fast path therefore never changes which input is accepted.
//
// The methods are always inlined, so that the cursor stays in a register between calls. The reader
// is a stack value, returns views into the input and does not allocate. After a call returns false,
// the reader's state and the fields read so far are unspecified.
//   CanonicalReader in(body);
//   if (in.map(2) && in.key("Payload") && in.bytes(payload) && in.key("SeqNo") && in.u32(sequence))
#pragma once

#include <cstring>
#include <string_view>

#include "wire/base/types.h"

namespace starling {

class CanonicalReader {
 public:
  explicit CanonicalReader(Bytes input)
      : start_(input.data()), at_(start_), end_(start_ + input.size()) {}

  std::size_t used() const { return static_cast<std::size_t>(at_ - start_); }

  // Matches the header of a map with `pairs` pairs, at most 15.
  [[gnu::always_inline]] bool map(unsigned pairs) {
    return byte(static_cast<std::uint8_t>(0x80 + pairs));
  }
  // Matches a key of at most 31 bytes.
  template <std::size_t Size>
  [[gnu::always_inline]] bool key(const char (&text)[Size]) {
    static_assert(Size > 1 && Size <= 32);
    if (left() < Size || lead() != 0xa0 + (Size - 1)) [[unlikely]]
      return false;
    if (std::memcmp(at_ + 1, text, Size - 1) != 0) [[unlikely]]
      return false;
    at_ += Size;
    return true;
  }

  [[gnu::always_inline]] bool u8(std::uint8_t& value) { return number<1>(value); }
  [[gnu::always_inline]] bool u16(std::uint16_t& value) { return number<2>(value); }
  [[gnu::always_inline]] bool u32(std::uint32_t& value) { return number<4>(value); }

  [[gnu::always_inline]] bool text(std::string_view& value) {
    Bytes raw;
    if (!blob(raw)) return false;
    value = as_text(raw);
    return true;
  }
  // Reads a byte string. Nil reads as empty.
  [[gnu::always_inline]] bool bytes(Bytes& value) {
    if (left() > 0 && lead() == 0xc0) {
      value = {};
      ++at_;
      return true;
    }
    return blob(value);
  }

 private:
  std::size_t left() const { return static_cast<std::size_t>(end_ - at_); }
  std::uint8_t octet(std::size_t offset) const {
    return std::to_integer<std::uint8_t>(at_[offset]);
  }
  std::uint8_t lead() const { return octet(0); }
  bool byte(std::uint8_t expected) {
    if (left() == 0 || lead() != expected) [[unlikely]]
      return false;
    ++at_;
    return true;
  }

  // Reads a msgpack string in fixraw or raw16 form.
  [[gnu::always_inline]] bool blob(Bytes& value) {
    if (left() == 0) [[unlikely]]
      return false;
    std::size_t header = 1;
    std::size_t length = lead() & 0x1fU;
    if ((lead() & 0xe0) != 0xa0) {
      if (lead() != 0xda || left() < 3) [[unlikely]]
        return false;
      header = 3;
      length = static_cast<std::size_t>(octet(1)) << 8 | octet(2);
    }
    if (length > left() - header) [[unlikely]]
      return false;
    value = {at_ + header, length};
    at_ += header + length;
    return true;
  }

  // Reads a msgpack fixint, uint8, uint16 or uint32. Fails if the encoding is wider than the field.
  template <std::size_t BytesMax, class Number>
  [[gnu::always_inline]] bool number(Number& value) {
    if (left() == 0) [[unlikely]]
      return false;
    if (lead() < 0x80) {
      value = lead();
      ++at_;
      return true;
    }
    switch (lead()) {
      case 0xcc:
        return wide<1, BytesMax>(value);
      case 0xcd:
        return wide<2, BytesMax>(value);
      case 0xce:
        return wide<4, BytesMax>(value);
      default:
        return false;
    }
  }
  template <std::size_t Width, std::size_t BytesMax, class Number>
  [[gnu::always_inline]] bool wide(Number& value) {
    if (Width > BytesMax || left() <= Width) [[unlikely]]
      return false;
    std::uint32_t bits = 0;
    for (std::size_t i = 1; i <= Width; ++i) bits = bits << 8 | octet(i);
    value = static_cast<Number>(bits);
    at_ += 1 + Width;
    return true;
  }

  const std::byte* start_;
  const std::byte* at_;
  const std::byte* end_;
};

// Writes the canonical layout without bounds checks. The caller checks the capacity once for the
// whole message. A stack value.
class CanonicalWriter {
 public:
  // Maximum string length. Longer strings need a different header.
  static constexpr std::size_t text_bytes_max = UINT16_MAX;
  // Maximum size of a string's header or of an encoded number.
  static constexpr std::size_t value_overhead_max = 5;

  explicit CanonicalWriter(std::byte* at) : start_(at), at_(at) {}
  std::size_t used() const { return static_cast<std::size_t>(at_ - start_); }

  void octet(unsigned value) { *at_++ = static_cast<std::byte>(value); }
  void map(unsigned pairs) { octet(0x80 + pairs); }
  template <std::size_t Size>
  void key(const char (&text)[Size]) {
    static_assert(Size > 1 && Size <= 32);
    octet(0xa0 + (Size - 1));
    std::memcpy(at_, text, Size - 1);
    at_ += Size - 1;
  }
  void number(std::uint32_t value) {
    if (value < 0x80) return octet(value);
    if (value <= UINT8_MAX) return wide<1>(0xcc, value);
    if (value <= UINT16_MAX) return wide<2>(0xcd, value);
    wide<4>(0xce, value);
  }
  void text(std::string_view value) {
    if (value.size() < 32) {
      octet(0xa0 + static_cast<unsigned>(value.size()));
    } else {
      octet(0xda);
      octet(static_cast<unsigned>(value.size() >> 8));
      octet(value.size() & 0xff);
    }
    if (!value.empty()) std::memcpy(at_, value.data(), value.size());
    at_ += value.size();
  }
  // Writes empty bytes as nil.
  void bytes(Bytes value) {
    if (value.empty()) return octet(0xc0);
    text(as_text(value));
  }

 private:
  template <unsigned Width>
  void wide(unsigned lead, std::uint32_t value) {
    octet(lead);
    for (unsigned i = Width; i-- > 0;) octet(value >> (8 * i) & 0xff);
  }

  std::byte* start_;
  std::byte* at_;
};

}  // namespace starling
