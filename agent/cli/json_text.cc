#include "agent/cli/json_text.h"

#include "agent/api/http/member_json.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

// Formats a JSON object of strings. Every line after the first starts with `indent`.
std::string object(const Tags& tags, const std::string& indent) {
  if (tags.empty()) return "{}";
  std::string out = "{";
  bool first = true;
  for (const auto& [key, value] : tags) {
    out += (first ? "\n" : ",\n") + indent + "  " + json_quote(key) + ": " + json_quote(value);
    first = false;
  }
  return out + "\n" + indent + "}";
}

}  // namespace

void MembersJson::add(const MemberInfo& member) {
  std::string text = started_ ? ",\n    " : "{\n  \"members\": [\n    ";
  append_json(text, member, true);
  out_ << text;
  started_ = true;
}

void MembersJson::finish(std::string_view error) {
  out_ << (started_ ? "\n  ]" : "{\n  \"members\": null");
  if (!error.empty()) out_ << ",\n  \"error\": " << json_quote(error);
  out_ << "\n}";
}

std::string stats_json(const Stats& stats) {
  if (stats.empty()) return "{}";
  std::string out = "{";
  bool first = true;
  for (const auto& [section, values] : stats) {
    out += (first ? "\n  " : ",\n  ") + json_quote(section) + ": " + object(values, "  ");
    first = false;
  }
  return out + "\n}";
}

std::string query_json(const QueryResults& results) {
  std::string acks = results.acks.empty() ? "null" : "[";
  bool first = true;
  for (const std::string& name : results.acks) {
    acks += (first ? "\n    " : ",\n    ") + json_quote(name);
    first = false;
  }
  if (!results.acks.empty()) acks += "\n  ]";
  if (results.counted_acks > 0)
    acks += ",\n  \"CountedAcks\": " + std::to_string(results.counted_acks);
  return "{\n  \"Acks\": " + acks + ",\n  \"Responses\": " + object(results.responses, "  ") +
         "\n}";
}

std::optional<nlohmann::ordered_json> record_json(std::string_view body) {
  // RpcClient has already checked that the body is one complete value of bounded depth.
  auto record = nlohmann::ordered_json::from_msgpack(body, true, false);
  if (!record.is_object()) return std::nullopt;
  for (auto& [key, value] : record.items()) {
    if (!value.is_binary()) continue;
    const std::vector<std::uint8_t> bytes = value.get_binary();
    value = std::string(bytes.begin(), bytes.end());
  }
  return record;
}

}  // namespace starling::agent::cli
