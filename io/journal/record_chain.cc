#include "io/journal/record_chain.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>

#include "wire/aead.h"
#include "wire/base/bytes.h"
#include "wire/base/check.h"

namespace starling::order {

namespace {

constexpr std::size_t salt_bytes = 24;
constexpr std::size_t sealed_overhead = salt_bytes + gcm_tag_bytes;
constexpr std::size_t link_bytes = 8 + gcm_tag_bytes;
constexpr std::size_t wrapped_bytes = sealed_overhead + AesKey::bytes_max;

// What a sealed value is bound to.
struct Binding {
  const AesKey& key;
  std::string_view journal;
  std::uint64_t number = 0;  // 0 for the data key
};
using CipherContext = std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)>;

CipherContext begin_cipher(const Binding& binding, Bytes salt, bool encrypt) {
  const std::string input = "starling journal 1 " + std::string(as_text(salt)) +
                            std::to_string(binding.number) + " " + std::string(binding.journal);
  const Bytes secret = binding.key.bytes();
  std::array<std::byte, 32> key;
  CHECK(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
             octets(as_bytes(input).data()), input.size(), octets(key.data()), nullptr) != nullptr);
  const Nonce nonce{};
  CipherContext context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  CHECK(context && EVP_CipherInit(context.get(), EVP_aes_256_gcm(), octets(key.data()),
                                  octets(nonce.data()), encrypt ? 1 : 0) == 1);
  wipe(key);
  return context;
}

void run_cipher(const CipherContext& context, Bytes input, std::byte* output) {
  int size = 0;
  CHECK(input.empty() ||
        EVP_CipherUpdate(context.get(), octets(output), &size, octets(input.data()),
                         static_cast<int>(input.size())) == 1);
}

// The plaintext is `head` followed by `body`.
std::string seal_value(const Binding& binding, Bytes head, Bytes body) {
  std::string sealed(sealed_overhead + head.size() + body.size(), '\0');
  const MutableBytes out = std::as_writable_bytes(std::span(sealed));
  CHECK(RAND_bytes(octets(out.data()), salt_bytes) == 1);
  const CipherContext context = begin_cipher(binding, out.first(salt_bytes), true);
  run_cipher(context, head, &out[salt_bytes]);
  run_cipher(context, body, &out[salt_bytes + head.size()]);
  std::byte* const tag = out.last(gcm_tag_bytes).data();
  int size = 0;
  CHECK(EVP_CipherFinal_ex(context.get(), octets(tag), &size) == 1);
  CHECK(EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_GCM_GET_TAG, gcm_tag_bytes, tag) == 1);
  return sealed;
}

// `head` and `body` together have the size of the plaintext.
bool open_value(const Binding& binding, Bytes sealed, MutableBytes head, MutableBytes body) {
  const CipherContext context = begin_cipher(binding, sealed.first(salt_bytes), false);
  run_cipher(context, sealed.subspan(salt_bytes, head.size()), head.data());
  run_cipher(context, sealed.subspan(salt_bytes + head.size(), body.size()), body.data());
  std::array<std::byte, gcm_tag_bytes> tag;
  std::ranges::copy(sealed.last(gcm_tag_bytes), tag.begin());
  CHECK(EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_GCM_SET_TAG, gcm_tag_bytes, tag.data()) == 1);
  int size = 0;
  return EVP_CipherFinal_ex(context.get(), octets(tag.data()), &size) == 1;
}

std::vector<AesKey> wrapping_keys(const Keyring& keyring) {
  if (keyring.empty()) return {*AesKey::from(as_bytes("no gossip key is configured....."))};
  return {keyring.keys().begin(), keyring.keys().end()};
}

}  // namespace

AesKey new_data_key() {
  std::array<std::byte, AesKey::bytes_max> raw;
  CHECK(RAND_bytes(octets(raw.data()), raw.size()) == 1);
  const AesKey key = *AesKey::from(raw);
  wipe(raw);
  return key;
}

std::string wrap_data_key(const AesKey& key, const Keyring& keyring, std::string_view journal) {
  std::string wrapped;
  for (const AesKey& outer : wrapping_keys(keyring)) {
    wrapped += seal_value({outer, journal}, {}, key.bytes());
  }
  return wrapped;
}

std::optional<AesKey> unwrap_data_key(std::string_view wrapped, const Keyring& keyring,
                                      std::string_view journal) {
  if (wrapped.size() > Keyring::keys_max * wrapped_bytes) return std::nullopt;
  for (const AesKey& outer : wrapping_keys(keyring)) {
    for (Bytes rest = as_bytes(wrapped); rest.size() >= wrapped_bytes;
         rest = rest.subspan(wrapped_bytes)) {
      std::array<std::byte, AesKey::bytes_max> raw;
      const bool opened = open_value({outer, journal}, rest.first(wrapped_bytes), {}, raw);
      const std::optional<AesKey> key = AesKey::from(raw);
      wipe(raw);
      if (opened) return key;
    }
  }
  return std::nullopt;
}

bool RecordChain::add(std::uint64_t number, std::string_view sealed) {
  if (sealed.size() <= sealed_overhead + link_bytes) return false;
  std::array<std::byte, link_bytes> link;
  std::vector<std::byte> content(sealed.size() - sealed_overhead - link_bytes);
  if (!open_value({key_, journal_, number}, as_bytes(sealed), link, content)) return false;
  if (number == last_ && sealed.ends_with(as_text(last_tag_))) return true;
  Reader in(link);
  oldest_ = in.u64();
  // A break is harmless if a later record shows that the records before it were deleted.
  if (number != last_ + 1 || !equal(in.rest(), last_tag_)) records_.clear();
  records_.push_back({number, std::make_shared<const std::vector<std::byte>>(std::move(content))});
  while (records_.front().number < std::min(oldest_, number)) records_.pop_front();
  advance(number, sealed);
  return true;
}

std::optional<std::uint64_t> RecordChain::missing() const {
  if (records_.empty() || records_.front().number <= oldest_) return std::nullopt;
  return records_.front().number - 1;
}

std::vector<Journal::Record> RecordChain::take_records() {
  std::vector<Journal::Record> records(records_.begin(), records_.end());
  records_.clear();
  return records;
}

std::string RecordChain::seal(const Journal::Record& record, std::uint64_t oldest) const {
  std::array<std::byte, link_bytes> link;
  Writer out(link);
  out.u64(oldest);
  out.put(last_tag_);
  return seal_value({key_, journal_, record.number}, link, *record.content);
}

void RecordChain::advance(std::uint64_t number, std::string_view sealed) {
  last_ = number;
  std::ranges::copy(as_bytes(sealed).last(gcm_tag_bytes), last_tag_.begin());
}

}  // namespace starling::order
