#include "wire/aead.h"

#include <cstring>
#include <variant>

#include "wire/aead_openssl.h"
#include "wire/base/bytes.h"
#include "wire/base/check.h"
#ifdef STARLING_HAVE_IPSEC_MB
#include "wire/aead_ipsec_mb.h"
#endif

namespace starling {
namespace {

constexpr std::size_t block_bytes = 16;
constexpr std::size_t prefix_bytes = 1 + nonce_bytes;  // version and nonce
// A timed envelope ends with the time and a shorter tag, in the space of version 1's tag.
constexpr std::size_t timed_tag_bytes = gcm_tag_bytes - sizeof(EnvelopeTime);
// The subkeys of two seconds, and a spare slot.
constexpr std::size_t subkey_slots = 2 * subkey_groups + 1;
constexpr const char* layer_name = "encryption";

#ifdef STARLING_HAVE_IPSEC_MB
using AnyEngine = std::variant<OpensslGcm, IpsecMbGcm>;
#else
using AnyEngine = std::variant<OpensslGcm>;
#endif

AnyEngine make_engine([[maybe_unused]] Cipher::Engine requested) {
#ifdef STARLING_HAVE_IPSEC_MB
  if (requested != Cipher::Engine::openssl && IpsecMbGcm::available()) return IpsecMbGcm();
#endif
  return OpensslGcm();
}

std::size_t padding_for(unsigned version, std::size_t plain_bytes) {
  return version == 0 ? block_bytes - plain_bytes % block_bytes : 0;
}

// Returns the length of the PKCS#7 padding, or 0 if the padding is invalid.
std::size_t padding_of(Bytes plain) {
  if (plain.empty() || plain.size() % block_bytes != 0) return 0;
  const std::size_t count = std::to_integer<std::size_t>(plain.back());
  if (count < 1 || count > block_bytes) return 0;
  const bool uniform =
      std::ranges::all_of(plain.last(count), [&](std::byte pad) { return pad == plain.back(); });
  return uniform ? count : 0;
}

std::unexpected<WireError> failure(WireFault fault, const char* field = "") {
  return std::unexpected(WireError{layer_name, field, fault, 0});
}

struct SealedHeader {
  unsigned version = 0;
  Nonce nonce{};
  SubkeyId subkey;  // if timed()
  bool timed() const { return version >= timed_version; }
  std::size_t tag_bytes() const { return timed() ? timed_tag_bytes : gcm_tag_bytes; }
};

bool is_known_version(std::byte version) {
  return version <= std::byte{1} || is_timed_version(version);
}

inline SealedHeader header_of(Bytes prefix, Bytes suffix) {
  SealedHeader header;
  header.version = std::to_integer<unsigned>(prefix[0]);
  std::memcpy(header.nonce.data(), prefix.data() + 1, nonce_bytes);
  header.subkey = {EnvelopeTime{Reader(suffix, layer_name).u32()},
                   static_cast<std::uint8_t>(header.version % subkey_groups)};
  return header;
}

inline SealedSuffix timed_suffix(EnvelopeTime time, Bytes tag) {
  SealedSuffix suffix;
  Writer out(suffix);
  out.u32(to_number(time));
  out.put(tag.first(timed_tag_bytes));
  return suffix;
}

// Removes the padding from an authentic plaintext, and fills `info` unless it is null.
inline Decoded<Bytes> unpad(const SealedHeader& header, Bytes plain, EnvelopeInfo* info) {
  std::size_t padding = 0;
  if (header.version == 0) {
    padding = padding_of(plain);
    if (padding == 0) return failure(WireFault::mismatch, "padding");
  }
  if (plain.size() == padding) return failure(WireFault::malformed, "plaintext");
  const Bytes message = plain.first(plain.size() - padding);
  if (info == nullptr) return message;
  if (header.timed()) {
    *info = {EnvelopeKind::timed, header.subkey.time};
    return message;
  }
  // The version is not authenticated, so it must not decide where the trailer is.
  auto time = read_contact_trailer(header.nonce, plain);
  if (!time)
    time = read_contact_trailer(header.nonce, plain.first(plain.size() - padding_of(plain)));
  *info = time ? EnvelopeInfo{EnvelopeKind::contact, *time} : EnvelopeInfo{EnvelopeKind::serf};
  return message;
}

}  // namespace

// The engine holds the keys of the keyring, followed by a FIFO cache of subkeys. A subkey is
// derived into the spare slot and kept only if it authenticates a message, so forgeries evict no
// subkey.
struct Cipher::Impl {
  struct Subkey {
    SubkeyId id;
    std::size_t key = SIZE_MAX;  // index in the keyring; SIZE_MAX if the slot is unused
  };
  struct Decryption {
    const Nonce& nonce;
    Bytes associated, body, tag;
    MutableBytes plain;
  };

