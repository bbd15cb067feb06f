// Human-readable formatting of counts, byte sizes, durations and bars.
//
// Pure functions. The results are UTF-8, with one column per character.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/time.h"

namespace starling::agent {

// Formats a count in groups of three digits: "1 000 000".
std::string grouped(std::uint64_t count);
// "512 B", "1.50 KiB", "20.0 GiB": three significant digits.
std::string bytes_text(double bytes);
// "3.2 ms", "53 ms", "1.23 s", "12.3 s", "2m05s", "1h02m"
std::string time_text(Duration time);
// Formats the share reached, which is 1 - `missed`: "100 %", "94.1 %", "99.996 %". Never rounds up
// to 100 %.
std::string reached_text(double missed);
// Returns a bar that is `width` columns wide, with the fraction `share` (0 to 1) filled. The
// resolution is an eighth of a column.
std::string bar(double share, std::size_t width);
// Returns the display width of `text`. Escape sequences have zero width.
std::size_t columns_of(std::string_view text);
// Truncates or pads with spaces to `width` columns. Escape sequences are preserved.
std::string fit_to_width(std::string_view text, std::size_t width);

}  // namespace starling::agent
