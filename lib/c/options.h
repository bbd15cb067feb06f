// The option table of the C API: the keys of starling_config_set(), and the settings they change.
//
// It adds the library's own keys to node::option_table. docs/reference/library.md lists them.
// Values and pure functions.
#pragma once

#include "node/member/log/level.h"
#include "node/member/policy/policy.h"
#include "node/options.h"
#include "node/state/formats.h"
#include "node/state/recovery.h"

namespace starling::capi {

struct Settings : node::Options {
  Keyring keyring;
  ClusterProtocol cluster_protocol = ClusterProtocol::serf;
  MemberlistOptions memberlist;
  std::uint32_t shards = 1;
  std::size_t message_size_limit = 4u << 20;
  bool reserve_largest_rows = true;
  bool disable_grouped_sends = false;
  std::optional<std::string> policy;  // valid text
  std::shared_ptr<const Ed25519Key> sign_key;
  std::string sign_domain;
  member::LogLevel log_level = member::LogLevel::warn;
  std::size_t event_queue_bytes = 32u << 20;

  // Derived by settings_of().
  EngineOptions engine;
  bool cell_is_automatic = false;  // the assigned name replaces "auto" in `cell`
  node::Recovered earlier;
  node::RuntimeTags saved_tags;
  std::vector<std::string> warnings;

  // Returns the bound on the listed members of other cells.
  std::uint32_t remote_max() const {
    return subscribe.empty() ? 0 : static_cast<std::uint32_t>(directory_rows_max);
  }
};

// Returns all keys, as static strings.
std::vector<std::string_view> option_keys();
// Sets one of option_keys(), or adds an element to its list. Returns why the value is invalid, or
// an empty string. The reason never contains a secret.
std::string set_option(Settings& settings, std::string_view key, std::string_view value);

}  // namespace starling::capi
