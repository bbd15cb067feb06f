// The format of a signed command: a header that precedes the command's payload.
//
// docs/protocol/signed-commands.md specifies it. The functions are usable from any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "wire/ed25519.h"

namespace starling::member {

enum class CommandKind : std::uint8_t {
  event = 1,
  query = 2,
  topic = 3,
  kv_set = 4,
  kv_delete = 5,
  keys = 6
};

// The parts of a command that a signature covers.
struct CommandParts {
  CommandKind kind{};
  std::string_view name = {};     // event or query name, topic, KV key, or key operation
  std::string_view filters = {};  // a query's encoded filters
  std::string_view payload = {};
};

struct CommandValidity {
  std::uint64_t issued_us = 0;   // since 1970
  std::uint64_t expires_us = 0;  // since 1970
  std::uint64_t id = 0;          // random
};

// The views refer to the input of decode_signed_payload().
struct SignedPayload {
  static constexpr std::size_t key_id_bytes = 4;
  static constexpr std::size_t header_bytes = 96;
  std::string_view key_id;  // the start of the public key
  CommandValidity validity;
  std::string_view signature;
  std::string_view payload;
};

// Returns the header followed by `command.payload`. `key` must be a secret key.
std::string sign_command(const Ed25519Key& key, std::string_view domain,
                         const CommandParts& command, const CommandValidity& validity);
// Returns nullopt if `bytes` do not start with a complete header. Does not verify.
std::optional<SignedPayload> decode_signed_payload(std::string_view bytes);
// Returns the message that the signature covers. `command.payload` has no header.
std::string signed_message(std::string_view domain, const CommandParts& command,
                           const CommandValidity& validity);

}  // namespace starling::member
