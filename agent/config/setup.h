// The options that stand for a whole setup: `dev`, `bootstrap` and the join token.
//
// These functions block on the disk. Errors are messages for the user, without secrets. Any thread.
#pragma once

#include <expected>
#include <string>

#include "agent/config/options.h"
#include "core/api/options.h"

namespace starling::agent {

// This user's data directory, and the RPC socket in it.
std::string default_data_directory();
std::string private_rpc_socket();
// Returns true if RPC is the socket of a data directory in which commands do not look for it.
bool has_unusual_rpc_socket(const Config& config);
// Returns a warning about a setup that is less secure than the user may expect, or "".
std::string setup_warning(const Config& config);

// Returns the defaults that those options select, which files and flags then override. `given` has
// the files and flags. The token is from its option, its file, the environment or the data
// directory.
std::expected<Config, std::string> setup_defaults(const Config& given);

// Returns the keys to start with. `saved` are those of the keyring file, if it exists. They stay,
// because they may have been rotated.
std::expected<Keyring, std::string> setup_keys(const Config& config, const Keyring& saved);

// Saves the result of setup_keys() and the token, so that a restart needs only the data directory.
// The caller has locked the data directory. Returns a notice for the user, or "".
std::expected<std::string, std::string> save_setup(const Config& config,
                                                   const std::string& keyring_path,
                                                   const Keyring& keys);

}  // namespace starling::agent
