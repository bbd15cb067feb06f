// What an agent starts its engine with: from the configuration, the files that it names and an
// earlier life to EngineOptions. Functions without state.
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "agent/config/config.h"
#include "agent/config/hosted_members.h"
#include "agent/snapshot/recovery.h"
#include "core/api/options.h"
#include "order/kv_file_format.h"

namespace starling::agent {

// What the configuration keeps in files of its own, or would.
struct NamedFiles {
  Tags tags;
  Keyring keyring;                         // without the configuration's own key
  std::vector<HostedSpec> hosted;          // besides the agent's own member
  std::optional<order::MapFile> map = {};  // as it was left, if it was
};
// The error is a sentence for the user.
std::expected<NamedFiles, std::string> read_named_files(const Config& config);

struct EngineInputs {
  const Config& config;
  const NamedFiles& files;
  const Recovered* earlier = nullptr;  // what the snapshot says, if there is one
  Endpoint advertise;
  std::uint16_t bind_port = 0;
  std::uint64_t seed = 0;
  Entropy entropy{};
  unsigned cores = 1;  // for `-shards auto`
};

// The error is a sentence for the user.
std::expected<EngineOptions, std::string> engine_options(const EngineInputs& in);

// As configured, or longer for an agent that hosts many members, which have more to say than one;
// it is only a limit.
Duration broadcast_timeout(const Config& config, std::size_t hosted);

}  // namespace starling::agent
