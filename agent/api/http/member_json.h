// Serializes members as JSON for HTTP and the CLI, with the fields of `serf members -format json`.
//
// The functions append directly to a string, because long member lists are built from them.
#pragma once

#include <string>
#include <string_view>

#include <nlohmann/json_fwd.hpp>

#include "agent/base/member_names.h"
#include "node/member/mirror/info.h"

namespace starling::agent {

// Appends the same text as json_quote().
void append_json(std::string& out, std::string_view text);
// Appends `"KEY": "TEXT"`, or `"KEY_base64": "BASE64"` if `bytes` is not valid UTF-8.
void append_json_bytes(std::string& out, std::string_view key, std::string_view bytes);
// {"name": ..., "addr": ..., "port": ..., "tags": {...}, "status": ..., "protocol": {...}}
void append_json(std::string& out, const MemberView& member);
// The same object. If `indented`, it has the layout of an element of Serf's member list.
void append_json(std::string& out, const MemberInfo& member, bool indented);

// Serializes `value` on one line. Invalid UTF-8 is replaced with U+FFFD.
std::string line_of(const nlohmann::ordered_json& value);

// Returns the value of tag `key` in encoded tags, or "" if the tag is absent.
std::string_view tag_in(std::string_view encoded, std::string_view key);

}  // namespace starling::agent
