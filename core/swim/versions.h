// Checks on the version numbers that members claim (protocol/memberlist section 7).
//
// Pure values; a VersionCheck belongs to whoever runs one push/pull exchange.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <optional>

#include "wire/base/types.h"
#include "wire/messages.h"

namespace starling {

constexpr std::size_t versions_bytes = 6;

// Versions::abilities, bit by bit. Go reads six numbers and passes on in gossip what it received;
// only its push/pull cuts the seventh off. Such a member is taken for one of Go's until it is heard
// of otherwise.
inline constexpr std::uint8_t ability_extensions = 1;  // understands wire/extension.h
inline constexpr std::uint8_t ability_heartbeats =
    2;  // looks after others, see rounds/successors.h
constexpr bool speaks_extensions(const Versions& versions) {
  return (versions.abilities & ability_extensions) != 0;
}
// Whether they are the same to Go.
inline bool same_protocols(const Versions& one, const Versions& other) {
  return std::memcmp(&one, &other, versions_bytes) == 0;
}

// The numbers in wire order, of which there must be six. Those after the seventh are ignored.
inline Versions versions_in(Bytes wire) {
  static_assert(offsetof(Versions, abilities) == versions_bytes);
  Versions versions;
  std::memcpy(static_cast<void*>(&versions), wire.data(), versions_bytes);
  if (wire.size() > versions_bytes)
    versions.abilities = std::to_integer<std::uint8_t>(wire[versions_bytes]);
  return versions;
}

struct VersionNumbers {
  std::array<std::byte, versions_bytes + 1> all{};
  std::size_t count = 0;
  operator Bytes() const { return Bytes(all).first(count); }  // NOLINT: its bytes are what it is
};
inline VersionNumbers write_versions(const Versions& versions) {
  VersionNumbers numbers{.count = versions_bytes + (versions.abilities != 0 ? 1 : 0)};
  std::ranges::copy(encode_versions(versions), numbers.all.begin());
  numbers.all.back() = std::byte{versions.abilities};
  return numbers;
}

// Section 7.1: whether an alive message with this Vsn may be processed. Vectors of fewer than
// three bytes pass.
inline bool versions_sane(Bytes wire) {
  if (wire.size() < 3) return true;
  const auto minimum = std::to_integer<std::uint8_t>(wire[0]);
  const auto maximum = std::to_integer<std::uint8_t>(wire[1]);
  return minimum != 0 && maximum != 0 && minimum <= maximum;
}

// Section 7.2, fed entry by entry in any order: every current version must lie in the range that
// all alive entries understand. Constant size: it keeps the narrowest range and the extremes of
// what is spoken.
//
// Go compares the peer's members with all of its own. Here they are compared with ourselves: who
// does not overlap with us gets no row (see versions_overlap), and a peer looks through our state
// in the same way. So nobody stops the exchanges of others by what he claims to speak.
class VersionCheck {
 public:
  // One entry of the peer's list. A Vsn shorter than six bytes counts as speaking version 0. A
  // member that is gone speaks nothing.
  void add_remote(std::int64_t state, Bytes wire) {
    if (state == static_cast<std::int64_t>(MemberState::dead) ||
        state == static_cast<std::int64_t>(MemberState::left)) {
      return;
    }
    const auto number = [&](std::size_t at) { return std::to_integer<std::uint8_t>(wire[at]); };
    if (state == 0 && wire.size() >= 5) {
      protocol_.understands(number(0), number(1));
      delegate_.understands(number(3), number(4));
    }
    const bool complete = wire.size() >= versions_bytes;
    protocol_.speaks(complete ? number(2) : std::uint8_t{0});
    delegate_.speaks(complete ? number(5) : std::uint8_t{0});
  }
  // A member that we know to be alive.
  void add_alive(const Versions& versions) {
    protocol_.understands(versions.protocol_min, versions.protocol_max);
    delegate_.understands(versions.delegate_min, versions.delegate_max);
    protocol_.speaks(versions.protocol_current);
    delegate_.speaks(versions.delegate_current);
  }

  // False: the exchange fails and nothing more is merged.
  bool compatible() const { return protocol_.compatible() && delegate_.compatible(); }

 private:
  struct Space {
    std::uint8_t minimum_max = 0, maximum_min = 255;  // the range all alive entries understand
    std::uint8_t current_min = 255, current_max = 0;  // what all entries speak

    void understands(std::uint8_t minimum, std::uint8_t maximum) {
      minimum_max = std::max(minimum_max, minimum);
      maximum_min = std::min(maximum_min, maximum);
    }
    void speaks(std::uint8_t current) {
      current_min = std::min(current_min, current);
      current_max = std::max(current_max, current);
    }
    bool compatible() const {
      const bool nothing_spoken = current_min > current_max;
      return nothing_spoken || (current_min >= minimum_max && current_max <= maximum_min);
    }
  };

  Space protocol_;
  Space delegate_;
};

// Whether two members understand each other.
inline bool versions_overlap(const Versions& one, const Versions& other) {
  VersionCheck check;
  check.add_alive(one);
  check.add_alive(other);
  return check.compatible();
}

}  // namespace starling
