// Policy: the public keys that may send commands, and the commands that need no signature.
//
// docs/protocol/signed-commands.md specifies the text. A const Policy is usable from any thread.
#pragma once

#include <expected>
#include <vector>

#include "node/member/policy/signed_command.h"

namespace starling::member {

enum class Right : std::uint8_t { event, query, topic, kv, keys, sequencer };

struct Grants {
  struct Rule {
    Right right;
    std::string pattern;  // a name, or a prefix followed by '*'
  };
  std::vector<Rule> rules;
  bool allow(Right right, std::string_view name) const;
};

struct Policy {
  // Each command searches the signers and one signer's rules linearly.
  static constexpr std::size_t text_bytes_max = 256U << 10;
  struct Signer {
    std::string name;
    Ed25519Key key;
    Grants grants;
  };
  std::string domain;
  std::vector<Signer> signers;
  Grants without_signature;

  // A syntax error starts with "line N: ".
  static std::expected<Policy, std::string> parse(std::string_view text);
};

}  // namespace starling::member
