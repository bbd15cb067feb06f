#include "node/member/policy/policy.h"

#include <algorithm>

#include "node/member/base/format.h"
#include "node/member/base/go_text.h"

namespace starling::member {
namespace {

using PolicyWords = std::vector<std::string_view>;

PolicyWords policy_words(std::string_view line) {
  PolicyWords words;
  for (std::size_t end = 0;;) {
    const std::size_t start = line.find_first_not_of(" \t\r", end);
    if (start == line.npos || line[start] == '#') return words;
    end = line.find_first_of(" \t\r", start);
    words.push_back(line.substr(start, end - start));
  }
}

// These functions return an error, or "".
std::string_view add_policy_key(const PolicyWords& words, Policy& policy) {
  if (words.size() != 3) return "expected 'key NAME PUBLIC-KEY'";
  if (words[1] == "unsigned") return "the name 'unsigned' is reserved";
  auto key = Ed25519Key::from_public(as_bytes(base64_decode(words[2]).value_or("")));
  if (!key) return "a public key must be 32 bytes in base64";
  for (const Policy::Signer& signer : policy.signers) {
    if (signer.name == words[1]) return "duplicate key name";
    if (signer.key.public_key() == key->public_key()) return "duplicate public key";
  }
  policy.signers.push_back({std::string(words[1]), std::move(*key), {}});
  return "";
}

std::string_view add_policy_rules(const PolicyWords& words, Policy& policy) {
  if (words.size() < 4) return "expected 'allow NAME RIGHT PATTERN...'";
  Grants* grants = words[1] == "unsigned" ? &policy.without_signature : nullptr;
  for (Policy::Signer& signer : policy.signers) {
    if (signer.name == words[1]) grants = &signer.grants;
  }
  if (grants == nullptr) return "unknown key name; define it in an earlier 'key' line";
  constexpr std::array<std::string_view, 6> rights{"event", "query", "topic",
                                                   "kv",    "keys",  "sequencer"};
  const auto right = std::ranges::find(rights, words[2]);
  if (right == rights.end()) return "expected event, query, topic, kv, keys or sequencer";
  for (const std::string_view pattern : std::span(words).subspan(3)) {
    if (pattern.find('*') < pattern.size() - 1) return "'*' is valid only at the end of a pattern";
    grants->rules.push_back({static_cast<Right>(right - rights.begin()), std::string(pattern)});
  }
  return "";
}

std::string_view add_policy_line(const PolicyWords& words, Policy& policy) {
  if (words.empty()) return "";
  if (words[0] == "key") return add_policy_key(words, policy);
  if (words[0] == "allow") return add_policy_rules(words, policy);
  if (words[0] != "domain") return "expected domain, key or allow";
  if (words.size() != 2) return "expected 'domain NAME'";
  if (!policy.domain.empty()) return "duplicate domain";
  policy.domain = words[1];
  return "";
}

}  // namespace

bool Grants::allow(Right right, std::string_view name) const {
  return std::ranges::any_of(rules, [&](const Rule& rule) {
    const std::string_view pattern = rule.pattern;
    if (rule.right != right) return false;
    return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1))
                                  : name == pattern;
  });
}

std::expected<Policy, std::string> Policy::parse(std::string_view text) {
  if (text.size() > text_bytes_max) return std::unexpected("the policy exceeds 256 KiB");
  Policy policy;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    const std::string_view error = add_policy_line(policy_words(line), policy);
    if (!error.empty()) return std::unexpected(format_text("line {}: {}", number, error));
  }
  return policy;
}

}  // namespace starling::member
