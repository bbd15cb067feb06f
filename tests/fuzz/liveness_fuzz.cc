// Fuzzes the LivenessHello decoder. A decoded message must re-encode to the same bytes.
#include "tests/fuzz/round_trip.h"
#include "wire/liveness.h"

namespace starling {
namespace {

void check_liveness(Bytes input) {
  const auto message = read_message<LivenessHello>(input);
  CHECK(message.has_value() == (input.size() == liveness_hello_bytes));
  check_round_trips<LivenessHello>(input);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(liveness, starling::check_liveness)
