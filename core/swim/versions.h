// Checks on the protocol versions that members advertise (protocol/memberlist section 7).
//
// All types are plain values. Each push/pull exchange has its own VersionCheck.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string_view>

#include "wire/base/types.h"
#include "wire/messages.h"

namespace starling {

constexpr std::size_t versions_bytes = 6;

// The bits of Versions::abilities. A member without any is a Serf peer.
inline constexpr std::uint8_t ability_extensions = 1;  // supports wire/extension.h
// Sends heartbeats to its ring successors, see detector/successors.h.
inline constexpr std::uint8_t ability_heartbeats = 2;
// The member's node receives sender logs; see core/events/sender_logs.h.
inline constexpr std::uint8_t ability_logs = 4;
// The member represents its node in the tree of the sender logs.
inline constexpr std::uint8_t ability_log_relay = 8;
// Must receive each datagram in a send of its own; see EngineOptions::ungrouped.
inline constexpr std::uint8_t ability_ungrouped = 16;
// The member's node does not run an optional service (ServiceOptions).
inline constexpr std::uint8_t ability_lacks_kv = 32, ability_lacks_ordering = 64;
// Accepts the timed envelope; see protocol/envelope.
inline constexpr std::uint8_t ability_timed_envelope = 128;
constexpr bool speaks_extensions(const Versions& versions) {
  return (versions.abilities & ability_extensions) != 0;
}
// Returns whether the member is a starling peer with none of the ability_lacks bits in `lacks`.
constexpr bool has_service(const Versions& versions, std::uint8_t lacks) {
  return speaks_extensions(versions) && (versions.abilities & lacks) == 0;
}
// Compares only the six numbers that memberlist reads.
inline bool same_protocols(const Versions& one, const Versions& other) {
  return std::memcmp(&one, &other, versions_bytes) == 0;
}

// Decodes the version numbers. `wire` must have at least six bytes; any further ones are
// ignored.
inline Versions versions_in(Bytes wire, std::uint8_t abilities = 0) {
  static_assert(offsetof(Versions, abilities) == versions_bytes);
  Versions versions{.abilities = abilities};
  std::memcpy(static_cast<void*>(&versions), wire.data(), versions_bytes);
  return versions;
}

// The result of encode_versions().
using VersionNumbers = std::array<std::byte, versions_bytes>;

// Section 7.1: returns true if an alive message with this Vsn may be processed. A Vsn of fewer than
// three bytes passes.
inline bool versions_sane(Bytes wire) {
  if (wire.size() < 3) return true;
  const auto minimum = std::to_integer<std::uint8_t>(wire[0]);
  const auto maximum = std::to_integer<std::uint8_t>(wire[1]);
  return minimum != 0 && maximum != 0 && minimum <= maximum;
}

// The check of section 7.2: every current version must be in the range that all alive entries
// support. Entries can be added in any order. The state has constant size: the narrowest supported
// range, and the lowest and highest current version.
//
// memberlist compares the peer's members with all members that it knows. Starling compares them
// with the local node only. An incompatible member never gets a row (see versions_overlap), and the
// peer checks this node's state likewise. One member therefore cannot block the exchanges of other
// nodes by advertising unusual versions.
class VersionCheck {
 public:
  // Adds an entry of the peer's node list. A Vsn shorter than six bytes counts as current version
  // 0. Dead and left members are ignored.
  void add_remote(std::int64_t state, Bytes wire) {
    if (state == static_cast<std::int64_t>(MemberState::dead) ||
        state == static_cast<std::int64_t>(MemberState::left)) {
      return;
    }
    const auto number = [&](std::size_t at) { return std::to_integer<std::uint8_t>(wire[at]); };
    if (state == 0 && wire.size() >= 5) {
      protocol_.add_supported(number(0), number(1));
      delegate_.add_supported(number(3), number(4));
    }
    const bool complete = wire.size() >= versions_bytes;
    protocol_.add_current(complete ? number(2) : std::uint8_t{0});
    delegate_.add_current(complete ? number(5) : std::uint8_t{0});
  }
  // Adds a member that is locally known to be alive.
  void add_alive(const Versions& versions) {
    protocol_.add_supported(versions.protocol_min, versions.protocol_max);
    delegate_.add_supported(versions.delegate_min, versions.delegate_max);
    protocol_.add_current(versions.protocol_current);
    delegate_.add_current(versions.delegate_current);
  }

  // If this returns false, the exchange fails and nothing more is merged.
  bool compatible() const { return protocol_.compatible() && delegate_.compatible(); }
  // Describes the mismatch between the peer's entries and `own`. Call only if !compatible().
  std::string_view mismatch(const Versions& own) const {
    if (delegate_.compatible()) return "incompatible memberlist protocol version";
    if (delegate_.current_min > 0 || own.delegate_min == 0) return "incompatible delegate version";
    return "the peer uses delegate version 0 (plain memberlist, not Serf)";
  }

 private:
  struct VersionRanges {
    std::uint8_t minimum_max = 0, maximum_min = 255;  // the range that all alive entries support
    std::uint8_t current_min = 255, current_max = 0;  // the range of current versions

    void add_supported(std::uint8_t minimum, std::uint8_t maximum) {
      minimum_max = std::max(minimum_max, minimum);
      maximum_min = std::min(maximum_min, maximum);
    }
    void add_current(std::uint8_t current) {
      current_min = std::min(current_min, current);
      current_max = std::max(current_max, current);
    }
    bool compatible() const {
      const bool no_entries = current_min > current_max;
      return no_entries || (current_min >= minimum_max && current_max <= maximum_min);
    }
  };

  VersionRanges protocol_;
  VersionRanges delegate_;
};

// Returns true if each member supports the other's current versions.
inline bool versions_overlap(const Versions& one, const Versions& other) {
  VersionCheck check;
  check.add_alive(one);
  check.add_alive(other);
  return check.compatible();
}

// Returns true for a further hosted member of a starling node.
constexpr bool is_hosted_member(const Versions& versions) {
  return (versions.abilities & (ability_logs | ability_log_relay)) == ability_logs;
}

}  // namespace starling
