// The tags file: a JSON object of strings that survives restarts. protocol/serf section 16.3.
#pragma once

#include <expected>
#include <string>

#include "agent/base/member_names.h"
#include "node/member/mirror/info.h"

namespace starling::agent {

// A missing file yields no tags. The error names the file.
std::expected<Tags, std::string> read_tags_file(const std::string& path);

std::expected<void, std::string> write_tags_file(const std::string& path, const Tags& tags);

}  // namespace starling::agent
