#include "agent/config/file.h"

#include <dirent.h>

#include <algorithm>
#include <map>
#include <set>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "agent/config/line_numbers.h"
#include "io/errno_text.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

using Json = nlohmann::json;

// Indexes an object by lowercased key. If keys differ only in case, the lowercase one wins.
std::map<std::string, Json::const_iterator> by_key(const Json& object) {
  std::map<std::string, Json::const_iterator> items;
  for (auto item = object.begin(); item != object.end(); ++item) {
    const std::string key = to_lower(item.key());
    if (key == item.key()) {
      items.insert_or_assign(key, item);
    } else {
      items.try_emplace(key, item);
    }
  }
  return items;
}

std::string invalid_keys(std::string_view group, const std::vector<std::string>& keys) {
  return fmt::format("'{}' has invalid keys: {}", group, fmt::join(keys, ", "));
}

// Reads the options in `object`. `group` is "" at the top level, or "mdns" for the options whose
// keys start with "mdns.". Returns the unknown keys.
std::vector<std::string> read_object(const Json& object, std::string_view group,
                                     PartialConfig& into, FileFaults& faults) {
  const auto items = by_key(object);
  std::set<std::string> unknown;
  for (const auto& [key, value] : object.items()) unknown.insert(key);
  const auto key_path_of = [&](std::string_view key) {
    return group.empty() ? std::string(key) : fmt::format("{}[{}]", group, key);
  };
  std::set<std::string_view> groups;
  for (const Option& option : all_options) {
    const std::size_t dot = option.key.find('.');
    const bool grouped = dot != std::string_view::npos;
    const std::string_view option_group = grouped ? option.key.substr(0, dot) : "";
    if (group.empty() && grouped) groups.insert(option_group);
    if (option_group != group || option.key.empty()) continue;
    const std::string_view key = grouped ? option.key.substr(dot + 1) : option.key;
    // As in Consul, the singular of the key takes one object.
    const auto single = items.find(std::string(key.substr(0, key.size() - 1)));
    if (option.traits.objects && single != items.end()) {
      unknown.erase(single->second.key());
      read_json(option, single->first, Json::array({*single->second}), into.values, faults);
    }
    const auto item = items.find(std::string(key));
    if (item == items.end()) continue;
    unknown.erase(item->second.key());
    const Json& value = *item->second;
    // An unset variable in a template must not start an unencrypted agent.
    if (key.starts_with("join_token") && (value == "" || value.is_null()))
      faults.errors.push_back(fmt::format("'{}' is empty", key));
    if (!value.is_null()) read_json(option, key_path_of(key), value, into.values, faults);
  }
  for (const std::string_view name : groups) {
    const auto item = items.find(std::string(name));
    if (item == items.end()) continue;
    unknown.erase(item->second.key());
    const Json& value = *item->second;
    if (value.is_null()) continue;
    if (!value.is_object()) {
      faults.locations.emplace_back(name, fmt::format("{} must be an object", name));
      faults.errors.push_back(fmt::format("'{}' expected a map, got '{}'", name, go_type(value)));
      continue;
    }
    const auto unknown_in_group = read_object(value, name, into, faults);
    if (!unknown_in_group.empty()) faults.errors.push_back(invalid_keys(name, unknown_in_group));
  }
  for (const std::string& key : unknown) {
    faults.locations.emplace_back(group.empty() ? to_lower(key) : key_path_of(key),
                                  fmt::format("{} is not a key of {}", go_quote(key),
                                              group.empty() ? "the configuration" : group));
  }
  return {unknown.begin(), unknown.end()};
}

// Returns nlohmann's message without its error id, and without the quoted input, which may be a
// secret.
std::string parse_error_text(std::string_view what) {
  what = what.substr(0, what.find("; last read"));
  const std::size_t bracket = what.find("] ");
  return std::string(bracket == std::string_view::npos ? what : what.substr(bracket + 2));
}

