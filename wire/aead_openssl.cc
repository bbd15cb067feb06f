#include "wire/aead_openssl.h"

#include <openssl/evp.h>

#include <algorithm>

#include "wire/base/check.h"

namespace starling {
namespace {

constexpr std::array<std::size_t, 3> key_sizes{16, 24, 32};

const EVP_CIPHER* cipher_for(std::size_t size) {
  switch (size) {
    case 16:
      return EVP_aes_128_gcm();
    case 24:
      return EVP_aes_192_gcm();
    default:
      return EVP_aes_256_gcm();
  }
}

// OpenSSL takes lengths as int. Stream frames are limited to far less, so an overflow is a bug.
int length_of(Bytes bytes) {
  CHECK(bytes.size() <= 0x7fffffff);
  return static_cast<int>(bytes.size());
}

void begin_message(EVP_CIPHER_CTX* context, GcmDirection direction, const Nonce& nonce,
                   Bytes associated) {
  CHECK(EVP_CipherInit_ex(context, nullptr, nullptr, nullptr, octets(nonce.data()),
                          direction == GcmDirection::encrypt) == 1);
  if (associated.empty()) return;
  int written = 0;
  CHECK(EVP_CipherUpdate(context, nullptr, &written, octets(associated.data()),
                         length_of(associated)) == 1);
}

void write_tag(EVP_CIPHER_CTX* context, std::span<std::byte, gcm_tag_bytes> tag) {
  int written = 0;
  CHECK(EVP_EncryptFinal_ex(context, octets(tag.data()), &written) == 1);
  CHECK(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, gcm_tag_bytes, tag.data()) == 1);
}

// Compares in constant time.
bool verify_tag(EVP_CIPHER_CTX* context, Bytes tag) {
  std::array<std::byte, gcm_tag_bytes> expected;
  CHECK(tag.size() <= expected.size());
  std::copy(tag.begin(), tag.end(), expected.begin());
  CHECK(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, length_of(tag), expected.data()) == 1);
  std::array<unsigned char, gcm_tag_bytes> unused_output;
  int written = 0;
  return EVP_DecryptFinal_ex(context, unused_output.data(), &written) == 1;
}

void process(EVP_CIPHER_CTX* context, Bytes input, std::byte* output) {
  if (input.empty()) return;
  int written = 0;
  CHECK(EVP_CipherUpdate(context, octets(output), &written, octets(input.data()),
                         length_of(input)) == 1);
}

}  // namespace

void OpensslGcm::FreeContext::operator()(evp_cipher_ctx_st* context) const {
  EVP_CIPHER_CTX_free(context);  // wipes the key schedule
}

void OpensslGcm::KeySlot::allocate() {
  for (std::size_t i = 0; i < key_sizes.size(); ++i) {
    contexts[i].reset(EVP_CIPHER_CTX_new());
    CHECK(contexts[i] != nullptr);
    CHECK(EVP_EncryptInit_ex(contexts[i].get(), cipher_for(key_sizes[i]), nullptr, nullptr,
                             nullptr) == 1);
  }
}

void OpensslGcm::KeySlot::set(const AesKey& key) {
  const auto size = std::ranges::find(key_sizes, key.bytes().size());
  keyed = contexts[static_cast<std::size_t>(size - key_sizes.begin())].get();
  CHECK(EVP_EncryptInit_ex(keyed, nullptr, nullptr, octets(key.bytes().data()), nullptr) == 1);
}

void OpensslGcm::reserve(std::size_t keys) {
  if (slots_.empty() && keys > 0) piecewise_.allocate();
  while (slots_.size() < keys) slots_.emplace_back().allocate();
}

void OpensslGcm::rekey(std::span<const AesKey> keys) {
  reserve(keys.size());
  // Overwrite the schedules of the previous keys.
  constexpr std::array<unsigned char, AesKey::bytes_max> zeros{};
  for (std::size_t i = 0; i < key_count_; ++i) {
    for (const Context& context : slots_[i].contexts)
      CHECK(EVP_EncryptInit_ex(context.get(), nullptr, nullptr, zeros.data(), nullptr) == 1);
  }
  key_count_ = 0;
  for (const AesKey& key : keys) set_key(key_count_, key);
}

void OpensslGcm::set_key(std::size_t index, const AesKey& key) {
  CHECK(index <= key_count_ && index < slots_.size());
  key_count_ = std::max(key_count_, index + 1);
  slots_[index].set(key);
}

void OpensslGcm::encrypt(std::size_t key, const Nonce& nonce, Bytes associated, Bytes plain,
                         std::byte* output, std::span<std::byte, gcm_tag_bytes> tag) {
  begin_message(slots_[key].keyed, GcmDirection::encrypt, nonce, associated);
  process(slots_[key].keyed, plain, output);
  write_tag(slots_[key].keyed, tag);
}

bool OpensslGcm::decrypt(std::size_t key, const Nonce& nonce, Bytes associated, Bytes sealed,
                         std::byte* output, Bytes tag) {
  begin_message(slots_[key].keyed, GcmDirection::decrypt, nonce, associated);
  process(slots_[key].keyed, sealed, output);
  return verify_tag(slots_[key].keyed, tag);
}

void OpensslGcm::begin(GcmDirection direction, const AesKey& key, const Nonce& nonce,
                       Bytes associated) {
  piecewise_.set(key);
  begin_message(piecewise_.keyed, direction, nonce, associated);
}

void OpensslGcm::update(MutableBytes piece) {
  process(piecewise_.keyed, piece, piece.data());
}

void OpensslGcm::end_encryption(std::span<std::byte, gcm_tag_bytes> tag) {
  write_tag(piecewise_.keyed, tag);
}

bool OpensslGcm::end_decryption(Bytes tag) {
  return verify_tag(piecewise_.keyed, tag);
}

}  // namespace starling
