#include "agent/api/member_filter.h"

#include "agent/config/service_tag.h"
#include "node/member/mirror/mirror.h"
#include "wire/msgpack.h"

namespace starling::agent {
namespace {

// Budget for all expressions of one request; enough for an alternation of hundreds of names.
constexpr std::size_t filter_instructions_max = 16'384;

// A missing tag has an empty value, but a prefix needs at least one tag.
bool tag_filter_matches(std::string_view encoded, std::string_view key,
                        const BoundedRegex& expression) {
  const bool prefix = key.starts_with(service_tag_prefix) && key.ends_with('*');
  if (prefix) key.remove_suffix(1);
  Reader in(as_bytes(encoded), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const std::string_view name = msgpack::read_text(in);
    const std::string_view value = msgpack::read_text(in);
    if (!prefix && name == key) return expression.partial_match(value);
    if (prefix && name.starts_with(key) && expression.partial_match(value)) return true;
  }
  return !prefix && expression.partial_match("");
}

}  // namespace

std::optional<MemberFilter> MemberFilter::from(const MembersFilteredRequest& request,
                                               std::function<bool(std::string_view)> retains) {
  RegexBudget budget(filter_instructions_max);
  const auto anchored = [&](const std::string& expression) -> std::optional<BoundedRegex> {
    auto compiled = budget.compile("^" + expression + "$");
    if (!compiled) return std::nullopt;
    return std::move(*compiled);
  };
  MemberFilter filter;
  if (request.status == serving_status) filter.retains_ = std::move(retains);
  if (!request.name.empty()) {
    filter.name_ = anchored(request.name);
    if (!filter.name_) return std::nullopt;
  }
  if (!request.status.empty()) {
    filter.status_ = anchored(request.status);
    if (!filter.status_) return std::nullopt;
  }
  for (const auto& [key, expression] : request.tags) {
    auto compiled = anchored(expression);
    if (!compiled) return std::nullopt;
    filter.tags_.emplace_back(key, std::move(*compiled));
  }
  return filter;
}

bool MemberFilter::matches(const MemberView& member) {
  const bool retained = retains_ && member.status == MemberStatus::failed && retains_(member.name);
  if (status_ && !retained && !status_->partial_match(to_text(member.status))) return false;
  if (!tags_.empty()) {
    // Tag sets are stored at least 32 bytes apart.
    const auto address = reinterpret_cast<std::uintptr_t>(member.tags.data());
    CachedMatch& cached = cache_[(address >> 5) % cache_.size()];
    if (cached.tags != member.tags.data()) {
      cached = {.tags = member.tags.data(), .match = match_tags(member.tags)};
    }
    if (!cached.match) return false;
  }
  return !name_ || name_->partial_match(member.name);
}

bool MemberFilter::match_tags(std::string_view encoded) const {
  for (const auto& [key, expression] : tags_) {
    if (!tag_filter_matches(encoded, key, expression)) return false;
  }
  return true;
}

}  // namespace starling::agent
