// The regular expressions of tag filters: an interface, and a default implementation of a subset of
// RE2.
//
// The subset has ASCII and UTF-8 literals, `.`, `[a-z]`, `[^a-z]`, `\d`, `\w`, escaped punctuation,
// `*`, `+`, `?` and `{n,m}` after one of these, `^`, `$`, `|`, and groups that are neither nested
// nor repeated. A match takes time proportional to the product of the lengths of the expression and
// the text.
#pragma once

#include <expected>
#include <functional>
#include <string>
#include <string_view>

namespace starling::member {

// A compiled expression.
struct TagExpression {
  std::function<bool(std::string_view text)> partial_match;  // true for a match anywhere in `text`
  std::size_t size = 0;  // the worst-case number of steps per byte of text
};
// Compiles the expressions of one query, which may share a budget. The error is the reason.
using TagCompiler =
    std::function<std::expected<TagExpression, std::string>(std::string_view expression)>;

// The limit on the total size of one query's expressions. Any peer can send a query.
inline constexpr std::size_t tag_instructions_max = 4'096;

// Returns an error for an expression outside the subset or longer than tag_instructions_max bytes.
std::expected<TagExpression, std::string> compile_simple_expression(std::string_view expression);

}  // namespace starling::member
