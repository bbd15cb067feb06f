// Fuzzes the journal segment scanner. The records that it finds must be contiguous, and their
// headers must re-encode to the same bytes.
#include "io/journal/segment.h"
#include "tests/fuzz/fuzz.h"

namespace starling::order {
namespace {

void check_segment(Bytes input) {
  const SegmentScan scan = scan_segment(input);
  CHECK(scan.whole <= input.size());
  const bool zeros = as_text(input).find_first_not_of('\0', scan.whole) == std::string_view::npos;
  CHECK((scan.end == SegmentScan::End::whole) == zeros);
  std::size_t at = 0;
  for (std::size_t i = 0; i < scan.records.size(); ++i) {
    CHECK(scan.records[i].number == scan.records[0].number + i);
    const SegmentHead head = segment_head(scan.records[i]);
    CHECK(equal(head, input.subspan(at, head.size())));
    at += head.size() + scan.records[i].content.size();
  }
  CHECK(at == scan.whole);
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(journal_segment, starling::order::check_segment)
