// Tests subkey derivation, the timed envelope and the contact trailer.
#include "wire/timed_envelope.h"

#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include "tests/support/alloc_counter.h"
#include "tests/support/vectors.h"
#include "wire/aead.h"

namespace starling::test {
namespace {

Keyring ring_of_sizes(std::initializer_list<std::size_t> sizes) {
  Keyring ring;
  for (const std::size_t size : sizes)
    EXPECT_TRUE(ring.add(*AesKey::from(ByteVector(size, std::byte{7}))));
  return ring;
}

TEST(TimedEnvelope, EqualsGcmUnderLibcryptoHkdf) {
  for (std::size_t size : {16u, 24u, 32u}) {
    const Keyring ring = ring_of_sizes({size});
    const Bytes info = as_bytes("starling envelope\x25\x01\x02\x03\x04");
    ByteVector subkey(size);
    EVP_PKEY_CTX* const hkdf = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr);
    EVP_PKEY_derive_init(hkdf);
    EVP_PKEY_CTX_set_hkdf_md(hkdf, EVP_sha256());
    EVP_PKEY_CTX_set1_hkdf_key(hkdf, octets(ring.primary().bytes().data()), static_cast<int>(size));
    EVP_PKEY_CTX_add1_hkdf_info(hkdf, octets(info.data()), static_cast<int>(info.size()));
    EXPECT_EQ(EVP_PKEY_derive(hkdf, octets(subkey.data()), &size), 1);
    EVP_PKEY_CTX_free(hkdf);

    Keyring derived;
    ASSERT_TRUE(derived.add(*AesKey::from(subkey)));
    ByteVector expected(31), sealed(31);
    Cipher(derived).seal(1, Nonce{}, as_bytes("label"), as_bytes("hi"), expected);
    expected[0] = std::byte{0x25};
    std::shift_right(expected.begin() + 15, expected.end(), 4);
    std::ranges::copy(info.last(4), expected.begin() + 15);
    Cipher(ring).seal_timed({EnvelopeTime{0x01020304}, 5}, Nonce{}, as_bytes("label"),
                            as_bytes("hi"), sealed);
    EXPECT_EQ(sealed, expected);
  }
}

TEST(TimedEnvelope, AnyChangedBitOrRemovedKeyFailsAuthentication) {
  for (const auto engine : {Cipher::Engine::best, Cipher::Engine::openssl}) {
    Cipher cipher(ring_of_sizes({16}), engine);
    ByteVector sealed(31), plain(31);
    cipher.seal_timed({EnvelopeTime{9}, 1}, Nonce{}, {}, as_bytes("hi"), sealed);
    for (std::size_t bit = 0; bit < 8 * sealed.size(); ++bit) {
      ByteVector changed = sealed;
      changed[bit / 8] ^= std::byte{1} << bit % 8;
      EXPECT_FALSE(cipher.open(changed, {}, plain)) << bit;
    }
    EXPECT_TRUE(cipher.open(sealed, {}, plain));
    cipher.rekey(ring_of_sizes({32}));
    EXPECT_FALSE(cipher.open(sealed, {}, plain));
  }
}

TEST(TimedEnvelope, ManySubkeysOpenInPlaceWithoutAllocation) {
  std::array ciphers{Cipher(ring_of_sizes({16, 32})),
                     Cipher(ring_of_sizes({32, 24, 16}), Cipher::Engine::openssl)};
  for (Cipher& cipher : ciphers) cipher.reserve(3);
  ByteVector sealed(31);
  const AllocationCounter allocations;
  for (std::uint32_t i = 0; i < 400; ++i) {
    const EnvelopeTime time{i / 4 % 40};
    ciphers[i % 2].seal_timed({time}, Nonce{}, {}, as_bytes("hi"), sealed);
    EnvelopeInfo info;
    const auto plain = ciphers[1 - i % 2].open(sealed, {}, MutableBytes(sealed).subspan(13), &info);
    ASSERT_TRUE(plain && as_text(*plain) == "hi" && info.time == time);
  }
  EXPECT_EQ(allocations.count(), 0u);
}

TEST(TimedEnvelope, ChangedVersionDoesNotHideTheContactTrailer) {
  Cipher cipher(ring_of_sizes({16}));
  Nonce nonce{};
  nonce[7] = std::byte{'g' ^ 1};  // the marker then ends in valid padding
  ByteVector plain(32), sealed(128), opened(128);
  std::ranges::copy(contact_trailer(nonce, EnvelopeTime{5}), plain.end() - sizeof(ContactTrailer));
  for (const unsigned version : {0u, 1u}) {
    const std::size_t size = cipher.seal(version, nonce, {}, plain, sealed);
    sealed[0] ^= std::byte{1};
    EnvelopeInfo info;
    ASSERT_TRUE(cipher.open(Bytes(sealed).first(size), {}, opened, &info));
    EXPECT_EQ(info.kind, EnvelopeKind::contact);
  }
}

TEST(TimedEnvelope, ContactTrailerIsValidOnlyWithItsNonce) {
  ByteVector plain(1 + sizeof(ContactTrailer));
  std::ranges::copy(contact_trailer(Nonce{}, EnvelopeTime{5}), plain.begin() + 1);
  EXPECT_EQ(read_contact_trailer(Nonce{}, plain), EnvelopeTime{5});
  EXPECT_FALSE(read_contact_trailer(Nonce{std::byte{1}}, plain));
}

}  // namespace
}  // namespace starling::test
