// Segments: the files of a journal on disk, as bytes. Batches one behind the other:
//
//   magic   u32  "sjb1"
//   size    u32  of the content
//   first   u64  marks, see Journal::Batch
//   last    u64
//   sum     u32  CRC-32 of the content
//   sum     u32  CRC-32 of the 28 bytes before
//   content
//
// The two sums tell a batch whose writing was interrupted from damage: an interrupted one has
// nothing behind it. Pure functions.
#pragma once

#include <optional>
#include <vector>

#include "order/journal.h"
#include "wire/base/bytes.h"

namespace starling::order {

inline constexpr std::size_t segment_head_bytes = 32;
using SegmentHead = std::array<std::byte, segment_head_bytes>;

SegmentHead segment_head(const Journal::Batch& batch);

struct SegmentBatch {
  Hlc first{}, last{};
  Bytes content;
};
struct SegmentScan {
  std::vector<SegmentBatch> batches;
  std::size_t whole = 0;  // bytes of the batches that are whole
  enum class End : std::uint8_t { whole, interrupted, damaged } end = End::whole;
};
// Marks must be greater than `before`, and grow.
SegmentScan scan_segment(Bytes file, Hlc before);

}  // namespace starling::order
