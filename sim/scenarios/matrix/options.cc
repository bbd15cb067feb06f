#include "sim/scenarios/matrix/options.h"

#include <algorithm>
#include <limits>
#include <ranges>

#include "core/api/options.h"
#include "sim/scenarios/read_number.h"

namespace starling::sim::matrix {

namespace {

template <class Item, class Read>
bool read_list(std::string_view text, std::vector<Item>& items, Read read_item) {
  items.clear();
  for (const auto part : std::views::split(text, ',')) {
    if (!read_item(std::string_view(part.begin(), part.end()), items.emplace_back())) return false;
  }
  return !items.empty();
}

template <class Number>
bool read_numbers(std::string_view text, Number low, Number high, std::vector<Number>& values) {
  return read_list(text, values, [&](std::string_view item, Number& value) {
    return read_number(item, low, high, value);
  });
}

bool read_mode(std::string_view text, Mode& mode) {
  const auto found = std::ranges::find(all_modes, text, [](Mode each) { return to_text(each); });
  if (found != all_modes.end()) mode = *found;
  return found != all_modes.end();
}

// Returns false if the option is unknown or its value is invalid.
bool read_option(std::string_view name, std::string_view value, Options& options) {
  constexpr std::uint64_t seed_max = std::numeric_limits<std::uint64_t>::max();
  if (name == "--sizes") return read_numbers<std::size_t>(value, 2, size_max, options.sizes);
  if (name == "--shards") return read_numbers<std::uint32_t>(value, 1, shards_max, options.shards);
  if (name == "--modes") return read_list(value, options.modes, read_mode);
  if (name == "--seeds") return read_number<std::uint64_t>(value, 1, seed_max, options.seeds);
  if (name == "--first") return read_number<std::uint64_t>(value, 0, seed_max, options.first_seed);
  if (name == "--member-hours") return read_number(value, 0.0, 1e6, options.member_hours);
  if (name == "--scenarios") {
    return read_list(value, options.scenarios, [](std::string_view item, std::string& prefix) {
      prefix = item;
      return !item.empty();
    });
  }
  if (name == "--serf-peers") {
    double percent = 0;
    const bool valid = read_number(value, 0.0, 100.0, percent);
    options.serf_share = percent / 100;
    return valid;
  }
  if (name == "--within") {
    const DetectTime time = detect_time_from(value).value_or(DetectTime{});
    options.within = time.within;
    return time.is_enforced();
  }
  if (name == "--json") options.json = value;
  return name == "--json";
}

}  // namespace

std::expected<Options, std::string> read_options(std::span<const std::string_view> arguments) {
  Options options;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view name = arguments[i];
    if (name == "--summary") {
      options.summary = true;
    } else if (name == "--trace") {
      options.trace = true;
    } else if (name == "--quiet") {
      options.quiet = true;
    } else if (name != "--matrix" &&
               (++i == arguments.size() || !read_option(name, arguments[i], options))) {
      return std::unexpected("unknown option or invalid value; see --help: option=" +
                             std::string(name));
    }
  }
  return options;
}

}  // namespace starling::sim::matrix
