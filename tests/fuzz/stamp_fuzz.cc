// Fuzzes both stamp decoders. A decoded stamp must fit its size limit and survive a round trip.
#include "tests/fuzz/round_trip.h"
#include "wire/stamp.h"

namespace starling {
namespace {

void check_stamp(Bytes input) {
  check_round_trips<Stamp, BatchStamp>(input);
  if (const auto stamp = read_message<Stamp>(input))
    CHECK(input.size() <= stamp_bytes_max + stamp->dependencies.raw.size());
  if (read_message<BatchStamp>(input)) CHECK(input.size() <= stamp_bytes_max);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(stamp, starling::check_stamp)
