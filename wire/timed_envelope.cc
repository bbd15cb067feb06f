#include "wire/timed_envelope.h"

#include <openssl/sha.h>

#include <algorithm>

#include "wire/base/bytes.h"

namespace starling {
namespace {

using Sha256Digest = std::array<std::byte, SHA256_DIGEST_LENGTH>;

// OpenSSL 3 allocates in each call of its HKDF, HMAC and EVP digests, and a shard must not
// allocate. The deprecated functions do not.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
void hash_after_key(Bytes key, std::byte pad, Bytes message, Sha256Digest& digest) {
  std::array<std::byte, SHA256_CBLOCK> block;
  block.fill(pad);
  for (std::size_t i = 0; i < key.size(); ++i) block[i] ^= key[i];
  SHA256_CTX context;
  SHA256_Init(&context);
  SHA256_Update(&context, block.data(), block.size());
  SHA256_Update(&context, message.data(), message.size());
  SHA256_Final(reinterpret_cast<unsigned char*>(digest.data()), &context);
  wipe(block);
  wipe(std::as_writable_bytes(std::span(&context, 1)));
}
#pragma GCC diagnostic pop

// RFC 2104.
Sha256Digest hmac_sha256(const Sha256Digest& key, Bytes message) {
  Sha256Digest digest;
  hash_after_key(key, std::byte{0x36}, message, digest);
  hash_after_key(key, std::byte{0x5c}, digest, digest);
  return digest;
}

}  // namespace

AesKey derive_subkey(const AesKey& key, SubkeyId id) {
  std::array<std::byte, 32> buffer;
  Writer info(buffer);
  info.put(as_bytes("starling envelope"));
  info.u8(static_cast<std::uint8_t>(timed_version + id.group));
  info.u32(to_number(id.time));
  info.u8(1);  // HKDF's block counter
  Sha256Digest extracted = hmac_sha256({}, key.bytes());
  Sha256Digest expanded = hmac_sha256(extracted, info.written());
  const AesKey subkey = *AesKey::from(Bytes(expanded).first(key.bytes().size()));
  wipe(extracted);
  wipe(expanded);
  return subkey;
}

// The marker depends on the nonce, so that a payload at the end of a message cannot imitate it.
ContactTrailer contact_trailer(const Nonce& nonce, EnvelopeTime time) {
  ContactTrailer trailer;
  Writer out(trailer);
  out.u32(to_number(time));
  const Bytes marker = as_bytes("starling");
  for (std::size_t i = 0; i < marker.size(); ++i) trailer[sizeof time + i] = marker[i] ^ nonce[i];
  return trailer;
}

std::optional<EnvelopeTime> read_contact_trailer(const Nonce& nonce, Bytes plain) {
  if (plain.size() <= sizeof(ContactTrailer)) return std::nullopt;
  const Bytes trailer = plain.last(sizeof(ContactTrailer));
  const EnvelopeTime time{Reader(trailer, "encryption").u32()};
  if (!std::ranges::equal(trailer, contact_trailer(nonce, time))) return std::nullopt;
  return time;
}

}  // namespace starling
