// The three keyring operations and their names.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::agent {

enum class KeyChange : std::uint8_t { install, use, remove };
inline constexpr std::array<KeyChange, 3> key_changes{KeyChange::install, KeyChange::use,
                                                      KeyChange::remove};

// Returns the RPC command name, such as "install-key". The query name adds the prefix "_serf_".
constexpr std::string_view to_text(KeyChange change) {
  constexpr std::array<std::string_view, 3> texts{"install-key", "use-key", "remove-key"};
  return texts[static_cast<std::size_t>(change)];
}
constexpr std::optional<KeyChange> key_change_from(std::string_view text) {
  for (const KeyChange change : key_changes) {
    if (to_text(change) == text) return change;
  }
  return std::nullopt;
}

}  // namespace starling::agent
