// Validation of the options of a sequencer's journal.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/config/options.h"

namespace starling::agent {

// The server URLs of `-journal etcd:URL,...`. Empty if the journal is a directory.
std::vector<std::string> etcd_urls(const Config& config);

// Returns the first error. No error or warning contains a URL, because it may hold a password.
std::optional<std::string> check_journal_options(const Config& config,
                                                 std::vector<std::string>& warnings);

}  // namespace starling::agent
