// Encryption keys from the command line and from a keyring file. protocol/serf section 16.3.
#pragma once

#include <expected>
#include <string>
#include <string_view>

#include "agent/base/member_names.h"
#include "node/member/keys/key_change.h"
#include "wire/keyring.h"

namespace starling::agent {

// Reads a JSON array of base64 keys; the first is the primary. Errors name the file and the key.
std::expected<Keyring, std::string> read_keyring_file(const std::string& path);
// Decodes the content of a keyring file. `path` is used only in errors.
std::expected<Keyring, std::string> decode_keyring(std::string_view text, const std::string& path);

// Returns the file content for `keyring`. It is secret, so the caller must wipe it.
std::string keyring_text(const Keyring& keyring);
// Writes Serf's format: primary key first, two-space indentation, no trailing newline, mode 0600.
// The old content stays until the new content is complete.
std::expected<void, std::string> write_keyring_file(const std::string& path,
                                                    const Keyring& keyring);

}  // namespace starling::agent
