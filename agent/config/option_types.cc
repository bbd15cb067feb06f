#include "agent/config/option_types.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <ranges>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "node/member/base/go_text.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {

using Json = nlohmann::json;

std::string_view go_type(const Json& value) {
  switch (value.type()) {
    case Json::value_t::string:
      return "string";
    case Json::value_t::boolean:
      return "bool";
    case Json::value_t::array:
      return "[]interface {}";
    case Json::value_t::object:
      return "map[string]interface {}";
    default:
      return value.is_number() ? "float64" : "nil";
  }
}

namespace {

using Fault = std::optional<std::string>;

// Converts a Go type name to plain words, such as "a string" or "true or false".
std::string_view plain_type_name(std::string_view type) {
  if (type == "string") return "a string";
  if (type == "bool") return "true or false";
  if (type == "int" || type == "float64") return "a number";
  return type == "nil" ? "null" : type.starts_with('[') ? "an array" : "an object";
}

// Formats a decoded value like Go's %v.
std::string go_text(const Json& value) {
  if (value.is_string()) return value.get<std::string>();
  if (value.is_number()) return fmt::format("{}", value.get<double>());
  if (value.is_boolean()) return value.get<bool>() ? "true" : "false";
  std::string out = value.is_array() ? "[" : "map[";
  bool first = true;
  for (const auto& [key, item] : value.items()) {
    out += first ? "" : " ";
    out += value.is_array() ? go_text(item) : key + ":" + go_text(item);
    first = false;
  }
  return out + "]";
}

// A value in a file, and the destination for its errors.
struct FileValue {
  std::string_view key_path;
  const Json& json;
  FileFaults& faults;
  const OptionTraits& traits;

