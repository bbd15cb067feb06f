#include "wire/ed25519.h"

#include <openssl/evp.h>

#include "wire/base/check.h"

namespace starling {
namespace {

const unsigned char* ed25519_input(Bytes bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

}  // namespace

void Ed25519Key::Free::operator()(evp_pkey_st* key) const {
  EVP_PKEY_free(key);
}

Ed25519Key::Ed25519Key(evp_pkey_st* key) : key_(key) {
  std::size_t size = public_key_.size();
  CHECK(key != nullptr);
  CHECK(EVP_PKEY_get_raw_public_key(key, reinterpret_cast<unsigned char*>(public_key_.data()),
                                    &size) == 1);
}

std::optional<Ed25519Key> Ed25519Key::from_secret(Bytes secret) {
  if (secret.size() != sizeof(Raw)) return std::nullopt;
  return Ed25519Key(EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, ed25519_input(secret),
                                                 secret.size()));
}

std::optional<Ed25519Key> Ed25519Key::from_public(Bytes public_key) {
  if (public_key.size() != sizeof(Raw)) return std::nullopt;
  return Ed25519Key(EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr,
                                                ed25519_input(public_key), public_key.size()));
}

Ed25519Key::Signature Ed25519Key::sign(Bytes message) const {
  EVP_MD_CTX* const context = EVP_MD_CTX_new();
  CHECK(context != nullptr);
  Signature signature;
  std::size_t size = signature.size();
  CHECK(EVP_DigestSignInit(context, nullptr, nullptr, nullptr, key_.get()) == 1);
  CHECK(EVP_DigestSign(context, reinterpret_cast<unsigned char*>(signature.data()), &size,
                       ed25519_input(message), message.size()) == 1);
  EVP_MD_CTX_free(context);
  return signature;
}

bool Ed25519Key::verifies(Bytes message, Bytes signature) const {
  EVP_MD_CTX* const context = EVP_MD_CTX_new();
  CHECK(context != nullptr);
  const bool valid = EVP_DigestVerifyInit(context, nullptr, nullptr, nullptr, key_.get()) == 1 &&
                     EVP_DigestVerify(context, ed25519_input(signature), signature.size(),
                                      ed25519_input(message), message.size()) == 1;
  EVP_MD_CTX_free(context);
  return valid;
}

}  // namespace starling
