// Converts wire bytes to human-readable JSON values. Pure functions; any thread.
//
// Keys keep insertion order. Input is untrusted: text that is not UTF-8 or contains control
// characters is shown as {"hex": "..."}.
#pragma once

#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "wire/base/types.h"

namespace starling::agent::decode {

using Json = nlohmann::ordered_json;

// Longer lists are truncated and the omitted items counted, to bound memory.
inline constexpr std::size_t listed_max = 65'536;

std::string to_hex(Bytes bytes);
// Accepts both cases and skips white space and colons. Returns nullopt for any other input.
std::optional<std::vector<std::byte>> parse_hex(std::string_view digits);

Json text_value(std::string_view text);
// Returns "10.0.0.1", or {"text", "hex"} for an IPv4-mapped address, or {"hex"} for an invalid
// size.
Json address_value(Bytes address);
// {"bytes": N, "text" or "hex": ...}
Json payload_value(Bytes payload);

// Appends without checking for a duplicate key, because objects from the wire may be large.
void append_pair(Json& object, std::string key, Json value);

// {"layer", "field", "fault", "offset"}
Json fault_value(const WireError& fault);

// Returns whether the first byte starts a msgpack map.
bool starts_map(Bytes value);

}  // namespace starling::agent::decode
