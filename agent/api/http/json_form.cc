#include "agent/api/http/json_form.h"

#include <algorithm>

#include <fmt/format.h>

#include "agent/api/http/member_json.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// Each function stores the value and returns nullptr, or returns the form that it expects.
struct JsonFieldReader {
  std::string_view key;
  nlohmann::json& json;

  const char* operator()(std::string* text) const {
    if (!json.is_string()) return "a string";
    *text = std::move(json.get_ref<std::string&>());
    return nullptr;
  }
  const char* operator()(std::optional<std::string>* payload) const {
    const char* const expected = (*this)(&payload->emplace());
    if (expected != nullptr || !key.ends_with("_base64")) return expected;
    auto bytes = base64_decode(**payload);
    if (!bytes) return "base64";
    *payload = std::move(*bytes);
    return nullptr;
  }
  const char* operator()(bool* flag) const {
    *flag = json == true || json == "cell";
    if (key == "scope") return json == "cell" || json == "fleet" ? nullptr : "cell or fleet";
    return json.is_boolean() ? nullptr : "a boolean";
  }
  const char* operator()(std::int64_t* nanoseconds) const {
    const auto parsed = parse_duration(json.is_string() ? json.get<std::string>() : "");
    *nanoseconds = parsed.value_or(Duration{}).count();
    return parsed ? nullptr : "a duration such as 5s";
  }
  const char* operator()(std::uint64_t* number) const {
    return json.is_number_unsigned() ? (json.get_to(*number), nullptr) : "a number";
  }
  const char* operator()(std::vector<std::string>* list) const {
    return json.is_array() && has_strings() ? (json.get_to(*list), nullptr) : "a list of strings";
  }
  const char* operator()(Tags* tags) const {
    return json.is_object() && has_strings() ? (json.get_to(*tags), nullptr)
                                             : "an object of strings";
  }
  const char* operator()(std::optional<Tags>* tags) const { return (*this)(&tags->emplace()); }

  bool has_strings() const {
    return std::all_of(json.begin(), json.end(), [](const auto& each) { return each.is_string(); });
  }
};

bool is_payload_field(const JsonField& field) {
  return std::holds_alternative<std::optional<std::string>*>(field.value);
}

// A parsed value takes about 80 bytes, however short its text is.
constexpr std::size_t json_values_max = 65'536;

// Counts the separators and opening brackets outside of strings.
std::size_t count_values(std::string_view text) {
  std::size_t count = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    in_string ^= text[i] == '"';
    if (in_string) {
      i += text[i] == '\\';
    } else {
      count += text[i] == ',' || text[i] == '[' || text[i] == '{';
    }
  }
  return count;
}

}  // namespace

std::string read_json_fields(std::string_view text, std::span<const JsonField> fields) {
  if (text.size() > json_values_max && count_values(text) > json_values_max)
    return fmt::format("request body has more than {} values", json_values_max);
  auto object = nlohmann::json::parse(text.empty() ? "{}" : text, nullptr, false);
  if (!object.is_object()) return "request body is not a JSON object";
  for (const JsonField& field : fields) {
    std::string key(field.text.name);
    if (is_payload_field(field) && object.contains(key + "_base64")) {
      if (object.contains(key))
        return fmt::format("'{0}' and '{0}_base64' exclude each other", key);
      key += "_base64";
    }
    if (!object.contains(key)) {
      if (field.text.required) return fmt::format("'{}' is missing", key);
      continue;
    }
    if (const char* const expected = std::visit(JsonFieldReader{key, object[key]}, field.value))
      return fmt::format("'{}' is not {}", key, expected);
    object.erase(key);
  }
  return object.empty() ? "" : "unknown field " + go_quote(object.begin().key());
}

std::string write_json_fields(std::span<const JsonField> fields) {
  auto object = nlohmann::ordered_json::object();
  for (const JsonField& field : fields) {
    std::visit(
        [&](const auto* value) {
          if constexpr (!requires { value->has_value(); })
            object[std::string(field.text.name)] = *value;
        },
        field.value);
  }
  return line_of(object) + "\n";
}

nlohmann::ordered_json json_schema(std::span<const JsonField> fields) {
  // By the index of JsonField::value.
  constexpr std::array<std::string_view, 8> types{"string",  "string", "boolean", "string",
                                                  "integer", "array",  "object",  "object"};
  nlohmann::ordered_json schema{{"type", "object"}};
  for (const JsonField& field : fields) {
    const std::string name(field.text.name);
    const std::string_view type = name == "scope" ? "string" : types[field.value.index()];
    nlohmann::ordered_json property{{"type", type}, {"description", field.text.help}};
    if (type == "array") property["items"]["type"] = "string";
    if (type == "object") property["additionalProperties"]["type"] = "string";
    schema["properties"][name] = property;
    if (field.text.required) schema["required"].push_back(name);
    if (!is_payload_field(field)) continue;
    schema["properties"][name + "_base64"] = {
        {"type", type}, {"format", "byte"}, {"description", "The same in base64."}};
  }
  return schema;
}

}  // namespace starling::agent
