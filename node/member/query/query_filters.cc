#include "node/member/query/query_filters.h"

#include "node/member/base/format.h"

namespace starling::member {

namespace {

// Maximum length in the log of an expression, and of its error.
constexpr std::size_t shown_expression_bytes = 200;

}  // namespace

QueryFilters::QueryFilters(const BytesList& filters, const TagCompiler& compile)
    : raw_(as_text(filters.raw())), count_(filters.size()) {
  const bool readable = for_each_tag_filter(filters, [&](const TagFilter& filter) {
    if (error_.empty()) add(filter, compile);
  });
  if (!readable && error_.empty()) error_ = "failed to decode query filters";
}

void QueryFilters::add(const TagFilter& filter, const TagCompiler& compile) {
  auto compiled = compile(filter.expression);
  if (compiled) instructions_ += compiled->size;
  if (instructions_ > tag_instructions_max) compiled = std::unexpected("expressions too long");
  if (!compiled) {
    error_ = format_text("failed to filter query regex ({}): {}",
                         filter.expression.substr(0, shown_expression_bytes),
                         compiled.error().substr(0, shown_expression_bytes));
    return;
  }
  by_tag_.push_back({std::string(filter.tag), std::move(*compiled)});
}

std::optional<bool> QueryFilters::accepts(std::string_view member, const Tags& tags) const {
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
    steps += expression.size * (value.size() + 1);
    if (steps > steps_max) return std::nullopt;
    if (!expression.partial_match(value)) return false;
  }
  return true;
}

}  // namespace starling::member
