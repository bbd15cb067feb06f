#include "lib/c/options.h"

#include <charconv>
#include <limits>
#include <utility>

#include "node/member/base/durations.h"
#include "node/member/base/format.h"
#include "node/member/base/go_text.h"
#include "node/member/keys/key_change.h"

namespace starling::capi {
namespace {

using Fault = std::string;

Fault set(std::string& field, std::string_view text) {
  field = text;
  return {};
}

Fault set(bool& field, std::string_view text) {
  field = text == "true";
  return field || text == "false" ? "" : "expected true or false";
}

Fault set(std::optional<bool>& field, std::string_view text) {
  return set(field.emplace(), text);
}

Fault set(std::vector<std::string>& field, std::string_view text) {
  return set(field.emplace_back(), text);
}

template <std::integral Number>
Fault set(Number& field, std::string_view text, std::uint32_t lowest = 0) {
  // No option needs more, and sums of sizes cannot overflow.
  const auto highest = std::min<std::uint64_t>(std::numeric_limits<Number>::max(), INT32_MAX);
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), field);
  const bool whole = error == std::errc() && end == text.data() + text.size();
  if (whole && std::cmp_greater_equal(field, lowest) && std::cmp_less_equal(field, highest))
    return {};
  return member::format_text("expected an integer from {} to {}", lowest, highest);
}

Fault set(Duration& field, std::string_view text) {
  const auto parsed = member::parse_duration(text);
  if (!parsed) return parsed.error();
  field = *parsed;
  return {};
}

Fault set(member::Tags& field, std::string_view text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos) return "expected KEY=VALUE";
  return set(field[std::string(text.substr(0, equals))], text.substr(equals + 1));
}

template <class Value>
Fault set_shared(const node::Option& option, Value& field, std::string_view text) {
  Value value = field;
  if (Fault error = set(value, text); !error.empty()) return error;
  if constexpr (requires { node::bounds_error(option.key, option.bounds, value); }) {
    if (option.bounds.zero_is_unset && value == Value{}) return {};
    if (auto error = node::bounds_error(option.key, option.bounds, value)) return *error;
  }
  field = std::move(value);
  return {};
}

Fault set_protocol(Settings& settings, std::string_view text) {
  settings.cluster_protocol =
      text == "memberlist" ? ClusterProtocol::memberlist : ClusterProtocol::serf;
  if (text == "memberlist" || text == "serf") return {};
  return set(settings.protocol, text).empty() ? "" : "expected memberlist, serf, or 2 to 5";
}

Fault set_log_level(Settings& settings, std::string_view text) {
  const auto level = member::log_level_from(text);
  if (!level) return "expected trace, debug, info, warn or err";
  settings.log_level = *level;
  return {};
}

Fault add_key(Settings& settings, std::string_view text) {
  const auto key = member::decode_key(text);
  if (!key) return key.error();
  const auto added = settings.keyring.add(*key);
  return Fault(added ? "" : to_text(added.error()));
}

Fault set_sign_key(Settings& settings, std::string_view text) {
  auto key = Ed25519Key::from_secret(as_bytes(member::base64_decode(text).value_or("")));
  if (!key) return "expected 32 bytes in base64";
  settings.sign_key = std::make_shared<Ed25519Key>(std::move(*key));
  return {};
}

Fault set_policy(Settings& settings, std::string_view text) {
  if (const auto policy = member::Policy::parse(text); !policy) return policy.error();
  settings.policy = text;
  return {};
}

struct OwnOption {
  std::string_view key;
  Fault (*apply)(Settings& settings, std::string_view value);
};

constexpr OwnOption own_options[] = {
    {"protocol", set_protocol},
    {"encrypt_key", add_key},
    {"log_level", set_log_level},
    {"policy", set_policy},
    {"sign_key", set_sign_key},
    {"sign_domain", [](auto& s, auto v) { return set(s.sign_domain, v); }},
    {"shards", [](auto& s, auto v) { return set(s.shards, v); }},
    {"disable_grouped_sends", [](auto& s, auto v) { return set(s.disable_grouped_sends, v); }},
    {"reserve_largest_rows", [](auto& s, auto v) { return set(s.reserve_largest_rows, v); }},
    {"message_size_limit", [](auto& s, auto v) { return set(s.message_size_limit, v); }},
    {"event_queue_bytes", [](auto& s, auto v) { return set(s.event_queue_bytes, v, 1u << 16); }},
    {"delegate_protocol_min", [](auto& s, auto v) { return set(s.memberlist.delegate_min, v); }},
    {"delegate_protocol_max", [](auto& s, auto v) { return set(s.memberlist.delegate_max, v); }},
    {"delegate_protocol_version",
     [](auto& s, auto v) { return set(s.memberlist.delegate_current, v); }},
};

}  // namespace

std::vector<std::string_view> option_keys() {
  std::vector<std::string_view> keys;
  for (const node::Option& option : node::option_table) keys.push_back(option.key);
  for (const OwnOption& option : own_options) keys.push_back(option.key);
  return keys;
}

std::string set_option(Settings& settings, std::string_view key, std::string_view value) {
  const auto own = std::ranges::find(own_options, key, &OwnOption::key);
  if (own != std::end(own_options)) return own->apply(settings, value);
  const node::Option& option = *std::ranges::find(node::option_table, key, &node::Option::key);
  const Fault error = std::visit(
      [&](auto member) { return set_shared(option, settings.*member, value); }, option.member);
  return error.empty() ? node::normalize(settings, settings.warnings).value_or("") : error;
}

}  // namespace starling::capi
