#include "wire/aead_ipsec_mb.h"

#include <intel-ipsec-mb.h>
#include <openssl/crypto.h>

#include <cstring>
#include <vector>

#include "wire/base/check.h"

namespace starling {
namespace {

struct FreeManager {
  void operator()(IMB_MGR* manager) const { free_mb_mgr(manager); }
};
using Manager = std::unique_ptr<IMB_MGR, FreeManager>;

Manager make_manager() {
  Manager manager(alloc_mb_mgr(0));
  if (manager) init_mb_mgr_auto(manager.get(), nullptr);
  return manager;
}

// An expanded key and the routines for its key size.
struct Schedule {
  gcm_key_data data;
  aes_gcm_enc_dec_t encrypt;
  aes_gcm_enc_dec_t decrypt;
};

// Constant-time comparison.
bool same_tag(std::span<const std::byte, gcm_tag_bytes> one,
              std::span<const std::byte, gcm_tag_bytes> other) {
  std::array<std::uint64_t, 2> a, b;
  static_assert(sizeof a == gcm_tag_bytes);
  std::memcpy(&a, one.data(), sizeof a);
  std::memcpy(&b, other.data(), sizeof b);
  return ((a[0] ^ b[0]) | (a[1] ^ b[1])) == 0;
}

}  // namespace

struct IpsecMbGcm::State {
  std::vector<Schedule> schedules;
  gcm_context_data context{};
  // The manager takes about 256 KB and is needed only for key expansion. It is kept only if
  // reserve() was called, so that rekey() then does not allocate.
  Manager retained_manager;

  ~State() { wipe_keys(); }
  void wipe_keys() {
    OPENSSL_cleanse(schedules.data(), schedules.size() * sizeof(Schedule));
    OPENSSL_cleanse(&context, sizeof context);
    schedules.clear();
  }
  // Wipes the schedules before growing, because reallocation would leave key copies in freed
  // memory.
  void ensure_capacity(std::size_t keys) {
    if (keys <= schedules.capacity()) return;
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
  if (!state_->retained_manager) state_->retained_manager = make_manager();
  std::vector<Schedule> before(state_->schedules);
  state_->ensure_capacity(keys);
  state_->schedules.assign(before.begin(), before.end());
  OPENSSL_cleanse(before.data(), before.size() * sizeof(Schedule));
}

void IpsecMbGcm::rekey(std::span<const AesKey> keys) {
  state_->wipe_keys();
  if (keys.empty()) return;
  state_->ensure_capacity(keys.size());
  state_->schedules.resize(keys.size());
  Manager temporary_manager;
  if (!state_->retained_manager) temporary_manager = make_manager();
  IMB_MGR* const manager =
      state_->retained_manager ? state_->retained_manager.get() : temporary_manager.get();
  CHECK(manager != nullptr);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    Schedule& schedule = state_->schedules[i];
    const void* raw = keys[i].bytes().data();
    switch (keys[i].bytes().size()) {
      case 16:
        IMB_AES128_GCM_PRE(manager, raw, &schedule.data);
        schedule.encrypt = manager->gcm128_enc;
        schedule.decrypt = manager->gcm128_dec;
        break;
      case 24:
        IMB_AES192_GCM_PRE(manager, raw, &schedule.data);
        schedule.encrypt = manager->gcm192_enc;
        schedule.decrypt = manager->gcm192_dec;
        break;
      default:
        IMB_AES256_GCM_PRE(manager, raw, &schedule.data);
        schedule.encrypt = manager->gcm256_enc;
        schedule.decrypt = manager->gcm256_dec;
        break;
    }
  }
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
                         std::byte* output, std::span<const std::byte, gcm_tag_bytes> tag) {
  const Schedule& schedule = state_->schedules[key];
  std::array<std::byte, gcm_tag_bytes> computed;
  schedule.decrypt(&schedule.data, &state_->context, octets(output), octets(sealed.data()),
                   sealed.size(), octets(nonce.data()), octets(associated.data()),
                   associated.size(), octets(computed.data()), computed.size());
  return same_tag(computed, tag);
}

}  // namespace starling