  struct Piecewise {
    SealedHeader header;
    SealedSuffix suffix{};
    std::optional<AesKey> key;
    std::size_t next_key = 0;  // index in the keyring
    GcmDirection direction{};
  };

  AnyEngine engine;
  std::size_t key_count = 0;
  std::size_t reserved = 0;  // keys that fit in the engine together with the subkeys
  Keyring keyring{};
  std::array<Subkey, subkey_slots> subkeys{};
  std::size_t spare = 0;
  std::size_t sending = 0, receiving = 0;  // the slots that were used last
  Piecewise piecewise{};

  void choose_key(std::size_t index) {
    const AesKey& key = keyring.keys()[index];
    piecewise.key = piecewise.header.timed() ? derive_subkey(key, piecewise.header.subkey) : key;
    piecewise.next_key = index + 1;
  }
  // Overwrites the key and its schedule, which rekey() must leave to a running message.
  void forget_key() {
    constexpr std::array<std::byte, AesKey::bytes_max> zeros{};
    piecewise.key = *AesKey::from(Bytes(zeros).first(piecewise.key->bytes().size()));
    begin_pass(GcmDirection::encrypt, {});
  }
  void begin_pass(GcmDirection direction, Bytes associated) {
    piecewise.direction = direction;
    std::visit(
        [&](auto& gcm) {
          gcm.begin(direction, *piecewise.key, piecewise.header.nonce, associated);
        },
        engine);
  }

  void reserve(std::size_t keys) {
    if (keys <= reserved) return;
    std::visit([&](auto& gcm) { gcm.reserve(keys + subkey_slots); }, engine);
    reserved = keys;
  }

  bool holds(std::size_t slot, std::size_t key, SubkeyId id) const {
    return subkeys[slot].key == key && subkeys[slot].id == id;
  }
  // Returns subkey_slots if the subkey is not cached.
  std::size_t find(std::size_t key, SubkeyId id) const {
    std::size_t slot = 0;
    while (slot < subkey_slots && !holds(slot, key, id)) ++slot;
    return slot;
  }
  void derive_spare(std::size_t key, SubkeyId id) {
    reserve(key_count);
    const AesKey subkey = derive_subkey(keyring.keys()[key], id);
    std::visit([&](auto& gcm) { gcm.set_key(key_count + spare, subkey); }, engine);
  }
  std::size_t keep_spare(std::size_t key, SubkeyId id) {
    const std::size_t slot = spare;
    subkeys[slot] = {id, key};
    spare = (slot + 1) % subkey_slots;
    subkeys[spare] = {};
    return slot;
  }
  // Returns the engine's index of a subkey of the primary key.
  std::size_t sending_key(SubkeyId id) {
    if (!holds(sending, 0, id)) sending = find(0, id);
    if (sending == subkey_slots) {
      derive_spare(0, id);
      sending = keep_spare(0, id);
    }
    return key_count + sending;
  }

