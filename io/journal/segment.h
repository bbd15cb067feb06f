// The on-disk format of a journal segment: a sequence of records, and then any number of zeros.
//
//   magic   u32  "sjb2"
//   size    u32  of the content
//   number  u64
//   sum     u32  CRC-32 of the content
//   sum     u32  CRC-32 of the preceding 20 bytes
//   content
//
// The header has its own checksum, so a scan can find valid headers after an invalid record. If it
// finds one, the file is corrupt. Otherwise the invalid record is a torn final write.
#pragma once

#include <array>
#include <vector>

#include "wire/base/bytes.h"

namespace starling::order {

inline constexpr std::size_t segment_head_bytes = 24;
using SegmentHead = std::array<std::byte, segment_head_bytes>;

struct SegmentRecord {
  std::uint64_t number = 0;
  Bytes content;
};
SegmentHead segment_head(const SegmentRecord& record);

struct SegmentScan {
  enum class End : std::uint8_t { whole, interrupted, damaged, earlier_format };
  std::vector<SegmentRecord> records;  // with consecutive numbers; views into the file
  std::size_t whole = 0;               // bytes of these records
  End end = End::whole;
};
SegmentScan scan_segment(Bytes file);

}  // namespace starling::order
