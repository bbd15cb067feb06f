// Configuration reload: lists the differences between two configurations and applies them.
//
// protocol/serf section 16.2: a reload applies only some options (see TakesEffect); the others need
// a restart. Secret values are hidden. Pure functions.
#pragma once

#include <string>
#include <vector>

#include "agent/config/options.h"

namespace starling::agent {

struct ConfigChange {
  std::string key;
  std::string before, after;
  TakesEffect takes_effect = TakesEffect::at_start;
};
// Returns e.g. "log_level: INFO -> DEBUG", with a remark if a reload does not apply the change.
std::string to_text(const ConfigChange& change);

// Returns `running` with the reloadable options taken from `fresh`.
Config reloaded(Config running, const Config& fresh);

// Returns the tags after a reload: the current tags, `now`, with the changes from the old
// configured tags, `before`, to the new ones, `fresh`. Unlike Serf, it keeps the tags that clients
// have set at run time.
Tags reloaded_tags(Tags now, const Tags& before, const Tags& fresh);

// Returns the changed options, sorted by key.
std::vector<ConfigChange> config_changes(const Config& before, const Config& after);

}  // namespace starling::agent
