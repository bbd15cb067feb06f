#include "wire/aead_ipsec_mb.h"

#include <intel-ipsec-mb.h>
#include <openssl/crypto.h>
#include <sys/mman.h>

#include <cstring>
#include <vector>

#include "wire/base/check.h"

namespace starling {
namespace {

struct FreeManager {
  void operator()(IMB_MGR* manager) const { munmap(manager, imb_get_mb_mgr_size()); }
};
using Manager = std::unique_ptr<IMB_MGR, FreeManager>;

// A manager is large and short-lived. On the heap, its pages would stay resident after it is freed.
Manager make_manager() {
  void* const pages = mmap(nullptr, imb_get_mb_mgr_size(), PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (pages == MAP_FAILED) return nullptr;
  Manager manager(imb_set_pointers_mb_mgr(pages, 0, 1));
  if (manager) init_mb_mgr_auto(manager.get(), nullptr);
  return manager;
}

// An expanded key and the routines for its key size.
struct Schedule {
  gcm_key_data data;
  aes_gcm_enc_dec_t encrypt;
  aes_gcm_enc_dec_t decrypt;
};

// The library's routines for one key size on this CPU.
struct Routines {
  aes_gcm_pre_t expand;
  aes_gcm_enc_dec_t encrypt, decrypt;
  aes_gcm_init_t begin;
  aes_gcm_enc_dec_update_t encrypt_piece, decrypt_piece;
  aes_gcm_enc_dec_finalize_t end_encryption, end_decryption;
};

// A message that is processed piece by piece.
struct Piecewise {
  gcm_key_data key;
  gcm_context_data context;
  aes_gcm_enc_dec_update_t update;
  aes_gcm_enc_dec_finalize_t end;
};

// Compares the first other.size() bytes, 8 to 16, in constant time.
bool same_tag(Bytes one, Bytes other) {
  const auto difference = [&](std::size_t at) {
    std::uint64_t a = 0, b = 0;
    std::memcpy(&a, one.data() + at, sizeof a);
    std::memcpy(&b, other.data() + at, sizeof b);
    return a ^ b;
  };
  return (difference(0) | difference(other.size() - sizeof(std::uint64_t))) == 0;
}

}  // namespace

struct IpsecMbGcm::State {
  std::vector<Schedule> schedules;
  gcm_context_data context{};
  std::array<Routines, 3> routines{};  // for keys of 16, 24 and 32 bytes

  Piecewise piecewise{};

