// The option table of the C API: the keys of starling_config_set(), and the settings they change.
//
// A key that the agent also has means the same. docs/reference/library.md lists the keys. Values
// and pure functions.
#pragma once

#include <span>

#include "core/api/options.h"
#include "node/kv/lww_map.h"
#include "node/member/log/level.h"
#include "node/member/mirror/info.h"
#include "node/member/policy/policy.h"

namespace starling::capi {

struct Settings {
  EngineOptions engine;
  std::string bind, advertise;
  member::Tags tags;
  member::Tags option_tags;  // set by options such as "detect"; `tags` override them

  std::vector<std::string> start_join, retry_join;
  std::vector<Endpoint> earlier_peers;
  Duration retry_interval = std::chrono::seconds(30);
  bool replay_on_join = false;
  bool auto_rejoin = true;
  bool resolve_name_conflicts = true;
  bool key_queries = true;
  std::optional<std::string> policy;  // valid text
  std::shared_ptr<const Ed25519Key> sign_key;
  std::string sign_domain;

  member::LogLevel log_level = member::LogLevel::warn;
  std::size_t event_queue_bytes = 32u << 20;

  kv::LwwMap::Limits kv;
  std::vector<std::string> order_verified;
  Duration order_gap_time = std::chrono::seconds(30);
  std::size_t order_retention = 16u << 20;
};

struct Option {
  std::string_view key;
  // Returns why the value is invalid, or an empty string. The reason never contains a secret.
  std::string (*apply)(Settings& settings, std::string_view value);
};

// Returns all options, in the order in which they must be applied.
std::span<const Option> options();

}  // namespace starling::capi
