// The JSON encoding of the fields that a form (rpc/fields.h) marks with json(). Pure functions.
#pragma once

#include <expected>
#include <span>
#include <variant>

#include <nlohmann/json.hpp>

#include "agent/api/rpc/fields.h"
#include "agent/host/requests.h"

namespace starling::agent {

// A field of one message. Its type selects the encoding:
// - an optional string is a payload, which is given as NAME or as NAME_base64;
// - a signed number is a duration in nanoseconds, which is given as "5s";
// - a boolean named "scope" is "cell" (true) or "fleet".
struct JsonField {
  JsonName text;
  std::variant<std::string*, std::optional<std::string>*, bool*, std::int64_t*, std::uint64_t*,
               std::vector<std::string>*, Tags*, std::optional<Tags>*>
      value;
};

// The result points into `message`.
template <class Message>
std::vector<JsonField> json_fields(Message& message) {
  std::vector<JsonField> found;
  [[maybe_unused]] const auto add = [&](const auto& field) {
    if constexpr (requires { JsonField{field.in_json, &(message.*field.get)}; }) {
      if (!field.in_json.name.empty()) found.push_back({field.in_json, &(message.*field.get)});
    }
  };
  std::apply([&](const auto&... each) { (add(each), ...); }, form_of<Message>.fields);
  return found;
}

// Reads an untrusted JSON object; an empty text has no fields. Returns the first error, or "".
std::string read_json_fields(std::string_view text, std::span<const JsonField> fields);
// Returns one line with a JSON object. The fields must not have one of the three special encodings.
std::string write_json_fields(std::span<const JsonField> fields);
// Returns the OpenAPI schema of that object.
nlohmann::ordered_json json_schema(std::span<const JsonField> fields);

}  // namespace starling::agent
