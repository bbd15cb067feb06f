// Fuzzes both stamp decoders. A decoded stamp must fit its size limit and survive a round trip.
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/stamp.h"

namespace starling {
namespace {

void check_stamp(Bytes input) {
  std::vector<std::byte> buffer(input.size());
  Writer out(buffer);
  if (const auto stamp = decode_stamp(input)) {
    encode_stamp(*stamp, out);
    CHECK(out.ok() && out.size() <= stamp_bytes_max + stamp->dependencies.size());
    const auto again = decode_stamp(out.written());
    CHECK(again && again->topic == stamp->topic && again->number == stamp->number &&
          again->timestamp == stamp->timestamp && equal(again->dependencies, stamp->dependencies));
  } else if (const auto batch = decode_batch_stamp(input)) {
    encode_batch_stamp(*batch, out);
    CHECK(out.ok() && out.size() <= stamp_bytes_max);
    const auto again = decode_batch_stamp(out.written());
    CHECK(again && again->leader == batch->leader && equal(again->token, batch->token));
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(stamp, starling::check_stamp)