  void wrong_type(std::string_view expected) const { wrong_type(key_path, expected, json); }
  void wrong_type(std::string_view where, std::string_view expected, const Json& value) const {
    faults.locations.emplace_back(
        where, fmt::format("{} must be {}, not {}", where, plain_type_name(expected),
                           plain_type_name(go_type(value))));
    faults.errors.push_back(
        fmt::format("'{}' expected type '{}', got unconvertible type '{}', value: '{}'", where,
                    expected, go_type(value), traits.secret ? "<hidden>" : go_text(value)));
  }
};

// A flag to define, and the destination for its deferred error.
struct NewFlag {
  const FlagText& text;
  FlagSet& flags;
  std::string& fault;
};

// Boolean.

void unset(bool& value) {
  value = false;
}
void read(const FileValue& from, bool& value) {
  if (!from.json.is_boolean()) return from.wrong_type("bool");
  value = from.json.get<bool>();
}
void define(const NewFlag& flag, bool& value) {
  flag.flags.boolean(flag.text, value);
}
void override_with(const OptionTraits&, bool& value, bool over) {
  value |= over;
}
std::string text_of(bool value) {
  return value ? "true" : "false";
}
Fault fault_of(const Option&, bool) {
  return std::nullopt;
}

// Boolean that a later file can turn off. It has no flag.

void unset(std::optional<bool>& value) {
  value.reset();
}
void read(const FileValue& from, std::optional<bool>& value) {
  read(from, value.emplace());
}
void define(const NewFlag&, std::optional<bool>&) {}
void override_with(const OptionTraits&, std::optional<bool>& value, std::optional<bool> over) {
  if (over) value = over;
}
std::string text_of(std::optional<bool> value) {
  return value ? text_of(*value) : "";
}
Fault fault_of(const Option&, std::optional<bool>) {
  return std::nullopt;
}

// Integer.

constexpr int number_unset = std::numeric_limits<int>::min();

void unset(int& value) {
  value = number_unset;
}
void read(const FileValue& from, int& value) {
  // A string needs a unit, as in "64MiB", because Serf refuses "5".
  const std::string text = from.json.is_string() ? from.json.get<std::string>() : "";
  const auto number = from.json.is_number() ? from.json.get<double>() : whole_in(text);
  if (!number || number_in(text)) return from.wrong_type("int");
  value = static_cast<int>(std::clamp(std::trunc(*number), -2e9, 2e9));
}
void define(const NewFlag& flag, int& value) {
  flag.flags.integer(flag.text, value);
}
void override_with(const OptionTraits& traits, int& value, int over) {
  if (traits.zero_is_unset ? over > 0 : over != number_unset) value = over;
}
std::string text_of(int value) {
  return std::to_string(value);
}
Fault fault_of(const Option& option, int value) {
  return node::bounds_error(option.key, option.traits.bounds(), value);
}

// Duration. An empty string leaves it unset.

constexpr Duration duration_unset = Duration::min();

void unset(Duration& value) {
  value = duration_unset;
}
void read(const FileValue& from, Duration& value) {
  if (!from.json.is_string()) return from.wrong_type("string");
  const auto text = from.json.get<std::string>();
  if (text.empty()) return;
  if (const auto parsed = parse_duration(text)) {
    value = *parsed;
  } else {
    from.faults.locations.emplace_back(from.key_path,
                                       fmt::format("{}: {}", from.key_path, parsed.error()));
    if (from.faults.duration_error.empty()) from.faults.duration_error = parsed.error();
  }
}
void define(const NewFlag& flag, Duration& value) {
  flag.flags.custom(flag.text, [&value, &fault = flag.fault](std::string_view text) {
    fault.clear();
    unset(value);
    if (text.empty()) return Fault();
    if (const auto parsed = parse_duration(text)) {
      value = *parsed;
    } else {
      fault = parsed.error();
    }
    return Fault();
  });
}
void override_with(const OptionTraits& traits, Duration& value, Duration over) {
  if (over == duration_unset || (traits.zero_is_unset && over == Duration::zero())) return;
  value = over;
}
std::string text_of(Duration value) {
  return format_duration(value);
}
Fault fault_of(const Option& option, Duration value) {
  return node::bounds_error(option.key, option.traits.bounds(), value);
}

// String. An empty string leaves it unset.

void unset(std::string& value) {
  value.clear();
}
void read(const FileValue& from, std::string& value) {
  if (!from.json.is_string()) return from.wrong_type("string");
  value = from.json.get<std::string>();
}
void define(const NewFlag& flag, std::string& value) {
  flag.flags.text(flag.text, value);
}
void override_with(const OptionTraits&, std::string& value, const std::string& over) {
  if (!over.empty()) value = over;
}
std::string text_of(const std::string& value) {
  return value;
}
Fault fault_of(const Option& option, const std::string& value) {
  const auto& [key, member, flag, traits, use, heading] = option;
  if (auto error = node::bounds_error(key, traits.bounds(), value)) return error;
  if (!traits.choice) return std::nullopt;
  std::string choices;
  for (const auto word : std::views::split(flag.hint, '|')) {
    if (std::string_view(word) == value) return std::nullopt;
    if (!choices.empty()) choices += ", ";
    choices += std::string_view(word);
  }
  return fmt::format("Unknown -{}: {}. It must be one of {}", flag.name, value, choices);
}

// List.

void unset(std::vector<std::string>& value) {
  value.clear();
}
void read(const FileValue& from, std::vector<std::string>& value) {
  const auto& [key_path, json, faults, traits] = from;
  if (!json.is_array()) {
    faults.locations.emplace_back(key_path,
                                  fmt::format("{} must be an array of strings", key_path));
    faults.errors.push_back(fmt::format("'{}': source data must be an array or slice, got {}",
                                        key_path, json.is_object() ? "map" : go_type(json)));
    return;
  }
  for (std::size_t i = 0; i < json.size(); ++i) {
    if (json[i].is_string()) {
      value.push_back(json[i].get<std::string>());
    } else if (traits.objects && json[i].is_object()) {
      value.push_back(json[i].dump(-1, ' ', false, Json::error_handler_t::replace));
    } else {
      from.wrong_type(fmt::format("{}[{}]", key_path, i), "string", json[i]);
    }
  }
}
void define(const NewFlag& flag, std::vector<std::string>& value) {
  flag.flags.list(flag.text, value);
}
void override_with(const OptionTraits&, std::vector<std::string>& value,
                   const std::vector<std::string>& over) {
  value.insert(value.end(), over.begin(), over.end());
}
std::string text_of(const std::vector<std::string>& value) {
  return fmt::format("[{}]", fmt::join(value, ", "));
}
Fault fault_of(const Option&, const std::vector<std::string>&) {
  return std::nullopt;
}

// Tags.

void unset(Tags& value) {
  value.clear();
}
void read(const FileValue& from, Tags& value) {
  const auto& [key_path, json, faults, traits] = from;
  if (!json.is_object()) {
    faults.locations.emplace_back(key_path, fmt::format("{} must be an object", key_path));
    faults.errors.push_back(fmt::format("'{}' expected a map, got '{}'", key_path,
                                        json.is_array() ? "slice" : go_type(json)));
    return;
  }
  for (const auto& [tag, content] : json.items()) {
    if (content.is_string()) {
      value[tag] = content.get<std::string>();
    } else {
      from.wrong_type(fmt::format("{}[{}]", key_path, tag), "string", content);
    }
  }
}
void define(const NewFlag& flag, Tags& value) {
  flag.flags.custom(
      flag.text,
      [&value, &fault = flag.fault](std::string_view text) {
        const auto tags = parse_tags({std::string(text)});
        if (tags) {
          for (const auto& [key, content] : *tags) value[key] = content;
        } else if (fault.empty()) {
          fault = tags.error();
        }
        return Fault();
      },
      FlagSet::Repeats::yes);
}
void override_with(const OptionTraits&, Tags& value, const Tags& over) {
  for (const auto& [key, content] : over) value[key] = content;
}
std::string text_of(const Tags& value) {
  std::vector<std::string> pairs;
  for (const auto& [key, content] : value) pairs.push_back(key + "=" + content);
  return text_of(pairs);
}
Fault fault_of(const Option&, const Tags&) {
  return std::nullopt;
}

}  // namespace

Config unset_config() {
  Config config;
  for (const Option& option : all_options) {
    std::visit([&](auto member) { unset(config.*member); }, option.member);
  }
  return config;
}

void read_json(const Option& option, std::string_view key_path, const Json& value, Config& into,
               FileFaults& faults) {
  const FileValue from{
      .key_path = key_path, .json = value, .faults = faults, .traits = option.traits};
  std::visit([&](auto member) { read(from, into.*member); }, option.member);
}

void define_flag(const Option& option, FlagSet& flags, Config& into, std::string& fault) {
  const NewFlag flag{.text = option.flag, .flags = flags, .fault = fault};
  std::visit([&](auto member) { define(flag, into.*member); }, option.member);
}

void merge(const Option& option, Config& value, const Config& over) {
  std::visit([&](auto member) { override_with(option.traits, value.*member, over.*member); },
             option.member);
}

std::string shown(const Option& option, const Config& config) {
  std::string text =
      std::visit([&](auto member) { return text_of(config.*member); }, option.member);
  return option.traits.any_case ? to_upper(text) : text;
}

std::optional<std::string> out_of_bounds(const Option& option, const Config& config) {
  return std::visit([&](auto member) { return fault_of(option, config.*member); }, option.member);
}

}  // namespace starling::agent