  bool decrypt(std::size_t index, const Decryption& job) {
    const auto attempt = [&](auto& gcm) {
      if (gcm.decrypt(index, job.nonce, job.associated, job.body, job.plain.data(), job.tag))
        return true;
      // A failed in-place decryption has overwritten the ciphertext. GCM XORs the data with a key
      // stream, so encrypting the result with the same key restores it for the next key.
      std::array<std::byte, gcm_tag_bytes> unused;
      if (job.body.data() == job.plain.data())
        gcm.encrypt(index, job.nonce, {}, job.plain, job.plain.data(), unused);
      return false;
    };
    return std::visit(attempt, engine);
  }
  bool decrypt_with_keys(const Decryption& job) {
    for (std::size_t key = 0; key < key_count; ++key) {
      if (decrypt(key, job)) return true;
    }
    return false;
  }
  // Makes one attempt per installed key, with the cached subkeys first.
  bool decrypt_with_subkeys(SubkeyId id, const Decryption& job) {
    for (std::size_t i = 0; i < subkey_slots; ++i, receiving = (receiving + 1) % subkey_slots) {
      const Subkey& cached = subkeys[receiving];
      if (cached.id == id && cached.key < key_count && decrypt(key_count + receiving, job))
        return true;
    }
    for (std::size_t key = 0; key < key_count; ++key) {
      if (find(key, id) != subkey_slots) continue;
      derive_spare(key, id);
      if (!decrypt(key_count + spare, job)) continue;
      receiving = keep_spare(key, id);
      return true;
    }
    return false;
  }
};

Cipher::Cipher(const Keyring& keyring, Engine engine)
    : impl_(std::make_unique<Impl>(Impl{make_engine(engine)})) {
  rekey(keyring);
}
Cipher::~Cipher() = default;
Cipher::Cipher(Cipher&&) noexcept = default;
Cipher& Cipher::operator=(Cipher&&) noexcept = default;

void Cipher::reserve(std::size_t keys) {
  impl_->reserve(keys);
}

void Cipher::rekey(const Keyring& keyring) {
  std::visit([&](auto& engine) { engine.rekey(keyring.keys()); }, impl_->engine);
  impl_->key_count = keyring.keys().size();
  impl_->keyring = keyring;
  impl_->subkeys.fill({});
  impl_->spare = 0;
  impl_->piecewise.next_key = 0;  // the keys may have moved
}

bool Cipher::enabled() const {
  return impl_->key_count > 0;
}

std::string_view Cipher::engine_name() const {
  return std::visit([](const auto& engine) { return engine.name; }, impl_->engine);
}

std::size_t Cipher::sealed_size(unsigned version, std::size_t plain_bytes) {
  return plain_bytes + padding_for(version, plain_bytes) + encrypt_overhead_v1;
}

std::size_t Cipher::seal(unsigned version, const Nonce& nonce, Bytes associated, Bytes plain,
                         MutableBytes output) {
  CHECK(enabled());
  CHECK(version <= 1);
  const std::size_t size = sealed_size(version, plain.size());
  if (size > output.size()) return 0;

  const std::size_t padding = padding_for(version, plain.size());
  const MutableBytes body = output.subspan(prefix_bytes, plain.size() + padding);
  const auto tag = output.subspan(prefix_bytes + body.size()).first<gcm_tag_bytes>();
  Bytes input = plain;
  if (padding > 0) {
    if (!plain.empty()) std::memmove(body.data(), plain.data(), plain.size());
    std::ranges::fill(body.last(padding), static_cast<std::byte>(padding));
    input = body;
  }
  std::visit([&](auto& engine) { engine.encrypt(0, nonce, associated, input, body.data(), tag); },
             impl_->engine);
  output[0] = static_cast<std::byte>(version);
  std::ranges::copy(nonce, output.begin() + 1);
  return size;
}

std::size_t Cipher::seal_timed(SubkeyId subkey, const Nonce& nonce, Bytes associated, Bytes plain,
                               MutableBytes output) {
  CHECK(enabled() && subkey.group < subkey_groups);
  const std::size_t size = plain.size() + encrypt_overhead_v1;
  if (size > output.size()) return 0;
  const std::size_t key = impl_->sending_key(subkey);
  std::byte* const body = output.data() + prefix_bytes;
  std::array<std::byte, gcm_tag_bytes> tag;
  std::visit([&](auto& engine) { engine.encrypt(key, nonce, associated, plain, body, tag); },
             impl_->engine);
  output[0] = static_cast<std::byte>(timed_version + subkey.group);
  std::memcpy(output.data() + 1, nonce.data(), nonce_bytes);
  Writer(output.subspan(size - gcm_tag_bytes)).put(timed_suffix(subkey.time, tag));
  return size;
}

std::string_view encryption_error_text(const WireError& error) {
  if (std::string_view(error.layer) != "encryption") return "";
  switch (error.fault) {
    case WireFault::no_key:
      return "Remote state is encrypted and encryption is not configured";
    case WireFault::not_encrypted:
      return "Encryption is configured but remote state is not encrypted";
    case WireFault::unsupported:
      return "Unsupported encryption version";
    case WireFault::truncated:
      return "Payload is too small to decrypt";
    case WireFault::mismatch:
      return "No installed keys could decrypt the message";
    case WireFault::out_of_range:
      return stale_envelope_text;
    case WireFault::wrong_type:
      return "Message is in Serf's envelope and serf_envelope is false";
    default:
      return "";
  }
}

Decoded<Bytes> Cipher::open(Bytes sealed, Bytes associated, MutableBytes output,
                            EnvelopeInfo* info) {
  if (!enabled()) return failure(WireFault::no_key);
  if (sealed.empty()) return failure(WireFault::truncated);
  if (!is_known_version(sealed[0])) return failure(WireFault::unsupported, "version");
  const std::size_t min_bytes =
      sealed[0] == std::byte{0} ? encrypt_overhead_v0_max : encrypt_overhead_v1;
  if (sealed.size() < min_bytes) return failure(WireFault::truncated);

  const std::size_t body_bytes = sealed.size() - encrypt_overhead_v1;
  if (output.size() < body_bytes) return failure(WireFault::no_space);
  const SealedHeader header = header_of(sealed, sealed.last(gcm_tag_bytes));
  const Bytes body = sealed.subspan(prefix_bytes, body_bytes);
  const MutableBytes plain = output.first(body_bytes);
  const Impl::Decryption job{header.nonce, associated, body, sealed.last(header.tag_bytes()),
                             plain};
  if (!(header.timed() ? impl_->decrypt_with_subkeys(header.subkey, job)
                       : impl_->decrypt_with_keys(job))) {
    // Do not leave unauthenticated plaintext in the output.
    if (body.data() != plain.data()) std::ranges::fill(plain, std::byte{});
    return failure(WireFault::mismatch);
  }

  return unpad(header, plain, info);
}

SealedPrefix Cipher::begin_seal(unsigned version, const Sealing& sealing, Bytes associated) {
  CHECK(enabled() && version <= 1);
  if (sealing.kind == EnvelopeKind::timed) version = timed_version + sealing.subkey.group;
  impl_->piecewise.header = {version, sealing.nonce, sealing.subkey};
  impl_->choose_key(0);
  impl_->begin_pass(GcmDirection::encrypt, associated);
  SealedPrefix prefix{static_cast<std::byte>(version)};
  std::ranges::copy(sealing.nonce, prefix.begin() + 1);
  return prefix;
}

void Cipher::update(MutableBytes piece) {
  std::visit([&](auto& engine) { engine.update(piece); }, impl_->engine);
}

SealedSuffix Cipher::end_seal() {
  SealedSuffix tag;
  std::visit([&](auto& engine) { engine.end_encryption(tag); }, impl_->engine);
  impl_->forget_key();
  const SealedHeader& header = impl_->piecewise.header;
  return header.timed() ? timed_suffix(header.subkey.time, tag) : tag;
}

Decoded<void> Cipher::begin_open(const SealedPrefix& prefix, const SealedSuffix& suffix,
                                 Bytes associated) {
  if (!enabled()) return failure(WireFault::no_key);
  if (!is_known_version(prefix[0])) return failure(WireFault::unsupported, "version");
  impl_->piecewise.header = header_of(prefix, suffix);
  impl_->piecewise.suffix = suffix;
  impl_->choose_key(0);
  impl_->begin_pass(GcmDirection::decrypt, associated);
  return {};
}

Decoded<bool> Cipher::end_pass(Bytes associated) {
  Impl::Piecewise& message = impl_->piecewise;
  const bool restored = message.direction == GcmDirection::encrypt;
  const Bytes tag = Bytes(message.suffix).last(message.header.tag_bytes());
  if (!restored &&
      std::visit([&](auto& engine) { return engine.end_decryption(tag); }, impl_->engine))
    return true;
  const bool is_last = message.next_key >= impl_->key_count;
  if (restored || is_last) impl_->forget_key();
  if (is_last) return failure(WireFault::mismatch);
  // As in Impl::decrypt(), encryption with the wrong key restores the ciphertext.
  if (restored) impl_->choose_key(message.next_key);
  impl_->begin_pass(restored ? GcmDirection::decrypt : GcmDirection::encrypt, associated);
  return false;
}

Decoded<std::size_t> Cipher::end_open(Bytes tail, EnvelopeInfo& info) {
  impl_->forget_key();
  const Decoded<Bytes> unpadded = unpad(impl_->piecewise.header, tail, &info);
  if (!unpadded) return std::unexpected(unpadded.error());
  return tail.size() - unpadded->size();
}

}  // namespace starling