std::expected<std::vector<std::string>, std::string> json_files_of(const std::string& directory) {
  DIR* const handle = opendir(directory.c_str());
  if (handle == nullptr) {
    return std::unexpected("open " + directory + ": " + io::errno_text(errno));
  }
  std::vector<std::string> paths;
  while (const dirent* const entry = readdir(handle)) {
    const std::string name = entry->d_name;
    if (name.starts_with(".#")) continue;  // an editor's lock
    if (name.ends_with(".json") && entry->d_type != DT_DIR) paths.push_back(directory + "/" + name);
  }
  closedir(handle);
  std::ranges::sort(paths);
  return paths;
}

}  // namespace

std::expected<PartialConfig, std::string> decode_config(std::string_view json,
                                                        const std::string& file) {
  if (trim_space(json).empty()) return std::unexpected("EOF");
  Json object;
  try {
    // Like Go's decoder, stream extraction stops after the first value.
    std::istringstream in{std::string(json)};
    in >> object;
  } catch (const Json::exception& error) {
    return std::unexpected(parse_error_text(error.what()));
  }
  if (!object.is_object()) {
    return std::unexpected(
        fmt::format("'' expected a map, got '{}'", object.is_array() ? "slice" : go_type(object)));
  }
  PartialConfig config;
  FileFaults faults;
  const auto unknown = read_object(object, "", config, faults);
  if (!unknown.empty()) faults.errors.push_back(invalid_keys("", unknown));
  std::ranges::sort(faults.errors);
  std::string text;
  if (!faults.errors.empty()) {
    text = fmt::format("{} error(s) decoding:\n", faults.errors.size());
    for (const std::string& error : faults.errors) text += "\n* " + error;
  } else {
    text = faults.duration_error;
  }
  if (text.empty()) return config;
  if (file.empty()) return std::unexpected(text);
  // Serf's message comes first, followed by the locations.
  const JsonLineNumbers lines = json_line_numbers(json);
  std::vector<std::pair<std::size_t, std::string>> locations;
  for (const auto& [key_path, what] : faults.locations) {
    const auto at = lines.find(key_path);
    locations.emplace_back(at == lines.end() ? 1 : at->second, what);
  }
  std::ranges::sort(locations);
  text += "\n";
  for (const auto& [line, what] : locations) text += fmt::format("\n{}:{}: {}", file, line, what);
  return std::unexpected(text);
}

namespace {

std::expected<std::vector<std::string>, std::string> files_of(const ConfigPath& path) {
  if (!path.directory) return std::vector{path.path};
  auto inside = json_files_of(path.path);
  if (!inside) return std::unexpected("Error reading '" + path.path + "': " + inside.error());
  return std::move(*inside);
}

std::expected<PartialConfig, std::string> read_config_file(const std::string& file) {
  const auto text = io::read_text_file(file);
  if (!text) return std::unexpected("Error reading '" + file + "': " + text.error());
  auto config = decode_config(*text, file);
  if (!config) return std::unexpected("Error decoding '" + file + "': " + config.error());
  return std::move(*config);
}

}  // namespace

std::vector<std::string> config_faults(const ConfigPath& path) {
  const auto files = files_of(path);
  if (!files) return {files.error()};
  std::vector<std::string> faults;
  if (files->empty()) faults.push_back("Error reading '" + path.path + "': no *.json file in it");
  for (const std::string& file : *files) {
    if (const auto config = read_config_file(file); !config) faults.push_back(config.error());
  }
  return faults;
}

std::expected<std::vector<PartialConfig>, std::string> read_config_files(
    const std::vector<ConfigPath>& paths) {
  std::vector<PartialConfig> configs;
  for (const ConfigPath& path : paths) {
    const auto files = files_of(path);
    if (!files) return std::unexpected(files.error());
    for (const std::string& file : *files) {
      auto config = read_config_file(file);
      if (!config) return std::unexpected(config.error());
      configs.push_back(std::move(*config));
    }
  }
  return configs;
}

}  // namespace starling::agent
