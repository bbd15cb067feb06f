#include "agent/api/http/member_cursor.h"

#include <utility>

#include <fmt/format.h>

#include "node/member/base/address_text.h"
#include "node/member/base/go_text.h"

namespace starling::agent {

std::expected<MemberCursor, std::string> MemberCursor::from(const HttpRequest& request,
                                                            const MembersMirror& members) {
  MembersFilteredRequest criteria{.name = std::string(request.argument("name")),
                                  .status = std::string(request.argument("status")),
                                  .tags = {}};
  for (const auto& [key, value] : request.arguments) {
    if (key != "tag") continue;
    const std::size_t equals = value.find('=');
    if (equals == std::string::npos)
      return std::unexpected("invalid tag filter: expected KEY=EXPRESSION");
    criteria.tags[value.substr(0, equals)] = value.substr(equals + 1);
  }
  auto filter = MemberFilter::from(criteria);
  if (!filter) return std::unexpected("regular expression is invalid or too large");
  const std::uint64_t row = request.number("from", 0, UINT32_MAX);
  MemberCursor cursor(std::move(*filter), members, static_cast<std::uint32_t>(row));
  cursor.search_ = member::to_lower(request.argument("search"));
  return cursor;
}

bool MemberCursor::matches(const MemberView& row) {
  if (!filter_.matches(row)) return false;
  if (search_.empty()) return true;
  std::string text = fmt::format("{}\n{}", row.name, member::format_endpoint(row.endpoint));
  for (const auto& [key, value] : decode_tags(row.tags)) text += fmt::format("\n{}={}", key, value);
  return member::to_lower(text).contains(search_);
}

}  // namespace starling::agent
