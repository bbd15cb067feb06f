#include "agent/http/member_json.h"

#include <algorithm>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/dns/addresses.h"
#include "member/base/go_text.h"
#include "wire/msgpack.h"

namespace starling::agent {
namespace {

// Whether the character needs no escaping in either JSON or HTML.
bool is_plain(char character) {
  return character >= ' ' && character <= '~' && character != '"' && character != '\\' &&
         character != '<' && character != '>' && character != '&';
}

}  // namespace

void append_json(std::string& out, std::string_view text) {
  if (!std::ranges::all_of(text, is_plain)) {
    out += json_quote(text);
    return;
  }
  out += '"';
  out += text;
  out += '"';
}

void append_json_bytes(std::string& out, std::string_view key, std::string_view bytes) {
  if (is_utf8(bytes)) {
    out.append("\"").append(key).append("\": ");
    return append_json(out, bytes);
  }
  out.append("\"").append(key).append("_base64\": \"").append(base64_encode(bytes)).append("\"");
}

void append_json_tags(std::string& out, std::string_view encoded) {
  Reader in(as_bytes(encoded), "tags");
  out += '{';
  const std::uint64_t pairs = msgpack::read_map_header(in);
  for (std::uint64_t i = 0; i < pairs && in.ok(); ++i) {
    if (i > 0) out += ", ";
    append_json(out, msgpack::read_text(in));
    out += ": ";
    append_json(out, msgpack::read_text(in));
  }
  out += '}';
}

void append_json(std::string& out, const MemberView& member) {
  out += "{\"name\": ";
  append_json(out, member.name);
  out += ", \"addr\": \"";
  out += format_endpoint(member.endpoint);
  fmt::format_to(std::back_inserter(out), "\", \"port\": {}, \"tags\": ", member.endpoint.port);
  append_json_tags(out, member.tags);
  const Versions& versions = member.versions;
  fmt::format_to(
      std::back_inserter(out),
      ", \"status\": \"{}\", \"protocol\": {{\"max\": {}, \"min\": {}, \"version\": {}}}}}",
      to_text(member.status), versions.delegate_max, versions.delegate_min,
      versions.delegate_current);
}

std::string line_of(const nlohmann::ordered_json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string_view tag_in(std::string_view encoded, std::string_view key) {
  Reader in(as_bytes(encoded), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const bool found = msgpack::read_text(in) == key;
    const std::string_view value = msgpack::read_text(in);
    if (found) return value;
  }
  return {};
}

}  // namespace starling::agent
