// Fuzzes the default matcher of tag filters with the input "expression,text". RE2 must accept each
// supported expression, and give the same result for valid UTF-8.
#include <re2/re2.h>

#include "node/member/base/go_text.h"
#include "node/member/base/tag_expression.h"
#include "tests/fuzz/fuzz.h"

namespace starling::member {

namespace {

void check_tag_expression(Bytes input) {
  const std::vector<std::string> parts = split(as_text(input).substr(0, 512), ',');
  const auto simple = compile_simple_expression(parts.front());
  if (!simple) return;
  const RE2 reference(parts.front(), RE2::Quiet);
  CHECK(reference.ok());
  const bool matches = simple->partial_match(parts.back());
  CHECK(!is_utf8(parts.back()) || matches == RE2::PartialMatch(parts.back(), reference));
}

}  // namespace

}  // namespace starling::member

FUZZ_TARGET(tag_expression, starling::member::check_tag_expression)