  ~State() {
    wipe_keys();
    OPENSSL_cleanse(&piecewise, sizeof piecewise);
  }
  void wipe_keys() {
    OPENSSL_cleanse(schedules.data(), schedules.size() * sizeof(Schedule));
    OPENSSL_cleanse(&context, sizeof context);
    schedules.clear();
  }
  // Wipes the schedules before growing, because reallocation would leave key copies in freed
  // memory.
  void ensure_capacity(std::size_t keys) {
    if (keys <= schedules.capacity()) return;
    // The manager takes about 256 KB, so only its routines are kept.
    const Manager manager = make_manager();
    CHECK(manager != nullptr);
    routines = {{{manager->gcm128_pre, manager->gcm128_enc, manager->gcm128_dec,
                  manager->gcm128_init, manager->gcm128_enc_update, manager->gcm128_dec_update,
                  manager->gcm128_enc_finalize, manager->gcm128_dec_finalize},
                 {manager->gcm192_pre, manager->gcm192_enc, manager->gcm192_dec,
                  manager->gcm192_init, manager->gcm192_enc_update, manager->gcm192_dec_update,
                  manager->gcm192_enc_finalize, manager->gcm192_dec_finalize},
                 {manager->gcm256_pre, manager->gcm256_enc, manager->gcm256_dec,
                  manager->gcm256_init, manager->gcm256_enc_update, manager->gcm256_dec_update,
                  manager->gcm256_enc_finalize, manager->gcm256_dec_finalize}}};
    wipe_keys();
    schedules = std::vector<Schedule>();
    schedules.reserve(keys);
  }
};

bool IpsecMbGcm::available() {
  const Manager manager = make_manager();
  if (!manager || imb_get_errno(manager.get()) != 0) return false;
  // Without AES instructions the library emulates them, which is slower than OpenSSL.
  constexpr std::uint64_t needed = IMB_FEATURE_AESNI | IMB_FEATURE_PCLMULQDQ;
  return (manager->features & needed) == needed;
}

IpsecMbGcm::IpsecMbGcm() : state_(std::make_unique<State>()) {}
IpsecMbGcm::~IpsecMbGcm() = default;
IpsecMbGcm::IpsecMbGcm(IpsecMbGcm&&) noexcept = default;
IpsecMbGcm& IpsecMbGcm::operator=(IpsecMbGcm&&) noexcept = default;

void IpsecMbGcm::reserve(std::size_t keys) {
  std::vector<Schedule> before(state_->schedules);
  state_->ensure_capacity(keys);
  state_->schedules.assign(before.begin(), before.end());
  OPENSSL_cleanse(before.data(), before.size() * sizeof(Schedule));
}

void IpsecMbGcm::rekey(std::span<const AesKey> keys) {
  state_->wipe_keys();
  if (keys.empty()) return;
  state_->ensure_capacity(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) set_key(i, keys[i]);
}

void IpsecMbGcm::set_key(std::size_t index, const AesKey& key) {
  CHECK(index <= keys() && index < state_->schedules.capacity());
  if (index == keys()) state_->schedules.emplace_back();
  Schedule& schedule = state_->schedules[index];
  const Routines& routines = state_->routines[key.bytes().size() / 8 - 2];
  routines.expand(key.bytes().data(), &schedule.data);
  schedule.encrypt = routines.encrypt;
  schedule.decrypt = routines.decrypt;
}

std::size_t IpsecMbGcm::keys() const {
  return state_->schedules.size();
}

void IpsecMbGcm::encrypt(std::size_t key, const Nonce& nonce, Bytes associated, Bytes plain,
                         std::byte* output, std::span<std::byte, gcm_tag_bytes> tag) {
  const Schedule& schedule = state_->schedules[key];
  schedule.encrypt(&schedule.data, &state_->context, octets(output), octets(plain.data()),
                   plain.size(), octets(nonce.data()), octets(associated.data()), associated.size(),
                   octets(tag.data()), tag.size());
}

bool IpsecMbGcm::decrypt(std::size_t key, const Nonce& nonce, Bytes associated, Bytes sealed,
                         std::byte* output, Bytes tag) {
  const Schedule& schedule = state_->schedules[key];
  std::array<std::byte, gcm_tag_bytes> computed;
  schedule.decrypt(&schedule.data, &state_->context, octets(output), octets(sealed.data()),
                   sealed.size(), octets(nonce.data()), octets(associated.data()),
                   associated.size(), octets(computed.data()), computed.size());
  return same_tag(computed, tag);
}

void IpsecMbGcm::begin(GcmDirection direction, const AesKey& key, const Nonce& nonce,
                       Bytes associated) {
  const Routines& routines = state_->routines[key.bytes().size() / 8 - 2];
  Piecewise& message = state_->piecewise;
  routines.expand(key.bytes().data(), &message.key);
  routines.begin(&message.key, &message.context, octets(nonce.data()), octets(associated.data()),
                 associated.size());
  const bool encrypts = direction == GcmDirection::encrypt;
  message.update = encrypts ? routines.encrypt_piece : routines.decrypt_piece;
  message.end = encrypts ? routines.end_encryption : routines.end_decryption;
}

void IpsecMbGcm::update(MutableBytes piece) {
  Piecewise& message = state_->piecewise;
  message.update(&message.key, &message.context, octets(piece.data()), octets(piece.data()),
                 piece.size());
}

void IpsecMbGcm::end_encryption(std::span<std::byte, gcm_tag_bytes> tag) {
  Piecewise& message = state_->piecewise;
  message.end(&message.key, &message.context, octets(tag.data()), tag.size());
}

bool IpsecMbGcm::end_decryption(Bytes tag) {
  Piecewise& message = state_->piecewise;
  std::array<std::byte, gcm_tag_bytes> computed;
  message.end(&message.key, &message.context, octets(computed.data()), computed.size());
  return same_tag(computed, tag);
}

}  // namespace starling
