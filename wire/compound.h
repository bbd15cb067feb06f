// Compound datagrams (type 7): a table of 16-bit lengths followed by the messages.
//
// See protocol/memberlist section 4.1. memberlist versions before 0.2.4 misread 128 or more parts
// and crash on an empty part, so the builder produces neither.
#pragma once

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

inline constexpr std::size_t compound_parts_max = 127;
inline constexpr std::size_t compound_header_bytes = 2;
inline constexpr std::size_t compound_part_overhead_bytes = 2;

// Iterates over the parts of a compound body (the bytes after the type byte). Does not allocate.
//   CompoundReader parts(body); while (parts.next(part)) use(part); if (parts.cut_short()) count();
class CompoundReader {
 public:
  // Fails if the count byte is missing or the length table is truncated. The whole packet is then
  // dropped.
  static Decoded<CompoundReader> open(Bytes body);
  // Reads the next part. Returns false at the end, or at the first truncated part.
  bool next(Bytes& part);
  // True if next() stopped at a truncated part. The parts before it are valid.
  bool cut_short() const { return cut_short_; }
  std::size_t announced() const { return count_; }

 private:
  CompoundReader(Bytes lengths, Bytes parts, std::size_t count)
      : lengths_(lengths), parts_(parts), count_(count) {}
  Bytes lengths_;
  Bytes parts_;
  std::size_t count_;
  std::size_t at_ = 0;
  bool cut_short_ = false;
};

// Packs messages into one datagram body. add() copies the parts into the buffer back to back.
// finish() shifts them to insert the length table, whose size is known only then. A single part
// gets no compound header. Without any part, the result is empty.
class CompoundBuilder {
 public:
  // The size of `buffer` limits the finished datagram, including the header.
  explicit CompoundBuilder(MutableBytes buffer) : buffer_(buffer) {}

  // Returns false and changes nothing if the part is empty, does not fit, or would be the 128th.
  bool add(Bytes part);
  std::size_t parts() const { return count_; }
  // Returns the size of the message that finish() would return now.
  std::size_t size() const;
  // Returns the message, a view of the front of the buffer. Calling add() afterwards fails a CHECK.
  Bytes finish();

 private:
  MutableBytes buffer_;
  std::array<std::uint16_t, compound_parts_max> lengths_;
  std::size_t count_ = 0;
  std::size_t body_bytes_ = 0;
  bool finished_ = false;
};

}  // namespace starling
