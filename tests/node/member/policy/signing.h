// A signing key and policies for tests.
#pragma once

#include "node/member/base/go_text.h"
#include "node/member/policy/policy.h"

namespace starling::member {

inline const Ed25519Key& test_signing_key() {
  static const Ed25519Key key = *Ed25519Key::from_secret(as_bytes(std::string(32, 'a')));
  return key;
}

// The policy names the key "ci".
inline std::string test_policy_text(const std::string& rules) {
  return "key ci " + base64_encode(as_text(test_signing_key().public_key())) + "\n" + rules;
}
inline Policy test_policy(const std::string& rules) {
  return Policy::parse(test_policy_text(rules)).value();
}

}  // namespace starling::member
