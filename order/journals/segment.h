// The on-disk format of a journal segment: a sequence of batches.
//
//   magic   u32  "sjb1"
//   size    u32  of the content
//   first   u64  ids, see Journal::Batch
//   last    u64
//   sum     u32  CRC-32 of the content
//   sum     u32  CRC-32 of the preceding 28 bytes
//   content
//
// The header has its own checksum, so a scan can find valid headers after an invalid batch. If it
// finds one, the file is corrupt. Otherwise the invalid batch is a torn final write.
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
  std::size_t whole = 0;  // bytes of complete batches
  enum class End : std::uint8_t { whole, interrupted, damaged } end = End::whole;
};
// Ids must be increasing and greater than `before`.
SegmentScan scan_segment(Bytes file, Hlc before);

}  // namespace starling::order
