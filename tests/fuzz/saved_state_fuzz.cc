// Fuzzes the saved state of the C API. The input gets a valid hash, so that mutations can pass.
#include "core/base/hash.h"
#include "lib/c/saved_state.h"
#include "tests/fuzz/fuzz.h"
#include "wire/base/bytes.h"

namespace starling {
namespace {

void check_saved_state(Bytes input) {
  std::vector<std::byte> buffer(input.size() + 8);
  Writer out(buffer);
  out.put(input);
  out.u64(hash_bytes(input, 0));
  if (const auto state = capi::decode_state(buffer)) {
    CHECK(capi::decode_state(as_bytes(capi::encode_state(*state))).value().peers == state->peers);
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(saved_state, starling::check_saved_state)
