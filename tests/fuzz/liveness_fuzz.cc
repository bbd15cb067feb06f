// Fuzzes the LivenessHello decoder. A decoded message must re-encode to the same bytes.
#include "tests/fuzz/fuzz.h"
#include "wire/liveness.h"

namespace starling {
namespace {

void check_liveness(Bytes input) {
  const auto message = decode_liveness_hello(input);
  CHECK(message.has_value() == (input.size() == liveness_hello_bytes));
  if (!message) return;
  std::array<std::byte, 1 + liveness_hello_bytes> buffer;
  Writer out(buffer);
  encode(*message, out);
  CHECK(out.ok() && equal(out.written().subspan(1), input));
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(liveness, starling::check_liveness)
