// Test helpers that load the recorded vectors in tests/vectors and convert bytes to and from
// hexadecimal.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "wire/base/types.h"

namespace starling::test {

using ByteVector = std::vector<std::byte>;

// Returns a vector file such as "memberlist.json", parsed once per process. Aborts if the file is
// missing or invalid.
const nlohmann::json& load_vectors(const std::string& file_name);

// Returns the raw bytes of a file in tests/vectors.
ByteVector load_vector_file(const std::string& file_name);

// Accepts lowercase and uppercase digits, and aborts on any other character.
ByteVector from_hex(std::string_view digits);
std::string to_hex(Bytes bytes);

ByteVector to_vector(Bytes bytes);
ByteVector to_vector(std::string_view text);

}  // namespace starling::test
