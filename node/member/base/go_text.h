// Text helpers compatible with Go: JSON strings, %q, and base64 with Go's error texts.
#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace starling::member {

// Returns a quoted JSON string, escaped like Go's encoding/json, including < > & U+2028 and U+2029.
// Invalid UTF-8 becomes U+FFFD. Unlike Go, it also escapes the characters for which
// is_terminal_control() is true; the decoded string is the same.
std::string json_quote(std::string_view text);

// Returns true for DEL, the C1 controls (up to U+009F) and the bidirectional text controls.
bool is_terminal_control(char32_t code);

// Go's %q: double quotes, backslash escapes, \x for bytes that are not UTF-8.
std::string go_quote(std::string_view text);

// Makes untrusted text safe for a terminal or a log line. Escapes control characters, Unicode
// format characters and invalid UTF-8 as Go's %q does. Other characters are unchanged.
std::string printable(std::string_view text);
// Like printable(), but keeps newlines and tabs.
std::string printable_text(std::string_view text);
// Like printable_text(), but indents continuation lines with a tab so they cannot forge a log line.
std::string printable_lines(std::string_view text);

// Standard base64 with padding.
std::string base64_encode(std::string_view bytes);
// The error is Go's, e.g. "illegal base64 data at input byte 3". Line breaks are skipped.
std::expected<std::string, std::string> base64_decode(std::string_view text);

// The result of first_character(), which decodes the first UTF-8 character of a non-empty text. For
// an invalid sequence, `valid` is false and `bytes` holds one byte.
struct Character {
  std::string_view bytes;
  char32_t code = 0;
  bool valid = false;
};
Character first_character(std::string_view text);
bool is_utf8(std::string_view text);

std::string to_upper(std::string_view text);  // ASCII
std::string to_lower(std::string_view text);  // ASCII
std::vector<std::string> split(std::string_view text, char separator);
// Go's strings.TrimSpace for ASCII.
std::string_view trim_space(std::string_view text);

}  // namespace starling::member
