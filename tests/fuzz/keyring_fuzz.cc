// Fuzzes the keyring file parser. The result must be a keyring that round-trips, or an error. A
// decoding error must name the file.
#include <algorithm>

#include "io/storage/state_files.h"
#include "tests/fuzz/fuzz.h"

namespace starling {
namespace {

void check_keyring(Bytes input) {
  const auto ring = node::decode_keyring(as_text(input), "F");
  if (!ring) {
    CHECK(ring.error() == "Keyring file contains no keys" ||
          ring.error().starts_with("Failed to decode keyring file: F: "));
    return;
  }
  CHECK(!ring->empty() && ring->keys().size() <= Keyring::keys_max);
  const auto again = node::decode_keyring(node::keyring_text(*ring), "F");
  CHECK(again.has_value() && std::ranges::equal(again->keys(), ring->keys()));
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(keyring, starling::check_keyring)
