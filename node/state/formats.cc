#include "node/state/formats.h"

#include <optional>

#include "node/member/base/go_text.h"

namespace starling::node {

std::string keyring_text(const Keyring& keyring) {
  std::string text = "[";
  for (const AesKey& key : keyring.keys()) {
    text += (text.size() > 1 ? ",\n  \"" : "\n  \"") + member::base64_encode(as_text(key.bytes())) +
            "\"";
  }
  return text + (keyring.empty() ? "]" : "\n]");
}

std::string tags_text(const member::Tags& tags) {
  std::string text = "{";
  for (const auto& [key, value] : tags)
    text += (text.size() > 1 ? ",\n  " : "\n  ") + member::json_quote(key) + ": " +
            member::json_quote(value);
  return text + (tags.empty() ? "}" : "\n}");
}

member::Tags RuntimeTags::applied_to(member::Tags fresh) const {
  const auto value_in = [](const member::Tags& tags, const std::string& key) {
    return tags.contains(key) ? std::optional(tags.at(key)) : std::nullopt;
  };
  for (const auto& [key, value] : current) {
    if (value_in(fresh, key) == value_in(configured, key)) fresh[key] = value;
  }
  for (const auto& [key, value] : configured) {
    if (!current.contains(key) && value_in(fresh, key) == value) fresh.erase(key);
  }
  return fresh;
}

std::string RuntimeTags::text() const {
  return "{\"configured\": " + tags_text(configured) + ", \"current\": " + tags_text(current) +
         "}\n";
}

}  // namespace starling::node
