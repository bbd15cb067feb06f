// Fuzzes the journal segment scanner. The batches that it finds must be contiguous, and their
// headers must re-encode to the same bytes.
#include <memory>
#include <vector>

#include "order/journals/segment.h"
#include "tests/fuzz/fuzz.h"

namespace starling::order {
namespace {

void check_segment(Bytes input) {
  const SegmentScan scan = scan_segment(input, Hlc{});
  CHECK(scan.whole <= input.size());
  CHECK((scan.end == SegmentScan::End::whole) == (scan.whole == input.size()));
  std::size_t at = 0;
  Hlc last{};
  for (const SegmentBatch& batch : scan.batches) {
    CHECK(batch.first > last && batch.last >= batch.first);
    last = batch.last;
    const SegmentHead head =
        segment_head({.first = batch.first,
                      .last = batch.last,
                      .content = std::make_shared<const std::vector<std::byte>>(
                          batch.content.begin(), batch.content.end())});
    CHECK(equal(head, input.subspan(at, head.size())));
    at += head.size() + batch.content.size();
  }
  CHECK(at == scan.whole);
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(starling::order::check_segment)
