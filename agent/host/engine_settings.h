// Builds EngineOptions from the agent's configuration, the files that it names, and the snapshot of
// the previous run. All functions are stateless; any thread.
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "agent/config/config.h"
#include "agent/config/hosted_members.h"
#include "core/api/options.h"
#include "io/storage/state_files.h"
#include "node/kv/kv_file_format.h"
#include "node/state/recovery.h"

namespace starling::agent {

// Settings that are, or can be, loaded from files named in the configuration.
struct NamedFiles {
  Tags tags;
  Keyring keyring;                         // if not empty, replaces the configured encrypt_key
  std::vector<HostedSpec> hosted;          // excludes the local member
  std::optional<kv::MapFile> map = {};     // the saved KV store, if any
  std::optional<std::string> policy = {};  // valid text
  node::RuntimeTags runtime_tags = {};     // as found in the data directory
  std::string handlers = {};               // a valid SavedRuns
  std::string reports = {};                // a SavedReports, unless it is damaged
};
// Returns the files that the agent writes.
io::StatePaths state_paths(const Config& config);
// Returns the path of the ReportFile, or "" without a data directory.
std::string report_file_path(const Config& config);
// Returns the validated text of `policy_file`, nullopt if it is not set, or an error.
std::expected<std::optional<std::string>, std::string> read_policy_file(const Config& config);
// The error is a message for the user.
std::expected<NamedFiles, std::string> read_named_files(const Config& config);

// Returns incarnation_at() of the current wall clock time.
Incarnation clock_incarnation();

// Sets the options that differ at each start of an engine: the entropy, the seed and the clock's
// incarnation.
std::expected<void, std::string> begin_run(EngineOptions& options);

struct EngineInputs {
  const Config& config;
  const NamedFiles& files;
  const node::Recovered* earlier = nullptr;  // state recovered from the snapshot, if any
  Endpoint advertise;
  std::uint16_t bind_port = 0;
  unsigned cores = 1;  // for `-shards auto`
};

// The error is a message for the user.
std::expected<EngineOptions, std::string> engine_options(const EngineInputs& in);

// Returns the configured broadcast timeout, extended if the agent hosts many members, since each of
// them adds broadcasts. A long timeout does not delay a broadcast that finishes earlier.
Duration broadcast_timeout(const Config& config, std::size_t hosted);

// Returns the tags to persist, omitting those that the agent generates itself.
Tags tags_for_file(Tags tags, const Config& config);
// The same for the data directory. `configured` is from own_tags().
node::RuntimeTags runtime_tags(const Tags& tags, Tags configured, const Config& config);

}  // namespace starling::agent
