#include "core/swim/detect_time.h"

#include <algorithm>

#include "wire/tags.h"

namespace starling {

namespace {

struct Unit {
  std::string_view name;
  double nanoseconds;
};
// Units are matched by prefix, so "ms" must precede "m".
constexpr Unit units[] = {{"ns", 1},   {"us", 1e3}, {"µs", 1e3},
                          {"ms", 1e6}, {"s", 1e9},  {"m", 6e10}};

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

// Consumes a decimal number from the front of `text`. Returns a negative value if there is none.
double take_number(std::string_view& text) {
  double number = -1;
  double scale = 0;  // weight of the next digit; 0 before the decimal point
  while (!text.empty()) {
    const char c = text.front();
    if (c == '.' && scale == 0) {
      scale = 0.1;
    } else if (is_digit(c)) {
      const double digit = c - '0';
      number =
          scale == 0 ? std::max(number, 0.0) * 10 + digit : std::max(number, 0.0) + digit * scale;
      scale /= 10;
    } else {
      break;
    }
    text.remove_prefix(1);
  }
  return number;
}

}  // namespace

std::optional<DetectTime> detect_time_from(std::string_view text) {
  DetectTime time;
  constexpr std::string_view suffix = ",dry-run";
  time.dry_run = text.ends_with(suffix);
  if (time.dry_run) text.remove_suffix(suffix.size());
  double total = 0;
  if (text.empty()) return std::nullopt;
  while (!text.empty()) {
    const double number = take_number(text);
    const auto* const unit =
        std::ranges::find_if(units, [&](const Unit& each) { return text.starts_with(each.name); });
    if (number < 0 || unit == std::end(units)) return std::nullopt;
    text.remove_prefix(unit->name.size());
    total += number * unit->nanoseconds;
  }
  if (total <= 0) return std::nullopt;
  const auto limit = static_cast<double>(DetectTime::within_max.count());
  time.within = std::max(DetectTime::within_min,
                         Duration(static_cast<Duration::rep>(std::min(total, limit))));
  return time;
}

DetectTime detect_time_of(Bytes meta, DetectTime untagged) {
  DetectTime time = untagged;
  for_each_tag(meta, [&](const Tag& tag) {
    if (tag.key == detect_tag) time = detect_time_from(tag.value).value_or(DetectTime{});
  });
  return time;
}

bool is_detect_exempt(Bytes meta, std::span<const std::string> exempt) {
  bool found = false;
  for (const std::string_view pair : exempt) {
    const std::size_t equals = pair.find('=');
    if (equals == std::string_view::npos) continue;
    for_each_tag(meta, [&](const Tag& tag) {
      found |= tag.key == pair.substr(0, equals) && tag.value == pair.substr(equals + 1);
    });
  }
  return found;
}

}  // namespace starling
