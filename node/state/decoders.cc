// The decoders of formats.h. They are apart, because their JSON library is slow to compile.
#include <nlohmann/json.hpp>

#include "node/member/base/go_text.h"
#include "node/member/keys/key_change.h"
#include "node/state/formats.h"

namespace starling::node {
namespace {

// Reads the file's object, or the object at its key `field`.
std::expected<member::Tags, std::string> tags_in(std::string_view text, const std::string& path,
                                                 const char* field) {
  nlohmann::json file = nlohmann::json::parse(text, nullptr, false);
  const nlohmann::json& json = field != nullptr && file.is_object() ? file[field] : file;
  const auto wrong = [&](std::string_view why) {
    return std::unexpected("Failed to decode tags file: " + path + ": " + std::string(why));
  };
  if (json.is_discarded()) return wrong("not JSON");
  if (!json.is_object()) return wrong("not an object");
  member::Tags tags;
  for (const auto& [key, value] : json.items()) {
    if (!value.is_string()) return wrong("tag " + member::go_quote(key) + " is not a string");
    tags[key] = value.get<std::string>();
  }
  return tags;
}

}  // namespace

std::expected<Keyring, std::string> decode_keyring(std::string_view text, const std::string& path) {
  // The output of `keygen` is a keyring with one key.
  const std::string bare(member::trim_space(text));
  const nlohmann::json json = member::decode_key(bare)
                                  ? nlohmann::json::array({bare})
                                  : nlohmann::json::parse(text, nullptr, false);
  const auto wrong = [&](const std::string& why) {
    return std::unexpected("Failed to decode keyring file: " + path + ": " + why);
  };
  if (json.is_discarded()) return wrong("not JSON");
  if (!json.is_array()) return wrong("not an array");
  if (json.empty()) return std::unexpected("Keyring file contains no keys");
  Keyring keyring;
  for (std::size_t i = 0; i < json.size(); ++i) {
    const std::string position = "key " + std::to_string(i + 1);
    if (!json[i].is_string()) return wrong(position + " is not a string");
    const auto key = member::decode_key(json[i].get<std::string>());
    if (!key) return wrong(position + ": " + key.error());
    const auto added = keyring.add(*key);
    if (!added) return wrong(position + ": " + std::string(to_text(added.error())));
  }
  return keyring;
}

std::expected<member::Tags, std::string> decode_tags_file(std::string_view text,
                                                          const std::string& path) {
  return tags_in(text, path, nullptr);
}

std::expected<RuntimeTags, std::string> decode_runtime_tags(std::string_view text,
                                                            const std::string& path) {
  const auto configured = tags_in(text, path, "configured");
  const auto current = configured ? tags_in(text, path, "current") : configured;
  if (!current) return std::unexpected(current.error());
  return RuntimeTags{*configured, *current};
}

}  // namespace starling::node
