// Finds the end of a msgpack value that arrives in chunks.
//
// A push/pull is a sequence of msgpack values without length prefixes, which TCP may split
// anywhere. The scanner examines each byte once and keeps only the remaining counts of the open
// arrays and maps. The caller decodes a value once it is complete. The work per byte is constant
// for any chunk size.
//
// ValueScanner is the state machine; ValueCarry adds a buffer that reassembles a split value. Both
// are values owned by one reader and used by one thread. Neither allocates.
#pragma once

#include "wire/base/types.h"

namespace starling {

// Maximum nesting depth of arrays and maps. protocol/memberlist section 21 recommends a limit.
inline constexpr std::size_t msgpack_nesting_max = 32;

class ValueScanner {
 public:
  // Consumes `input` up to the end of the value and returns the number of bytes consumed. Fails
  // with malformed (byte c1) or too_deep; an error is final until reset(). The error's offset is
  // relative to this `input`.
  Decoded<std::size_t> scan(Bytes input);
  // True once the last byte of the value has been consumed.
  bool complete() const { return open_[0] == 0; }
  void reset();

 private:
  enum class Length : std::uint8_t { none, payload, extension, array, map };

  bool lead(std::uint8_t byte);
  bool length_known();
  bool open(std::uint64_t values);
  void close();

  // open_[0] counts the top-level value; open_[n] counts the values left in the n-th open
  // container.
  std::array<std::uint64_t, msgpack_nesting_max + 1> open_ = {1};
  std::size_t depth_ = 0;
  std::uint64_t skip_ = 0;    // payload bytes left to skip
  std::uint64_t length_ = 0;  // the part of a length field read so far
  std::uint8_t length_bytes_left_ = 0;
  Length length_of_ = Length::none;
  WireFault fault_ = WireFault::malformed;
};

class ValueCarry {
 public:
  // `buffer` holds a value that spans chunks and must outlive this object. No value may be larger
  // than the buffer, even if it arrives in one chunk, so the result never depends on chunk
  // boundaries.
  explicit ValueCarry(MutableBytes buffer) : buffer_(buffer) {}

  // Consumes the next value from `chunk`. Returns a view into `chunk` if the value is not split,
  // and into the buffer otherwise; the view is valid until the next call. Returns an empty view if
  // the chunk ends before the value does. Fails like ValueScanner, or with too_large. Errors are
  // final.
  Decoded<Bytes> next(Bytes& chunk);
  // Returns the number of buffered bytes of a split value.
  std::size_t held() const { return held_; }
  // Returns the maximum size of a value.
  std::size_t space() const { return buffer_.size(); }

 private:
  MutableBytes buffer_;
  std::size_t held_ = 0;
  ValueScanner scanner_;
};

}  // namespace starling
