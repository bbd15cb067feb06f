#include "agent/api/http/member_json.h"

#include <algorithm>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/base/dns/addresses.h"
#include "node/member/base/go_text.h"
#include "node/member/mirror/tag_sets.h"
#include "wire/msgpack.h"

namespace starling::agent {
namespace {

// Whether the character needs no escaping in either JSON or HTML.
bool is_plain(char character) {
  return character >= ' ' && character <= '~' && character != '"' && character != '\\' &&
         character != '<' && character != '>' && character != '&';
}

struct ObjectLayout {
  std::string_view open = "{", comma = ", ", close = "}";
};

void append_tags_object(std::string& out, std::string_view encoded, const ObjectLayout& layout) {
  Reader in(as_bytes(encoded), "tags");
  const std::uint64_t pairs = msgpack::read_map_header(in);
  for (std::uint64_t i = 0; i < pairs && in.ok(); ++i) {
    append_json(out.append(i == 0 ? layout.open : layout.comma), msgpack::read_text(in));
    append_json(out.append(": "), msgpack::read_text(in));
  }
  out += pairs == 0 ? "{}" : layout.close;
}

void append_member_object(std::string& out, const MemberView& member, std::string_view status,
                          bool indented) {
  ObjectLayout outer, inner;
  if (indented) {
    outer = {"{\n      ", ",\n      ", "\n    }"};
    inner = {"{\n        ", ",\n        ", "\n      }"};
  }
  append_json(out.append(outer.open).append("\"name\": "), member.name);
  fmt::format_to(std::back_inserter(out), R"({0}"addr": "{1}"{0}"port": {2}{0}"tags": )",
                 outer.comma, format_endpoint(member.endpoint), member.endpoint.port);
  append_tags_object(out, member.tags, inner);
  append_json(out.append(outer.comma).append("\"status\": "), status);
  out.append(outer.comma).append("\"protocol\": ").append(inner.open);
  const Versions& versions = member.versions;
  fmt::format_to(std::back_inserter(out), R"("max": {1}{0}"min": {2}{0}"version": {3})",
                 inner.comma, versions.delegate_max, versions.delegate_min,
                 versions.delegate_current);
  out.append(inner.close).append(outer.close);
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

void append_json(std::string& out, const MemberView& member) {
  append_member_object(out, member, to_text(member.status), false);
}

void append_json(std::string& out, const MemberInfo& member, bool indented) {
  const std::string tags = encode_tags(member.tags);
  const MemberView view{member.name, {member.address, member.port}, {}, member.versions, tags};
  append_member_object(out, view, member.status, indented);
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
