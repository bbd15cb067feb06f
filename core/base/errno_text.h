// Error messages for errno values.
#pragma once

#include <cstring>
#include <string>

namespace starling {

// Returns the system's description of `error_number`, or "error N" for an unknown value. The first
// letter is lowercased, as in starling's other errors, unless it begins an acronym. Thread-safe.
inline std::string errno_text(int error_number) {
  // strerrordesc_np uses no locale and no static buffer. It returns null for an unknown value.
  const char* const text = ::strerrordesc_np(error_number);
  if (text == nullptr) return "error " + std::to_string(error_number);
  std::string words = text;
  const bool acronym = words.size() > 1 && words[1] >= 'A' && words[1] <= 'Z';
  if (!acronym && words[0] >= 'A' && words[0] <= 'Z') words[0] = static_cast<char>(words[0] + 32);
  return words;
}

}  // namespace starling
