#include "node/order/token.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>

#include <utility>

#include "wire/base/bytes.h"
#include "wire/base/check.h"

namespace starling::order {

namespace {

constexpr std::string_view key_label = "starling token 1";
constexpr std::string_view name_label = "starling token name 1";
constexpr std::size_t digest_bytes = 32;
using TokenDigest = std::array<std::byte, digest_bytes>;

const unsigned char* raw(Bytes bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

TokenDigest hmac_of(Bytes key, std::string_view label) {
  TokenDigest digest;
  std::size_t size = 0;
  CHECK(EVP_Q_mac(nullptr, "HMAC", nullptr, "SHA256", nullptr, key.data(), key.size(),
                  raw(as_bytes(label)), label.size(),
                  reinterpret_cast<unsigned char*>(digest.data()), digest.size(),
                  &size) != nullptr);
  CHECK(size == digest.size());
  return digest;
}
// A one-byte key id that usually differs between keys and does not reveal the key.
std::uint8_t name_of(Bytes key) {
  return std::to_integer<std::uint8_t>(hmac_of(key, name_label)[0]);
}

// The context keeps the key, so that a token costs no key schedule.
evp_mac_ctx_st* mac_with(Bytes gossip_key) {
  EVP_MAC* const algorithm = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
  CHECK(algorithm != nullptr);
  evp_mac_ctx_st* const context = EVP_MAC_CTX_new(algorithm);
  EVP_MAC_free(algorithm);  // the context holds a reference
  CHECK(context != nullptr);
  std::array<char, 7> digest{"SHA256"};
  const std::array<OSSL_PARAM, 2> parameters{
      OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest.data(), 0),
      OSSL_PARAM_construct_end()};
  TokenDigest key = hmac_of(gossip_key, key_label);
  CHECK(EVP_MAC_init(context, reinterpret_cast<const unsigned char*>(key.data()), key.size(),
                     parameters.data()) == 1);
  wipe(key);
  return context;
}

TokenDigest hmac_of(evp_mac_ctx_st* context, Bytes message) {
  TokenDigest digest;
  std::size_t size = 0;
  CHECK(EVP_MAC_init(context, nullptr, 0, nullptr) == 1);  // reuses the key
  CHECK(EVP_MAC_update(context, raw(message), message.size()) == 1);
  CHECK(EVP_MAC_final(context, reinterpret_cast<unsigned char*>(digest.data()), &size,
                      digest.size()) == 1);
  return digest;
}

TokenDigest digest_of(EVP_MD_CTX* context, TokenKeys::Purpose purpose, const BatchStamp& stamp,
                      Bytes content, std::optional<PayloadDigest> known = {}) {
  const bool large = needs_digest(content);
  if (large) {
    if (!known) known = PayloadHasher().add(content).finish();
    content = *known;
  }
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer prefix(buffer);
  prefix.u8(static_cast<std::uint8_t>(std::to_underlying(purpose) + (large ? 128 : 0)));
  put_sized(as_bytes(stamp.leader), prefix);
  put_sized(as_bytes(stamp.topics), prefix);
  TokenDigest digest;
  CHECK(prefix.ok());
  CHECK(EVP_DigestInit_ex2(context, nullptr, nullptr) == 1);  // saves looking up the algorithm
  for (const Bytes part : {prefix.written(), content}) {
    CHECK(EVP_DigestUpdate(context, part.data(), part.size()) == 1);
  }
  CHECK(EVP_DigestFinal_ex(context, reinterpret_cast<unsigned char*>(digest.data()), nullptr) == 1);
  return digest;
}

}  // namespace

void TokenKeys::Free::operator()(evp_md_ctx_st* context) const {
  EVP_MD_CTX_free(context);
}
void TokenKeys::Free::operator()(evp_mac_ctx_st* context) const {
  EVP_MAC_CTX_free(context);  // wipes the key
}

SigningKey SigningKey::generate() {
  EVP_PKEY* const key = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
  CHECK(key != nullptr);
  SigningKey generated;
  std::size_t size = generated.secret.size();
  CHECK(EVP_PKEY_get_raw_private_key(key, reinterpret_cast<unsigned char*>(generated.secret.data()),
                                     &size) == 1);
  generated.open = Ed25519Key::from_secret(generated.secret)->public_key();
  EVP_PKEY_free(key);
  return generated;
}

TokenKeys::TokenKeys(const Keyring& keyring) : digest_(EVP_MD_CTX_new()) {
  CHECK(digest_ != nullptr && EVP_DigestInit_ex2(digest_.get(), EVP_sha256(), nullptr) == 1);
  rekey(keyring);
}
TokenKeys::~TokenKeys() = default;
TokenKeys::TokenKeys(TokenKeys&&) noexcept = default;
TokenKeys& TokenKeys::operator=(TokenKeys&&) noexcept = default;

void TokenKeys::rekey(const Keyring& keyring) {
  secrets_.clear();
  const auto add = [&](Bytes key) {
    secrets_.push_back({.name = name_of(key), .mac = decltype(Secret::mac)(mac_with(key))});
  };
  for (const AesKey& key : keyring.keys()) add(key.bytes());
  if (keyring.empty()) add(as_bytes("no key"));
}

bool TokenKeys::sign_with(Bytes secret) {
  auto key = Ed25519Key::from_secret(secret);
  if (!key) return false;
  const std::uint8_t name = name_of(key->public_key());
  signer_ = Signer{.name = name, .key = std::move(*key)};
  return true;
}

Token TokenKeys::make(Purpose purpose, const BatchStamp& stamp, Bytes content) {
  const TokenDigest message = digest_of(digest_.get(), purpose, stamp, content);
  Token token;
  if (!signer_) {
    const TokenDigest digest = hmac_of(secrets_[0].mac.get(), message);
    token.key = secrets_[0].name;
    token.size = token_bytes;
    std::ranges::copy(Bytes(digest).first(token_bytes), token.bytes.begin());
    return token;
  }
  std::ranges::copy(signer_->key.sign(message), token.bytes.begin());
  token.key = signer_->name;
  token.size = signature_bytes;
  return token;
}

bool TokenKeys::check(Purpose purpose, const BatchStamp& stamp, Bytes content,
                      const SequencerTrust& trust, const std::optional<PayloadDigest>& known) {
  const TokenDigest message = digest_of(digest_.get(), purpose, stamp, content, known);
  if (stamp.token.size() == signature_bytes) {
    return std::ranges::any_of(trust.keys, [&](const Ed25519Key* key) {
      return name_of(key->public_key()) == stamp.key && key->verifies(message, stamp.token);
    });
  }
  return trust.hmac && stamp.token.size() == token_bytes &&
         std::ranges::any_of(secrets_, [&](const Secret& secret) {
           if (secret.name != stamp.key) return false;
           const TokenDigest digest = hmac_of(secret.mac.get(), message);
           return CRYPTO_memcmp(digest.data(), stamp.token.data(), token_bytes) == 0;
         });
}

}  // namespace starling::order
