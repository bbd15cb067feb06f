// The filters of a query, read and compiled once for all members that an agent hosts.
//
// protocol/serf section 4: an expression is not anchored, and a tag that a member lacks counts as
// empty. What does not compile matches nobody. Bounds, since any member may ask: the expressions of
// a query have instructions_max together, and one member is judged in steps_max, some milliseconds;
// a query that wants more matches nobody either. Any thread, one at a time.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/base/bounded_regex.h"
#include "agent/members/info.h"
#include "wire/serf_messages.h"

namespace starling::agent {

class QueryFilters {
 public:
  static constexpr std::size_t instructions_max = 4'096;
  static constexpr std::size_t steps_max = 1 << 17;

  explicit QueryFilters(const BytesList& filters);

  bool let(std::string_view member, const Tags& tags) const;
  // Why nobody is let, in Serf's words; empty when that is not so.
  const std::string& problem() const { return problem_; }

 private:
  struct ByTag {
    std::string tag;
    BoundedRegex expression;
  };
  void add(std::string_view tag, std::string_view expression);

  std::string raw_;  // of the list, for the filters by name
  std::size_t count_;
  std::vector<ByTag> by_tag_;
  ExpressionBudget budget_{instructions_max};
  std::string problem_;
};

}  // namespace starling::agent
