#include "io/journal/segment.h"

#include <algorithm>
#include <optional>

#include "wire/crc.h"

namespace starling::order {

namespace {

constexpr std::uint32_t segment_magic = 0x736a6232;  // "sjb2"
constexpr std::size_t summed_bytes = segment_head_bytes - 4;

struct Head {
  std::uint32_t size = 0;
  std::uint64_t number = 0;
  std::uint32_t sum = 0;
};

// Returns nullopt if no valid header starts here.
std::optional<Head> read_head(Bytes file) {
  Reader in(file);
  if (in.u32() != segment_magic) return std::nullopt;
  Head head;
  head.size = in.u32();
  head.number = in.u64();
  head.sum = in.u32();
  const std::uint32_t sum = in.u32();
  if (!in.ok() || sum != crc32_ieee(file.first(summed_bytes))) return std::nullopt;
  return head;
}

// Whether a valid header starts anywhere in `file`.
bool holds_head(Bytes file) {
  for (;;) {
    const auto found = std::ranges::search(file, as_bytes("sjb2"));
    if (found.empty()) return false;
    file = file.subspan(static_cast<std::size_t>(found.begin() - file.begin()));
    if (read_head(file)) return true;
    file = file.subspan(1);
  }
}

}  // namespace

SegmentHead segment_head(const SegmentRecord& record) {
  SegmentHead head;
  Writer out(head);
  out.u32(segment_magic);
  out.u32(static_cast<std::uint32_t>(record.content.size()));
  out.u64(record.number);
  out.u32(crc32_ieee(record.content));
  out.u32(crc32_ieee(Bytes(head).first(summed_bytes)));
  return head;
}

SegmentScan scan_segment(Bytes file) {
  if (as_text(file).starts_with("sjb1")) return {.end = SegmentScan::End::earlier_format};
  SegmentScan scan;
  while (scan.whole < file.size()) {
    const Bytes rest = file.subspan(scan.whole);
    const std::optional<Head> head = read_head(rest);
    if (!head) {
      if (as_text(rest).find_first_not_of('\0') == std::string_view::npos) return scan;
      const bool more = holds_head(rest.subspan(std::min<std::size_t>(rest.size(), 1)));
      scan.end = more ? SegmentScan::End::damaged : SegmentScan::End::interrupted;
      return scan;
    }
    const Bytes behind = rest.subspan(segment_head_bytes);
    const Bytes content = behind.first(std::min<std::size_t>(behind.size(), head->size));
    if (content.size() < head->size || crc32_ieee(content) != head->sum) {
      const bool more = holds_head(behind.subspan(content.size()));
      scan.end = more ? SegmentScan::End::damaged : SegmentScan::End::interrupted;
      return scan;
    }
    if (!scan.records.empty() && head->number != scan.records.back().number + 1) {
      scan.end = SegmentScan::End::damaged;
      return scan;
    }
    scan.records.push_back({.number = head->number, .content = content});
    scan.whole += segment_head_bytes + head->size;
  }
  return scan;
}

}  // namespace starling::order
