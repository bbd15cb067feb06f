// The format of a signed command: a header that precedes the command's payload.
//
// docs/protocol/signed-commands.md specifies it. The functions are usable from any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "node/member/base/short_text.h"
#include "node/payload_digest.h"
#include "wire/ed25519.h"

namespace starling::member {

enum class CommandKind : std::uint8_t {
  event = 1,
  query = 2,
  topic = 3,
  kv_set = 4,
  kv_delete = 5,
  keys = 6,
  sequencer = 7
};

// The parts of a command that a signature covers.
struct CommandParts {
  CommandKind kind{};
  std::string_view name = {};     // event or query name, topic, KV key, or key operation
  std::string_view filters = {};  // a query's encoded filters, or ordered_attributes()
  std::string_view payload = {};
  std::optional<PayloadDigest> digest = {};  // of the payload without a header, if it is known
  bool unhashed = false;  // the signature covers even a large payload itself, as in version 1.0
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
// Returns the bytes after the header, or none if `payload` has no header.
Bytes signed_part(Bytes payload);
// Returns the message that the signature covers. `command.payload` has no header.
PayloadText signed_message(std::string_view domain, const CommandParts& command,
                           const CommandValidity& validity);

// Returns the CommandParts::filters of an ordered event. `order` is the value of its Order.
ShortText ordered_attributes(std::uint8_t order, std::string_view client_id, std::string_view name);
// Returns the SHA-256 hash of a KV value. The signature covers the hash, so that the tombstone of
// an expired value remains verifiable.
std::string kv_value_hash(std::string_view value);
inline constexpr std::size_t kv_proof_bytes = SignedPayload::header_bytes + 32;

// Signs one command on behalf of a client.
struct CommandSigner {
  static constexpr std::uint64_t lifetime_us = 300'000'000;
  const Ed25519Key& key;
  std::string_view domain;
  std::uint64_t now_us = 0;  // since 1970
  std::uint64_t id = 0;      // random

  // Returns the signed payload, which is valid for lifetime_us.
  std::string sign(const CommandParts& command) const;
  // Returns only the header, which has SignedPayload::header_bytes.
  ShortText header(const CommandParts& command) const;
  struct KvTimes {
    std::uint64_t ttl_us = 0;       // 0: the key does not expire
    std::uint64_t replaced_us = 0;  // the timestamp of the key's entry or tombstone; 0 without one
  };
  // Returns the value of a signed kv_set or kv_delete request. Its issue time follows the replaced
  // entry, unless that is further ahead than a verifier accepts.
  std::string sign_kv(const CommandParts& command, KvTimes times) const;
};

}  // namespace starling::member
