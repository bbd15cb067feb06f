// Fuzzes the timed envelope and its subkey cache. Input must not authenticate, and must survive
// encryption with the subkey that its first bytes select.
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/aead.h"

namespace starling {
namespace {

Cipher cipher_with_two_keys(Cipher::Engine engine, std::size_t primary_bytes) {
  Keyring ring;
  for (const std::size_t size : {primary_bytes, 48 - primary_bytes})
    CHECK(ring.add(*AesKey::from(std::vector<std::byte>(size))).has_value());
  return Cipher(ring, engine);
}

void check_timed_envelope(Bytes input) {
  static std::array ciphers{cipher_with_two_keys(Cipher::Engine::best, 16),
                            cipher_with_two_keys(Cipher::Engine::openssl, 32)};
  Cipher& sender = ciphers[input.size() % 2];
  Cipher& receiver = ciphers[1 - input.size() % 2];
  std::vector<std::byte> plain(input.size()), sealed(input.size() + encrypt_overhead_v1);
  // The associated data depends on the tag, so the fuzzer cannot copy a tag from a comparison.
  CHECK(!receiver.open(input, input, plain).has_value());
  if (const auto time = read_contact_trailer(Nonce{}, input))
    CHECK(equal(input.last(sizeof(ContactTrailer)), contact_trailer(Nonce{}, *time)));
  if (input.size() < 2) return;
  const SubkeyId subkey{EnvelopeTime{std::to_integer<std::uint32_t>(input[1])},
                        std::to_integer<std::uint8_t>(input[0] & std::byte{subkey_groups - 1})};
  CHECK(sender.seal_timed(subkey, Nonce{}, {}, input, sealed) == sealed.size());
  EnvelopeInfo info;
  const auto opened = receiver.open(sealed, {}, plain, &info);
  CHECK(opened.has_value() && equal(*opened, input) && info.time == subkey.time);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(timed_envelope, starling::check_timed_envelope)
