// Configuration files: one JSON object each. protocol/serf section 16.1.
//
// Only the first JSON value is read. Keys are case-insensitive. Unknown keys and values of the
// wrong type are errors that name the file and the key, in the wording of Serf's decoder.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "agent/config/config.h"

namespace starling::agent {

// Decodes the text of one file. If the name `file` is given, each warning starts with that name,
// and the error also lists each problem as "FILE:LINE: ...".
std::expected<PartialConfig, std::string> decode_config(std::string_view json,
                                                        const std::string& file = {});

// Reads all files in order. A directory contributes its "*.json" files, sorted by name, without
// recursion.
std::expected<std::vector<PartialConfig>, std::string> read_config_files(
    const std::vector<ConfigPath>& paths);

// Validates a file, or every file of a directory. Returns one message per invalid file.
std::vector<std::string> config_faults(const ConfigPath& path);

}  // namespace starling::agent
