// The filters of a query, decoded and compiled once for all members on this node.
//
// As in protocol/serf section 4, expressions are not anchored and a missing tag counts as empty. An
// expression that fails to compile matches no member. Any member can send a query, so the work is
// bounded: all expressions together may compile to tag_instructions_max regex instructions, and
// evaluating one member may take steps_max steps (a few milliseconds). Exceeding either limit means
// no match. Usable from any thread, but not concurrently.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/serf/query_filter.h"
#include "node/member/base/tag_expression.h"
#include "node/member/mirror/info.h"
#include "wire/serf_messages.h"

namespace starling::member {

class QueryFilters {
 public:
  static constexpr std::size_t steps_max = 1 << 17;

  QueryFilters(const BytesList& filters, const TagCompiler& compile);

  // Returns nullopt if the member takes more than steps_max steps.
  std::optional<bool> accepts(std::string_view member, const Tags& tags) const;
  // Returns the error, in Serf's wording, if the filters are invalid; they then match no member.
  // Returns an empty string if they are valid.
  const std::string& error() const { return error_; }

 private:
  struct ByTag {
    std::string tag;
    TagExpression expression;
  };
  void add(const TagFilter& filter, const TagCompiler& compile);

  std::string raw_;  // the encoded list, for the name filters
  std::size_t count_;
  std::size_t instructions_ = 0;
  std::vector<ByTag> by_tag_;
  std::string error_;
};

}  // namespace starling::member
