#include "agent/cluster/query_filters.h"

#include <fmt/format.h>

#include "core/serf/query_filter.h"

namespace starling::agent {

namespace {

// Maximum length in the log of an expression, and of its error.
constexpr std::size_t shown_expression_bytes = 200;

}  // namespace

QueryFilters::QueryFilters(const BytesList& filters)
    : raw_(as_text(filters.raw())), count_(filters.size()) {
  const bool readable = for_each_tag_filter(filters, [&](const TagFilter& filter) {
    if (error_.empty()) add(filter.tag, filter.expression);
  });
  if (!readable && error_.empty()) error_ = "failed to decode query filters";
}

void QueryFilters::add(std::string_view tag, std::string_view expression) {
  auto compiled = budget_.compile(expression);
  if (!compiled) {
    error_ = fmt::format("failed to filter query regex ({}): {}",
                         expression.substr(0, shown_expression_bytes),
                         compiled.error().substr(0, shown_expression_bytes));
    return;
  }
  by_tag_.push_back({std::string(tag), std::move(*compiled)});
}

bool QueryFilters::accepts(std::string_view member, const Tags& tags) const {
  if (!error_.empty()) return false;
  switch (evaluate_filters(BytesList(as_bytes(raw_), count_), member)) {
    case FilterMatch::no:
      return false;
    case FilterMatch::yes:
      return true;
    case FilterMatch::by_tags:
      break;
  }
  std::size_t steps = 0;
  for (const auto& [tag, expression] : by_tag_) {
    const auto found = tags.find(tag);
    const std::string_view value = found == tags.end() ? std::string_view() : found->second;
    steps += expression.size() * (value.size() + 1);
    if (steps > steps_max || !expression.partial_match(value)) return false;
  }
  return true;
}

}  // namespace starling::agent
