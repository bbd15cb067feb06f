// The content of the keyring file and of the tags files; see protocol/serf section 16.3.
//
// Plain values and pure functions.
#pragma once

#include <expected>
#include <string>

#include "node/member/mirror/info.h"
#include "wire/keyring.h"

namespace starling::node {

// Return Serf's formats. The primary key is first; the caller must wipe that text.
std::string keyring_text(const Keyring& keyring);
std::string tags_text(const member::Tags& tags);

// The tags in a data directory. The differences between the two sets are the changes of clients.
struct RuntimeTags {
  member::Tags configured, current;
  bool operator==(const RuntimeTags&) const = default;

  // Applies those changes to the tags of a new configuration, except to the tags that it changes.
  member::Tags applied_to(member::Tags fresh) const;
  std::string text() const;
};

// These decode the content of a file. `path` is used only in errors.
std::expected<Keyring, std::string> decode_keyring(std::string_view text, const std::string& path);
std::expected<member::Tags, std::string> decode_tags_file(std::string_view text,
                                                          const std::string& path);
std::expected<RuntimeTags, std::string> decode_runtime_tags(std::string_view text,
                                                            const std::string& path);

}  // namespace starling::node
