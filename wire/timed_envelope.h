// The formats that add an authenticated time to encrypted messages; see protocol/envelope.
//
// Values and pure functions. Nothing allocates.
#pragma once

#include <algorithm>
#include <array>
#include <optional>

#include "wire/base/types.h"
#include "wire/keyring.h"

namespace starling {

inline constexpr std::size_t nonce_bytes = 12;
using Nonce = std::array<std::byte, nonce_bytes>;

// Seconds since 1970 in the sender's cluster time (core/state/cluster_clock.h).
enum class EnvelopeTime : std::uint32_t {};
constexpr std::uint32_t to_number(EnvelopeTime time) {
  return static_cast<std::uint32_t>(time);
}

enum class EnvelopeKind : std::uint8_t {
  plain,    // not encrypted
  serf,     // memberlist's encryption, which has no time
  contact,  // memberlist's encryption, with a time after the message, where Serf peers ignore it
  timed,    // encrypted with a subkey that depends on the time
};

// The authenticated properties of a received envelope.
struct EnvelopeInfo {
  EnvelopeKind kind = EnvelopeKind::plain;
  EnvelopeTime time{};  // valid if has_time()
  bool has_time() const { return kind >= EnvelopeKind::contact; }
};

// Selects the envelopes that a receiver accepts. The default accepts all.
struct EnvelopeFilter {
  bool serf = true;
  bool timed = true;
  // A time must be at most `behind_s` before one of `times`, or `ahead_s` after it.
  static constexpr std::size_t times_max = 9;
  std::array<EnvelopeTime, times_max> times{};
  std::uint32_t behind_s = UINT32_MAX, ahead_s = UINT32_MAX;

  bool is_near(EnvelopeTime time, EnvelopeTime current) const {
    return time < current ? to_number(current) - to_number(time) <= behind_s
                          : to_number(time) - to_number(current) <= ahead_s;
  }
  bool is_stale(const EnvelopeInfo& info) const {
    return info.has_time() &&
           std::ranges::none_of(times, [&](EnvelopeTime each) { return is_near(info.time, each); });
  }
  // Returns the reason for a rejection, or nullopt.
  std::optional<WireError> check(const EnvelopeInfo& info) const {
    if (is_stale(info)) return WireError{"encryption", "time", WireFault::out_of_range, 0};
    if (info.kind == EnvelopeKind::serf && !serf)
      return WireError{"encryption", "time", WireFault::wrong_type, 0};
    if (info.kind == EnvelopeKind::timed && !timed)
      return WireError{"encryption", "version", WireFault::unsupported, 0};
    return std::nullopt;
  }
};

// The error response to a stale stream. The dialing side compares it, so it must not change.
inline constexpr std::string_view stale_envelope_text =
    "Message's time is outside replay_window: it is a replay, or the clocks differ";

// The first byte of a timed envelope is timed_version plus the subkey's group.
inline constexpr std::uint8_t timed_version = 32, subkey_groups = 8;
constexpr bool is_timed_version(std::byte first) {
  return first >= std::byte{timed_version} && first < std::byte{timed_version + subkey_groups};
}

struct SubkeyId {
  EnvelopeTime time{};
  std::uint8_t group = 0;  // below subkey_groups
  friend bool operator==(const SubkeyId&, const SubkeyId&) = default;
};

// Returns a subkey of the same size as `key`, derived with HKDF-SHA256 (RFC 5869).
AesKey derive_subkey(const AesKey& key, SubkeyId id);

// The parameters for encrypting one message. A nonce alone selects Serf's envelope.
struct Sealing {
  Sealing(const Nonce& its_nonce, EnvelopeKind its_kind = EnvelopeKind::serf,  // NOLINT: implicit
          SubkeyId its_subkey = {})
      : nonce(its_nonce), kind(its_kind), subkey(its_subkey) {}
  Nonce nonce;
  EnvelopeKind kind;
  SubkeyId subkey;  // a contact envelope uses only the time
};

// The last bytes of a contact envelope's plaintext.
using ContactTrailer = std::array<std::byte, 12>;
ContactTrailer contact_trailer(const Nonce& nonce, EnvelopeTime time);
// Returns the time in the trailer of `plain`, or nullopt if it has no trailer.
std::optional<EnvelopeTime> read_contact_trailer(const Nonce& nonce, Bytes plain);

}  // namespace starling
